import { Type } from "typebox";
import { ConcordError } from "../../common/errors.ts";
import { json, type PublicRoute } from "./route.ts";

/** The probes and the metrics, which need no token. */
export const PROBE_ROUTES: readonly PublicRoute[] = [
  ...["livez", "health"].map((id) =>
    publicRoute(id, `/${id}`, "Responds with 200 while the hub is running", () => ({ status: "ok" })),
  ),
  ...["readyz", "ready"].map((id) =>
    publicRoute(id, `/${id}`, "Responds with 200 while the hub is ready for requests", ({ engine }) => {
      if (engine.hubs.ownership.isActive) return { status: "ok" };
      throw new ConcordError("CONCORD_UNHEALTHY", "The hub is starting, stopping or isolated. Use another hub");
    }),
  ),
  {
    ...publicRoute("metrics", "/metrics", "Returns Prometheus metrics", async ({ observer, exchange }) => {
      const { text, contentType } = await observer.metrics();
      exchange.send(text, contentType);
    }),
    response: { "text/plain": Type.String() },
  },
];

export function publicRoute(id: string, path: string, summary: string, handle: PublicRoute["handle"]): PublicRoute {
  return {
    id,
    method: "GET",
    path,
    permission: "public",
    priority: "probe",
    summary,
    response: json(Type.Object({})),
    handle,
  };
}
