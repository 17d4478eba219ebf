// A replica in a process of its own, which a test can pause or kill. It reports what its watch and its live map see.
import { Concord, type JoinOptions, type OpenOptions } from "concord-kv";

const store = await Concord.open(JSON.parse(process.argv[2] ?? "") as OpenOptions<JoinOptions>);
const flags = await store.live("flags/", { decode: (row) => row.text() });
const watched: string[] = [];
const watch = store.watch({ prefix: "flags/" });
await watch.started;
process.on("disconnect", () => process.exit());
process.on("message", () => {
  const { memberId, role } = store.status();
  process.send?.({ memberId, role, watched, live: [...flags.keys()], status: flags.status });
});
process.send?.("open");
for await (const { key } of watch) watched.push(key);
