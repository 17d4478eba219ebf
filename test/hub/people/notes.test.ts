import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { unzipSync } from "fflate";
import { parquetReadObjects } from "hyparquet";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { exportAll } from "../../../hub/cli/across/export-all.ts";
import { connect, type Hub } from "../../../hub/client/index.ts";
import { LIMITS } from "../../../hub/history/model/limits.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { Space } from "../../../hub/load/space.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { runHubCommand } from "../../support/hub/command.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { newCluster } from "../../support/hub/servers.ts";

// `permissions.test.ts` has every token, the shop's model the faults, and `hub-upgrade-notes.test.ts` the rollback.

const DAY_MS = 86_400_000;
const failing = (code: string) => ({ code: `CONCORD_${code}` });
const textsOf = ({ items }: { items: { text?: string }[] }) => items.map(({ text }) => text);

describe("at a hub", () => {
  let hub: TestHub;
  const clients = {} as Record<"root" | "maria" | "tom" | "site", Hub>;
  const as = (token: string) => connect({ url: hub.url, token });

  beforeAll(async () => {
    hub = await startTestHub();
    clients.root = await as(hub.token);
    clients.site = await as(await hub.user("site", "read,write hub/person/ --prefix"));
    // These are the permissions that release 0.4.0 gives an agent.
    for (const name of ["maria", "tom"] as const)
      clients[name] = await as(await hub.user(name, "read hub/data/sign-in", "read,write hub/person/ --prefix"));
  });
  afterAll(async () => {
    await Promise.all(Object.values(clients).map((client) => client.close()));
    await hub.close();
  });

  async function entriesOf(client: Hub, person: string): Promise<Record<string, string>> {
    const files = unzipSync(Buffer.concat(await Array.fromAsync(client.export(person))));
    return Object.fromEntries(Object.entries(files).map(([name, bytes]) => [name, Buffer.from(bytes).toString()]));
  }

  test("a note changes nothing about the person, starts no turn and causes no event", async () => {
    const { root, maria } = clients;
    await root.receiveHook("sandbox", { messages: [{ from: "ann", text: "Where is it?" }] });
    const before = await root.getPerson("sandbox:ann");
    expect(before.waitingSince).toBeDefined();
    await root.putEndpoint("bot", { pull: true });
    const events = await root.followAll();
    await maria.addNote("sandbox:ann", { text: "Called the carrier" });
    expect(await root.getPerson("sandbox:ann")).toEqual(before);
    await root.receiveHook("sandbox", { messages: [{ from: "bob", text: "Next" }] });
    const { items } = await root.next("bot", { quietMs: 0, limit: 10 });
    expect(items.map(({ person }) => person)).toEqual(["sandbox:bob"]);
    for await (const { data } of events) {
      expect(data.person).toBe("sandbox:bob");
      break;
    }
  });

  test("the hub records the author, and a retry adds nothing", async () => {
    const { root, maria, tom } = clients;
    await root.append("cy", { conversation: "notes", text: "An ordinary message" });
    await maria.updateMe({ displayName: "María" });
    const request = { id: "a/../b", text: "<b>'; --\u0000 👍" };
    const [note, again] = await Promise.all([maria.addNote("cy", request), maria.addNote("cy", request)]);
    expect(note).toEqual({ ...request, person: "cy", author: "maria", authorName: "María", time: again.time });
    await expect(maria.addNote("cy", { ...request, text: "b" })).rejects.toMatchObject(failing("IDEMPOTENCY_CONFLICT"));
    await expect(tom.addNote("cy", request)).rejects.toMatchObject(failing("IDEMPOTENCY_CONFLICT"));
    expect(await tom.listNotes("cy")).toEqual({ items: [note] });
    expect(textsOf(await root.list("cy"))).toEqual(["An ordinary message"]);
  });

  test("invalid input is rejected, and a note creates no person", async () => {
    const { root, maria } = clients;
    await root.append("dee", { text: "Hi" });
    const longest = "👍".repeat(LIMITS.noteCharacters);
    for (const note of [
      { text: " \n" },
      { text: `${longest}!` },
      { text: "a", author: "tom" },
      { text: "a", id: "\n" },
    ])
      await expect(maria.addNote("dee", note)).rejects.toMatchObject(failing("INVALID_ARGUMENT"));
    expect(await maria.addNote("dee", { text: longest })).toMatchObject({ text: longest });
    await expect(maria.addNote("nobody", { text: "a" })).rejects.toMatchObject(failing("NOT_FOUND"));
    expect(await maria.listNotes("nobody")).toEqual({ items: [] });
    await expect(maria.exportNotes({ cursor: "~" })).rejects.toMatchObject(failing("INVALID_ARGUMENT"));
  });

  test("an agent deletes only their own notes, and the audit log has neither text nor id", async () => {
    const { root, maria, tom } = clients;
    await root.append("eve", { text: "Hi" });
    for (const id of ["secret-1", "secret-2"]) await maria.addNote("eve", { id, text: id });
    await expect(tom.deleteNote("eve", "secret-1")).rejects.toMatchObject(failing("PERMISSION_DENIED"));
    for (const client of [maria, maria]) await client.deleteNote("eve", "secret-1");
    expect(textsOf(await tom.listNotes("eve"))).toEqual(["secret-2"]);
    await root.deleteNote("eve", "secret-2");
    expect(textsOf(await tom.listNotes("eve"))).toEqual([]);
    const audit = () =>
      globSync(join(hub.dataDir, "audit/*"))
        .map((path) => readFileSync(path, "utf8"))
        .join("");
    await expect.poll(audit).toMatch(/"addNote".*"maria"[^]*"deleteNote".*"tom"[^]*"deleteNote".*"root"/);
    expect(audit()).not.toContain("secret-");
  });

  test("the staff's lists and exports cover linked histories, and no other export has a note", async () => {
    const { root, maria, site } = clients;
    for (const person of ["web:1", "web:2"]) {
      await root.append(person, { text: "Hi" });
      await maria.addNote(person, { text: `Private ${person}` });
    }
    await root.link("web:1", "web:2");
    expect(textsOf(await maria.listNotes("web:1"))).toEqual(["Private web:1"]);
    expect(textsOf(await maria.listNotes("web:2", { linked: true }))).toEqual(["Private web:1", "Private web:2"]);
    await using narrow = await as(await hub.user("narrow", "read hub/data/sign-in", "read hub/person/web:1"));
    expect(textsOf(await narrow.listNotes("web:1", { linked: true }))).toEqual(["Private web:1"]);
    const entries = await entriesOf(root, "web:1");
    expect(JSON.parse(entries["notes.jsonl"]!)).toMatchObject({ text: "Private web:1", author: "maria" });
    expect(entries["linked/1/notes.jsonl"]).toContain("Private web:2");
    await using own = await as(await hub.personToken("web:1"));
    for (const client of [own, site]) expect(JSON.stringify(await entriesOf(client, "web:1"))).not.toContain("Private");
  });

  test("the export of all people has the notes, until an erasure or a run without the permission", async () => {
    const { root, maria, site } = clients;
    const folder = temporaryFolder();
    const path = join(folder, "notes/notes.parquet");
    const exported = async () => {
      await exportAll(root, folder);
      return parquetReadObjects({ file: Uint8Array.from(readFileSync(path)).buffer });
    };
    await root.append("fay", { text: "Hi" });
    const note = await maria.addNote("fay", { text: "Pays late" });
    expect(await exported()).toContainEqual(expect.objectContaining({ ...note, time: new Date(note.time) }));
    await root.erase("fay");
    expect(await exported()).not.toContainEqual(expect.objectContaining({ person: "fay" }));
    await exportAll(site, folder);
    expect(existsSync(path)).toBe(false);
  });
});

