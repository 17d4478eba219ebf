import type { PermittedKeys } from "../client/permitted-keys.ts";
import type { RoleInfo } from "../contract/access.ts";
import { listCell } from "./access.ts";
import { table } from "./output.ts";

/** Completes a sentence such as "The role web allows". */
export function permissionsText({ permissions, capabilities }: Pick<RoleInfo, "permissions" | "capabilities">): string {
  const rows = [
    ...permissions.map((permission) => ["", listCell(permission.verbs), keysText(permission)]),
    ...capabilities.map((capability) => ["", capability]),
  ];
  return `${rows.length === 0 ? " nothing" : ":"}\n${table(rows)}`;
}

export function keysText({ key, keyText, rangeEnd, rangeEndText, prefix }: PermittedKeys): string {
  const first = bytesText(keyText, key);
  if (prefix === true) return keyText === "" ? "all keys" : `prefix ${first}`;
  if (rangeEnd === undefined && rangeEndText === undefined) return `key ${first}`;
  return rangeEndText === "\0" ? `from ${first} on` : `from ${first} to before ${bytesText(rangeEndText, rangeEnd)}`;
}

/** Keys with control characters are encoded, so that a key cannot imitate another line of the role. */
function bytesText(text: string | undefined, base64 = Buffer.from(text ?? "").toString("base64")): string {
  return text === undefined || /\p{C}/u.test(text) ? `base64:${base64}` : JSON.stringify(text);
}
