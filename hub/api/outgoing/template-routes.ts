import type { Route } from "../route.ts";

/** The operations that list templates. */
export const TEMPLATE_ROUTES: readonly Route[] = [];
