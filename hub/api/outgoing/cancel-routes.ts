import type { Route } from "../route.ts";

/** The operations that cancel a message. */
export const CANCEL_ROUTES: readonly Route[] = [];
