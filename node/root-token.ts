/** The token that root uses until it has another credential. Its file is the only copy of the secret. */
import { setTimeout } from "node:timers/promises";
import { ConcordError } from "../common/errors.ts";
import { type AccessObject, ROOT } from "./machine/access/objects.ts";
import type { Logger } from "../common/observability/log.ts";
import { digestOf } from "./security/api-token.ts";
import { authSetting, newToken, newUser, putting } from "./service/access/changes.ts";
import type { Principal } from "./service/principal.ts";
import type { Services } from "./service/services.ts";
import { RootTokenFile } from "./storage/root-token-file.ts";
import { shellWord } from "../common/text/shell.ts";

const CHECK_INTERVAL_MS = 500;
/** The lifetime of an additional token. It must expire, because a permanent token would revoke the initial one. */
const ADDITION_LIFE_MS = 100 * 365 * 86_400_000;
/** Anyone who can write to the data directory effectively has all permissions. */
const OWNER: Principal = { kind: "admin", name: "data directory" };

type Cluster = Pick<Services, "access" | "authorizer">;

/** Returns an error if the file holds no token, or one of root's tokens with a changed ID or secret. */
export function tokenDamage(file: RootTokenFile, access: Cluster["authorizer"]["access"]): ConcordError | undefined {
  const text = file.read();
  const digest = digestOf(text);
  const isChanged = ({ name, hash }: { readonly name: string; readonly hash: string }): boolean =>
    (name === digest?.id) !== (hash === digestOf(text.replace(digest?.id ?? "", name))?.hash);
  if (text === "" || (digest !== undefined && !access.tokensOf(ROOT).some(isChanged))) return undefined;
  const message = `The token in "${file.path}" is damaged. If you have no copy of it, run "concord auth recover"`;
  return new ConcordError("CONCORD_STORAGE_DAMAGED", message, { details: { path: file.path } });
}

/** Writes the token file at bootstrap and after `concord auth recover`, and deletes it when the token is revoked. */
export class RootToken {
  readonly #file: RootTokenFile;
  readonly #logger: Logger;
  #isClosed = false;
  #lastFailure = "";

  constructor(dataDir: string, logger: Logger) {
    this.#file = new RootTokenFile(dataDir);
    this.#logger = logger;
  }

  /** The file is durable before the cluster is. After a crash between the two, the next bootstrap replaces it. */
  firstUsers(): readonly AccessObject[] {
    const { text, token } = newToken(ROOT, { initial: true, description: "Made when the cluster was founded" });
    this.#file.write(text);
    return [newUser(ROOT, [ROOT]), token, authSetting("on")];
  }

  /** Enables auth in a running cluster if it is not on. The file is written first, so a crash cannot lock root out. */
  async enableAuth({ access }: Cluster): Promise<void> {
    await access.change(OWNER, (current) => {
      if (current.mode === "on") return undefined;
      const hasRoot = current.get("user", ROOT) !== undefined;
      return putting(...this.firstUsers().filter(({ kind }) => kind !== "user" || !hasRoot));
    });
  }

  /**
   * Call this once the member has caught up with its cluster. It resolves after checking the file once, and keeps
   * checking in the background while the file holds a valid token.
   *
   * @param endpoint - the URL at which a local user reaches the member
   */
  async open(cluster: Cluster, endpoint: string): Promise<void> {
    let { isRequested } = this.#file;
    let isAnnounced = false;
    const check = async (): Promise<boolean> => {
      if (isRequested) await this.#recover(cluster);
      isRequested = false;
      const isKept = await this.#review(cluster);
      if (!isAnnounced) this.#announce(cluster, isKept, endpoint);
      isAnnounced = true;
      return isKept;
    };
    await this.#repeat(check);
  }

  /** Stops touching the data directory, which may now belong to the next process. */
  close(): void {
    this.#isClosed = true;
  }

  /** Repeats a check until it returns false. Failures are not fatal, because clients do not depend on the file. */
  async #repeat(check: () => Promise<boolean>): Promise<void> {
    try {
      this.#requireOpen();
      if (!(await check())) return;
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      if (this.#isClosed) return;
      const { code } = error;
      this.#warn(error);
      // Each retry would add a log entry and fail again, so this waits for the next start.
      if (code === "CONCORD_STORAGE_FAILED" || code === "CONCORD_ACCESS_FULL") return;
    }
    void setTimeout(CHECK_INTERVAL_MS, undefined, { ref: false }).then(async () => this.#repeat(check));
  }

  /** The request is cleared last. After a crash it is handled again, and the new token revokes the undelivered one. */
  async #recover({ access, authorizer }: Cluster): Promise<void> {
    const { isAdditionRequested } = this.#file;
    // Without auth nobody is locked out, and a change could raise the machine version, which cannot be undone.
    if (authorizer.mode === "on") {
      const origin = isAdditionRequested
        ? { description: "Made after a restore", expiresMs: Date.now() + ADDITION_LIFE_MS }
        : { description: "Made by concord auth recover" };
      const { text, token } = newToken(ROOT, { initial: true, ...origin });
      await access.change(OWNER, () => putting(token));
      this.#requireOpen();
      this.#file.write(text);
      const tokenId = token.name;
      if (isAdditionRequested)
        this.#logger.warn("Created another root token, because the store was restored", {
          event: "auth.root_token_added",
          tokenId,
        });
      else
        this.#logger.warn("Created a new root token, as requested by concord auth recover", {
          event: "auth.root_token_recovered",
          tokenId,
        });
    } else if (!isAdditionRequested) {
      this.#logger.warn("Auth is not on, so concord auth recover did not create a token", {
        event: "auth.recovery_ignored",
      });
    }
    this.#file.clearRequest();
  }

  /** Deletes the file if its token was revoked. Returns whether the file still holds a token. */
  async #review({ access, authorizer }: Cluster): Promise<boolean> {
    const damage = tokenDamage(this.#file, authorizer.access);
    if (damage !== undefined) {
      this.#warn(damage);
      return false;
    }
    const text = this.#file.read();
    const id = digestOf(text)?.id;
    if (id === undefined) return false;
    if (authorizer.access.get("token", id) !== undefined) return true;
    // This member may be lagging, and another token may be written to the file during the read.
    const isGone = await access.read(OWNER, (current) => current.get("token", id) === undefined);
    this.#requireOpen();
    if (!isGone || this.#file.read() !== text) return true;
    this.#file.remove();
    this.#logger.info("Removed the root token file, because its token is no longer valid", {
      event: "auth.root_token_file_removed",
      file: this.#file.path,
    });
    return false;
  }

  #warn({ code, message: reason }: ConcordError): void {
    if (code !== this.#lastFailure)
      this.#logger.warn("Cannot update the root token file", { event: "auth.root_token_file_failed", code, reason });
    this.#lastFailure = code;
  }

  #announce({ authorizer }: Cluster, hasFile: boolean, endpoint: string): void {
    if (authorizer.mode !== "on") return;
    const file = this.#file.path;
    if (hasFile) {
      const next = `concord login --token-file ${shellWord(file)} --endpoints ${shellWord(endpoint)}`;
      this.#logger.info("Auth is on. The root token is in a file", { event: "auth.root_token_in_file", file, next });
    } else if (authorizer.access.tokensOf(ROOT).some(({ initial }) => initial)) {
      const next = `Look for the file root-token on the member that bootstrapped the cluster. If it is lost, run "concord auth recover"`;
      this.#logger.info("Auth is on. The root token is not on this member", {
        event: "auth.root_token_elsewhere",
        next,
      });
    }
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new ConcordError("CONCORD_STOPPED");
  }
}
