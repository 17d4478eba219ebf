const MIB = 1024 * 1024;

/** The limits that a client checks. They have a module of their own, so that a page's bundle leaves out the others. */
export const CLIENT_LIMITS = { nameBytes: 256, requestBytes: 4 * MIB, jsonDepth: 64, pageBytes: 4 * MIB } as const;
