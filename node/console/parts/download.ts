const KEPT_MS = 60_000;

/** Hands bytes to the browser as a file. Their type is never one that it would show or run. */
export function download(name: string, parts: readonly (string | Uint8Array | Blob)[]): void {
  const url = URL.createObjectURL(new Blob(parts as BlobPart[], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), KEPT_MS);
}
