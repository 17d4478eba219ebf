import { join } from "node:path";
import { unzipSync } from "fflate";
import { expect, test } from "vitest";
import { exportAll } from "../../hub/cli/across/export-all.ts";
import { connect, type Hub } from "../../hub/client/index.ts";
import { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { temporaryFolder } from "../support/folder.ts";
import { checkOut } from "./released/checkout.ts";
import { Release } from "./released/release.ts";

const TIMEOUT_MS = 900_000;
const PEOPLE = ["ann", "bob"];

/** Returns everything that a token can read about a person. The stream is replayed up to the last message. */
async function readAll(client: Hub, person: string): Promise<string> {
  const archive = unzipSync(Buffer.concat(await Array.fromAsync(client.export(person))));
  const results: unknown[] = [
    Object.entries(archive).map(([name, bytes]) => name + Buffer.from(bytes).toString()),
    await client.getPerson(person),
    await client.list(person, { linked: true }),
    await client.conversations(person),
    await client.sql(person, "FROM messages"),
    await client.download(person, "note").catch(String),
    await client.get(person, "note"),
    await client.listNotes(person).catch(String),
  ];
  for await (const event of client.follow(person, { after: 0 })) {
    results.push(event);
    if (event.data.text === "Last") break;
  }
  return JSON.stringify(results);
}

test(
  "a hub of 0.4.0 shows no note, keeps them, and makes an erased person's unreadable",
  { timeout: TIMEOUT_MS },
  async () => {
    const folder = temporaryFolder({ onDisk: true });
    const released = join(checkOut(new Release("0.4.0")), "node/cli/concord.js");
    await using hub = await HubProcess.open(join(folder, "data"), ["--partitions=2"]);
    const current = hub.command;
    const install = async (command: string): Promise<void> => {
      await hub.stop("SIGKILL");
      hub.command = command;
      await hub.start();
    };
    await using root = await connect({ url: hub.url, token: hub.authorization.slice("Bearer ".length) });
    for (const person of PEOPLE) {
      await root.append(person, { conversation: "notes", text: "Ordinary" });
      await root.addNote(person, { id: "note", text: `Private ${person}` });
      await root.append(person, { text: "Last" });
    }
    expect(await readAll(root, "ann")).toContain("Private ann");

    await install(released);
    const { token } = await root.createToken("ann", { verbs: ["read", "write", "delete"] });
    await using ann = await connect({ url: hub.url, token });
    for (const client of [ann, root]) {
      const shown = await readAll(client, "ann");
      expect(shown).toContain("Ordinary");
      expect(shown).not.toContain("Private");
    }
    expect(await exportAll(root, join(folder, "warehouse"))).toMatchObject({ people: 2, messages: 4 });
    await root.erase("bob");
    await root.append("bob", { text: "Another Bob" });

    await install(current);
    expect(await root.listNotes("bob")).toEqual({ items: [] });
    expect(await root.exportNotes()).toMatchObject({ items: [{ text: "Private ann" }] });
  },
);
