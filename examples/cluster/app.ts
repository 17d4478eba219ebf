// Runs one replica in each container. See docs/operate/joining.md.
import { Concord } from "concord-kv";
import { serve } from "./serve.ts";

const { JOIN = "", CLUSTER_SECRET, FOUND } = process.env;

const store = await Concord.open({
  dataDir: "./data",
  cluster: { join: JOIN.split(","), size: 3, secret: CLUSTER_SECRET, found: FOUND !== "false" },
  logger: console,
});
await serve(store);
