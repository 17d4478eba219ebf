/** Bytes of a version and of a key in a page, besides their content. */
export const PAGE_VERSION_BYTES = 33;
export const PAGE_KEY_BYTES = 8;
