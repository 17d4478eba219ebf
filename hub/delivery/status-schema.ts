import { type Static, Type } from "typebox";
import { count, optional, Status as HistoryStatus, text } from "../history/model/schema.ts";

// The JSON of `GET /v1/status`. Clients use its type, so this file must not import the engine.

export const Status = Type.Object({
  ...HistoryStatus.properties,
  queuedMessages: count("Messages queued for a channel."),
  queuedEvents: count("Events queued for an endpoint."),
  failedEvents: count("Failed events that are kept for a manual retry."),
  accountProblems: Type.Array(Type.String(), { description: "Accounts that are not active, or have a problem." }),
  endpointProblems: Type.Array(Type.String(), { description: "Endpoints that are not active, or have a problem." }),
  deliveryProblem: optional(
    text("The reason why the queues cannot be read or saved. The numbers above may be incomplete."),
  ),
});
export type Status = Static<typeof Status>;
