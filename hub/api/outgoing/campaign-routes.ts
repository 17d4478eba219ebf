import type { Route } from "../route.ts";

/** The operations that report and control campaigns. */
export const CAMPAIGN_ROUTES: readonly Route[] = [];
