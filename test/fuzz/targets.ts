import { BACKUP_TARGETS } from "./backup-targets.ts";
import { CODEC_TARGETS } from "./codec-targets.ts";
import { API_TARGETS } from "./api-targets.ts";
import { QUERY_TARGETS } from "./query-targets.ts";
import { STORAGE_TARGETS } from "./storage-targets.ts";
import type { FuzzTarget } from "./target.ts";

/** Every decoder of bytes that come from outside this process. */
export const TARGETS: readonly FuzzTarget[] = [
  ...CODEC_TARGETS,
  ...STORAGE_TARGETS,
  ...API_TARGETS,
  ...BACKUP_TARGETS,
  ...QUERY_TARGETS,
];
