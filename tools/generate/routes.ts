/** Lists the hub's HTTP routes from the table that also drives its router and its OpenAPI document. */
import { type Route, statusOf } from "../../hub/api/route.ts";
import { ROUTES } from "../../hub/api/routes.ts";
import { code, item, section, sentence } from "./markdown.ts";

/** The sections of the page. A route belongs to the first whose pattern matches its path. */
const GROUPS: Readonly<Record<string, RegExp>> = {
  Sending: /^\/v1\/(messages|typing)|\/messages\/\{id\}\/cancel$/,
  Campaigns: /^\/v1\/campaigns/,
  "Accounts and hooks": /^\/v1\/(accounts|hooks)/,
  "Endpoints and turns": /^\/v1\/endpoints/,
  "Tokens and sign-in": /^\/v1\/(me$|sign-)|\/tokens$/,
  "People and their histories": /^\/v1\/(people|events|sql|export)/,
  Operations: /^/,
};

/** Lists every route, by group. */
export function hubRoutes(): string {
  const groupOf = ({ path }: Route): string | undefined =>
    Object.entries(GROUPS).find(([, pattern]) => pattern.test(path))?.[0];
  const groups = Map.groupBy(ROUTES, groupOf);
  return Object.keys(GROUPS)
    .map((title) => section(2, title, (groups.get(title) ?? []).map(routeItem).join("")))
    .join("\n");
}

function routeItem(route: Route): string {
  const { id, method, path, permission, summary } = route;
  const status = statusOf(route) === 200 || permission === "public" ? "" : `, ${statusOf(route)}`;
  return item([`${code(`${method} ${path}`)} (${code(id)}, ${permission}${status}): ${sentence(summary)}`]);
}
