import { AcquiredLock, AcquireLock, Deleted } from "../../contract/rest.ts";
import { keyJson } from "../../contract/rest-row.ts";
import { leaseText } from "../../contract/text.ts";
import { contention, queueName, nameParameter, rejectIdempotencyKey, whileConnected } from "./wait-queue.ts";
import { json, jsonBody, endpoint, type EndpointGroup, PROBLEMS_OF_WRITES } from "./endpoint.ts";
import { LEASE_PARAMETER, leaseId } from "./parameters.ts";

const NAME_PARAMETER = nameParameter("lock");

const acquire = endpoint({
  id: "acquireLock",
  method: "POST",
  path: "/api/v1/locks/{name}",
  summary: "Acquires a lock",
  description:
    "Pass `leaseId` to use an existing lease, or `ttlSeconds` to have one granted. Either way, you must renew the " +
    "lease. Idempotency-Key is not accepted: a request with a `leaseId` is safe to retry unchanged.",
  parameters: { name: NAME_PARAMETER },
  body: jsonBody(AcquireLock),
  responses: [json("Acquired", AcquiredLock)],
  problems: [
    "CONCORD_LEASE_TTL_TOO_LARGE",
    "CONCORD_KEY_EMPTY",
    "CONCORD_LOCK_HELD",
    "CONCORD_LEASE_NOT_FOUND",
    "CONCORD_TOO_MANY_LEASES",
    ...PROBLEMS_OF_WRITES,
  ],
  async handle(exchange, { path, body }) {
    const name = queueName("lock", path.name);
    rejectIdempotencyKey(exchange, "A lock");
    const fields = await body();
    const request = { name, holder: fields.holder, ...contention(fields) };
    const { lock } = exchange.services;
    const held = await whileConnected(exchange, (signal) => lock.acquire(exchange.principal(), request, signal));
    const { key, leaseId: id, fencingToken } = held;
    exchange.send({ name, ...keyJson(key), leaseId: leaseText(id), fencingToken } satisfies AcquiredLock);
  },
});

const release = endpoint({
  id: "releaseLock",
  method: "DELETE",
  path: "/api/v1/locks/{name}/{leaseId}",
  summary: "Releases a lock but keeps the lease",
  description: "Deletes nothing if that lease neither holds the lock nor is waiting for it.",
  parameters: { name: NAME_PARAMETER, leaseId: LEASE_PARAMETER },
  responses: [json("Released, or not held", Deleted)],
  problems: ["CONCORD_KEY_EMPTY", ...PROBLEMS_OF_WRITES],
  async handle(exchange, { path }) {
    const id = leaseId("The lease id", path.leaseId.toString("latin1"));
    const name = queueName("lock", path.name);
    exchange.send((await exchange.services.lock.release(exchange.principal(), name, id)) satisfies Deleted);
  },
});

/** These locks are compatible with `etcdctl lock`. */
export const LOCK: EndpointGroup = {
  name: "lock",
  description: "Lease-based locks with fencing tokens",
  endpoints: [acquire, release],
};
