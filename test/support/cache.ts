import { homedir } from "node:os";
import { join } from "node:path";

/** Returns the path of something that is slow to download or build. All checkouts of a user share it. */
export const cachePath = (name: string): string =>
  join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "concord", name);
