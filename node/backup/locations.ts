import { stat } from "node:fs/promises";
import { fileFolder, fileLocation } from "./file-location.ts";
import type { Folder, BackupLocation } from "./location.ts";
import type { Encryption } from "./encryption-keys.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const isInBucket = (name: string): boolean => name.startsWith("s3://");

/**
 * @param name - path of a file, or `s3://<bucket>/<key>`
 * @param env - for buckets, the variables that AWS's own tools know
 * @throws ConcordError `CONCORD_USAGE`
 */
export async function locationOf(name: string, env: Environment, seal?: Encryption): Promise<BackupLocation> {
  if (!isInBucket(name)) return { ...fileLocation(name), seal };
  const { s3Location } = await import("./s3/location.ts");
  return { ...(await s3Location(name, env)), seal };
}

/**
 * @param name - path of a directory, or `s3://<bucket>/<prefix>`; a slash at its end makes no difference
 * @throws ConcordError `CONCORD_USAGE`
 */
export async function folderOf(name: string, env: Environment, seal?: Encryption): Promise<Folder> {
  const withSlash = name.endsWith("/") ? name : `${name}/`;
  const folder = isInBucket(name)
    ? await (await import("./s3/location.ts")).s3Folder(withSlash, env)
    : fileFolder(withSlash);
  return { ...folder, place: (rest) => ({ ...folder.place(rest), seal }) };
}

export async function isFile(name: string): Promise<boolean> {
  return !isInBucket(name) && (await stat(name).catch(() => undefined))?.isFile() === true;
}

/** Whether a name is that of a folder: it ends with a slash, or is that of a directory. */
export async function isFolder(name: string): Promise<boolean> {
  if (name.endsWith("/") || isInBucket(name)) return name.endsWith("/");
  return stat(name).then(
    (found) => found.isDirectory(),
    () => false,
  );
}