describe("in the store", () => {
  const add = ({ engine }: TestHistory, person: string, text: string) => engine.notes.add(person, { text }, {}, "");
  const rowsIn = async ({ store }: TestHistory) => (await store.list({ prefix: "" })).filter(isNote);
  const isNote = ({ key }: { key: string }) => key.includes("notes/");

  test("a note is encrypted, and an erasure deletes it even from a full store", async () => {
    await using rig = await TestHistory.open({}, { quotaBytes: 4 * 2 ** 20 });
    await rig.engine.append("annabel", [{ text: "Hi" }]);
    await rig.engine.notes.add("annabel", { id: "annabel", text: "annabel" }, { author: "annabel" }, "");
    await rig.crashAndRestart();
    expect(textsOf(await rig.engine.notes.all())).toEqual(["annabel"]);
    expect((await rowsIn(rig)).map((row) => (row.key + row.text()).includes("annabel"))).toEqual([false]);
    await rig.fillStore();
    await rig.engine.erase("annabel");
    expect(await rowsIn(rig)).toEqual([]);
  });

  test("the notes that an older release has left behind are never shown, and go at the next start", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("ann", [{ text: "Hi" }]);
    await add(rig, "ann", "Old");
    const [row] = await rowsIn(rig);
    await rig.engine.erase("ann");
    await rig.store.put(row!.key, row!.value);
    await rig.engine.append("ann", [{ text: "Another Ann" }]);
    const note = await add(rig, "ann", "New");
    expect(await rig.engine.notes.of([(await rig.engine.links.load("ann"))!])).toEqual([note]);
    await rig.restart();
    await expect.poll(() => rowsIn(rig)).toHaveLength(1);
    expect(await rig.engine.notes.all()).toEqual({ items: [note] });
  });

  test("a note expires by its own time, and keeps its person until then", async () => {
    onTestFinished(() => void vi.useRealTimers());
    const skipDays = (days: number) =>
      vi.useFakeTimers({ toFake: ["Date"], shouldAdvanceTime: true, now: Date.now() + days * DAY_MS });
    await using rig = await TestHistory.open({ keepHistoryMs: 30 * DAY_MS });
    const remaining = async () => {
      await rig.restart();
      const { items } = await rig.engine.people();
      return [items.map(({ name }) => name), textsOf(await rig.engine.notes.all())];
    };
    for (const person of ["ann", "bob"]) await rig.engine.append(person, [{ text: "Hi" }]);
    await add(rig, "ann", "Old");
    skipDays(20);
    await add(rig, "ann", "New");
    vi.setSystemTime(Date.now() + 20 * DAY_MS);
    await expect.poll(remaining).toEqual([["ann"], ["New"]]);
    vi.setSystemTime(Date.now() + 20 * DAY_MS);
    await expect.poll(remaining).toEqual([[], []]);
  });

  test("concurrent notes cannot exceed a person's limit, and pages return each note once", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("ann", [{ text: "Hi" }]);
    const results = await Promise.allSettled(
      Array.from({ length: 260 }, (_, at) => add(rig, "ann", `${at}`.padEnd(1000))),
    );
    const added = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
    expect(results.at(-1)).toMatchObject({ reason: failing("CONDITION_FAILED") });
    expect((await rowsIn(rig)).reduce((sum, { value }) => sum + value.length, 0)).toBeLessThan(LIMITS.notesBytes);
    expect(await rig.engine.notes.of([(await rig.engine.links.load("ann"))!])).toEqual(added);
    const first = await rig.engine.notes.all();
    const second = await rig.engine.notes.all(first.cursor);
    expect(new Set([...first.items, ...second.items])).toEqual(new Set(added));
    expect(second.cursor).toBeUndefined();
  });

  test("a migration to a cluster takes the notes along", async () => {
    const [dataDir, store] = [temporaryFolder(), await newCluster()];
    const single = await openEngine({ dataDir, partitions: 1 });
    await single.append("ann", [{ text: "Hi" }]);
    const note = await single.notes.add("ann", { text: "Moves along" }, {}, "");
    await single.close();
    const flags = [`--data-dir=${dataDir}`, `--endpoints=${store.clientUrls[0]}`];
    expect(await runHubCommand(["migrate", ...flags])).toMatchObject({ status: 0 });
    const [history, encryptionKeyFile] = [join(dataDir, "history"), join(dataDir, "encryption.key")];
    const moved = await openEngine({ store, history, encryptionKeyFile, partitions: 1 });
    expect(await moved.notes.all().finally(() => moved.close())).toEqual({ items: [note] });
  });

  test("a store that is mostly full rejects notes, but not messages", async () => {
    await using rig = await TestHistory.open();
    const quota = () => Promise.resolve({ quotaBytes: 100 * 2 ** 20, usedBytes: 71 * 2 ** 20 });
    const space = await Space.open({ store: rig.store, prefix: "", quota, storeDir: undefined, historyDir: undefined });
    onTestFinished(() => space.close());
    rig.engine.space = space;
    await rig.engine.append("ann", [{ text: "Hi" }], {}, { caller: "user shop" });
    await expect(add(rig, "ann", "Too much")).rejects.toMatchObject(failing("NO_SPACE"));
  });
});
