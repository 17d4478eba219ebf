/** A host was not called. The message continues a sentence that starts with the host, and holds no secret. */
export class UnreachableError extends Error {}
