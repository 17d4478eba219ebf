import type { Command } from "commander";
import { ConcordError } from "../../contract/errors.ts";
import { keyJson } from "../../contract/rest-row.ts";
import { leaseText } from "../../contract/text.ts";
import type { LeaseTime } from "../../client/store/lease.ts";
import { addClientOptions, type ClientOptions, type CommandIo, leaseId, wholeNumber, withStore } from "../context.ts";
import { print, shown } from "../output.ts";

/** `concord lease grant`, `revoke`, `keep-alive`, `ttl`, `list`. */
export function registerLease(program: Command, io: CommandIo): void {
  const lease = program.command("lease").description("grant, renew and revoke leases");

  addClientOptions(lease.command("grant <seconds>"), io)
    .description("create a lease; its keys are deleted when it ends")
    .option("--id <id>", "id with up to 16 hex digits; default: the server chooses one")
    .action(async (seconds: string, options: ClientOptions & { readonly id?: string }) => {
      const wanted = options.id === undefined ? {} : { id: leaseId("--id", options.id) };
      const ttl = wholeNumber("<seconds>", seconds, 1);
      const { id, ttlSeconds } = await withStore(options, (store) => store.lease(ttl, wanted));
      const granted = { id: leaseText(id), ttlSeconds };
      print(io, options.output, granted, () => `OK, lease ${granted.id} for ${ttlSeconds} s\n`);
    });

  addClientOptions(lease.command("revoke <id>"), io)
    .description("end a lease and delete its keys")
    .action(async (text: string, options: ClientOptions) => {
      const id = leaseId("<id>", text);
      const deleted = await withStore(options, (store) => store.leaseOf(id, 0).revoke());
      print(io, options.output, { deleted }, () => `OK, ${deleted} deleted\n`);
    });

  addClientOptions(lease.command("keep-alive <id>"), io)
    .description("keep renewing a lease until Ctrl-C")
    .option("--once", "renew the lease once")
    .action((text: string, options: ClientOptions & { readonly once?: boolean }) =>
      keepAlive(leaseId("<id>", text), options, io),
    );

  addClientOptions(lease.command("ttl <id>"), io)
    .description("show how long a lease still lives")
    .option("--keys", "also list its keys")
    .action(async (text: string, options: ClientOptions & { readonly keys?: boolean }) => {
      const id = leaseId("<id>", text);
      const { keys: withKeys = false } = options;
      const time = await withStore(options, (store) => store.leaseOf(id, 0).timeToLive({ keys: withKeys }));
      const { ttlSeconds, grantedSeconds: grantedTtlSeconds, keys } = present(time);
      const names = withKeys ? { keys: keys.map(keyJson) } : {};
      print(io, options.output, { id: leaseText(id), ttlSeconds, grantedTtlSeconds, ...names }, () => {
        const lines = keys.map((key) => `${shown(keyJson(key), "key")}\n`);
        return `${ttlSeconds} s left of ${grantedTtlSeconds} s\n${lines.join("")}`;
      });
    });

  addClientOptions(lease.command("list"), io)
    .description("list the ids of all leases")
    .action(async (options: ClientOptions) => {
      const ids = (await withStore(options, (store) => store.leases())).map(leaseText);
      print(io, options.output, { leases: ids.map((id) => ({ id })) }, () => ids.map((id) => `${id}\n`).join(""));
    });
}

async function keepAlive(
  id: bigint,
  options: ClientOptions & { readonly once?: boolean },
  io: CommandIo,
): Promise<void> {
  await withStore(options, async (store) => {
    const { grantedSeconds: ttlSeconds } = present(await store.leaseOf(id, 0).timeToLive());
    const lease = store.leaseOf(id, ttlSeconds);
    const say = (): void =>
      print(io, options.output, { id: leaseText(id), ttlSeconds }, () => `Renewed for ${ttlSeconds} s\n`);
    await lease.renew();
    say();
    if (options.once !== true) await lease.keepAlive(io.interrupted(), say);
  });
}

function present(time: LeaseTime | undefined): LeaseTime {
  if (time !== undefined) return time;
  throw new ConcordError("CONCORD_LEASE_NOT_FOUND");
}
