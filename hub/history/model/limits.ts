const KIB = 1024;
const MIB = 1024 * KIB;

/** The limits of the interface. They are the same for the library and the server. */
export const LIMITS = {
  nameBytes: 256,
  messageBytes: 256 * KIB,
  metadataBytes: KIB,
  requestBytes: 4 * MIB,
  fileBytes: 2048 * MIB,
  batchMessages: 500,
  copies: 100,
  linkedHistories: 32,
  filesInMessage: 100,
  jsonDepth: 64,
  pageItems: 1000,
  pageBytes: 4 * MIB,
  sqlBytes: 256 * MIB,
  sqlRows: 100_000,
  sqlMs: 30_000,
  queries: 4,
  followers: 50_000,
} as const;
