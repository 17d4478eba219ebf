import { ConcordError, isTemporary } from "../../../common/errors.ts";
import { within } from "../../../common/timers.ts";
import { DeltasReport, DeltasRequest } from "../../delivery/turn-schema.ts";
import { checked } from "../../history/model/input.ts";
import { callerKey } from "../access/caller.ts";
import { type Call, json, type Route, route } from "../route.ts";

// Takes the deltas of many streamed replies in one request. With a request for each, a busy worker and its hub would
// spend most of their time on HTTP.

/** The longest time for which a slow history or hub delays the response, and so the next deltas of the others. */
const SLOW_DELTA_MS = 500;

type Problem = Omit<DeltasReport["unconfirmed"][number], "index">;

export const DELTA_ROUTES: readonly Route[] = [
  route({
    id: "addDeltas",
    permission: "endpoint",
    priority: "write",
    neededBy: "workers",
    summary: "Adds text to many streamed replies. Each delta succeeds or fails alone, and counts as one request",
    body: DeltasRequest,
    response: json(DeltasReport),
    handle: addDeltas,
  }),
];

async function addDeltas(call: Call<"{name}", unknown>): Promise<DeltasReport> {
  const { delivery, access, admission, exchange, names, body } = call;
  const { deltas } = checked("request", DeltasRequest, body);
  const { space } = exchange.usage.shares;
  const caller = callerKey(admission.caller);
  const unconfirmed = new Map<number, Problem>(deltas.map((_, index) => [index, {}]));
  const adding = deltas.map(async (delta, index) => {
    try {
      // The admission has counted the first delta.
      if (index > 0) await access.count(admission);
      // With `storesData`, a response that lists only failed deltas would count as a sign that writes succeed.
      space.check(caller, Buffer.byteLength(delta.delta));
      const { status } = await space.watch(() => delivery.turns.reply(names.name, delta, { caller }));
      if (status === "open") unconfirmed.delete(index);
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      // Such an error may have ended the lease, so a repeated delta would not reveal it.
      const { code, message: detail } = error;
      if (!isTemporary(error)) unconfirmed.set(index, { code, detail });
    }
  });
  await within(SLOW_DELTA_MS, Promise.all(adding));
  return { unconfirmed: Array.from(unconfirmed, ([index, problem]) => ({ index, ...problem })) };
}
