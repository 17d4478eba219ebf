import type { ChatSnapshot } from "../client/chat.ts";

/** Returns the ids of all versions of each loaded message that has others, oldest first. */
export function versionsOf({ messages, details, hasOlder }: ChatSnapshot): Map<string, string[]> {
  const versions = new Map<string, string[]>();
  const branches = details?.branches ?? [];
  for (const [at, message] of messages.entries()) {
    // The branches before the first message may belong to one that is not loaded.
    const before = messages[at - 1]?.position ?? (hasOlder ? Infinity : 0);
    const others = branches.filter(({ id, after }) => after >= before && after < message.position && id !== message.id);
    const all = [...others, message].sort((a, b) => a.time.localeCompare(b.time) || a.position - b.position);
    if (others.length > 0)
      versions.set(
        message.id,
        all.map(({ id }) => id),
      );
  }
  return versions;
}
