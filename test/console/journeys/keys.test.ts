import { readFile } from "node:fs/promises";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { op } from "../../../node/client/store/operations.ts";
import { runCommand } from "../../support/command.ts";
import { FaultProxy } from "../../support/network/fault-proxy.ts";
import { findings } from "../support/axe.ts";
import { ConsoleCluster, PASSWORD } from "../support/cluster.ts";
import { sees, tabTo, useBrowser } from "../support/journey.ts";
import { goTo, signIn } from "../support/tabs.ts";

const openProfile = useBrowser();
let cluster: ConsoleCluster;
let mara: ConsoleCluster["client"];

beforeAll(async () => {
  cluster = await ConsoleCluster.start({ auth: true });
  const permissions = ["config/", "flags/"].map((keyText) => ({ keyText, prefix: true }));
  await cluster.addUser("mara", {
    permissions: permissions.map((range) => ({ ...range, verbs: ["read", "write", "delete"] })),
  });
  mara = await cluster.clientOf("mara");
});
afterAll(async () => cluster[Symbol.asyncDispose]());

async function open(view: string, user = "root", url = cluster.url): Promise<Page> {
  const page = await (await openProfile()).tab(url, view);
  await signIn(page, user, PASSWORD);
  return page;
}

const button = (within: Page | Locator, name: string): Locator => within.getByRole("button", { name, exact: true });
const editor = (page: Page): Locator => page.getByRole("textbox", { name: "Value" });
const group = (page: Page, name: string): Locator => page.getByRole("group", { name, exact: true });
const notice = (page: Page): Locator => page.getByRole("status", { name: "Notices" });
const textAt = async (key: string): Promise<string | undefined> => (await cluster.client.read(key))?.text();

async function downloaded(page: Page, name: string): Promise<Buffer> {
  const [file] = await Promise.all([page.waitForEvent("download"), button(page, name).click()]);
  return readFile(await file.path());
}

async function press(page: Page, name: string): Promise<void> {
  await tabTo(page, button(page, name));
  await page.keyboard.press("Enter");
}

test("shows the first key without a reload", async () => {
  const page = await open("#/keys");
  await sees(page.getByRole("region", { name: "Top level" }), "No keys yet");
  await mara.put("config/first", "hello");
  await sees(page.getByRole("treeitem"), "config/");
  await sees(page.getByRole("table"), "config/");
});

test("keeps an edit across a reload, and merges it when someone else saved first", { tags: "main" }, async () => {
  const key = "config/checkout/limits.json";
  const json = (hold: number, items: number): string =>
    `\ufeff{\r\n  "hold": ${hold},\r\n  "id": 12345678901234567890,\r\n  "items": ${items}\r\n}`;
  await mara.put(key, json(900, 50), { ttlMs: 86_400_000, contentType: "application/json" });
  const page = await open(`#/keys/${key}`);
  await sees(page.getByRole("region", { name: "Selected key" }), /By\s+mara[^]*in 23 h[^]*"hold": 900/);
  await button(page, "Edit").click();
  const typed = (await editor(page).inputValue()).replace("900", "600");
  await editor(page).fill(typed.replace("50", "50,"));
  await sees(page.getByRole("main"), "not JSON in line 5, column 1");
  await editor(page).fill(typed);
  await button(page, "Format").click();

  await mara.update(key, () => json(900, 75));
  await page.reload();
  await sees(page.getByRole("main"), "Changed by mara. Your edit is kept");
  expect(await editor(page).inputValue()).toBe(typed);
  await button(page, "Review change").click();
  await button(page, "Save").click();
  await sees(page.getByRole("alert"), "Not saved. This key was changed by mara");
  await sees(group(page, "Their change"), '"items": 75');
  await button(page, "Merge changes").click();
  await button(page, "Save").click();
  await sees(group(page, "Value"), /"hold": 600[^]*"items": 75/);
  const row = await cluster.client.read(key);
  expect(Buffer.from(row!.value).toString()).toBe(json(600, 75));
  expect(row).toMatchObject({ version: 3, contentType: "application/json", ttlMs: expect.any(Number) as number });

  await mara.put(key, "later");
  await sees(page.getByRole("main"), /Changed by mara[^]*"hold": 600/);
  await button(page, "Show").click();
  await sees(group(page, "Value"), "later");

  await page.getByRole("link", { name: "New key" }).click();
  await page.getByLabel("Key", { exact: true }).fill(key);
  await button(page, "Review").click();
  await button(page, "Save").click();
  await sees(page.getByRole("alert"), "This key already exists");
  expect(await textAt(key)).toBe("later");
});

test("merges an edit to a one-line JSON flag without undoing a concurrent change to another field", async () => {
  const key = "flags/dark-mode";
  await mara.put(key, '{"enabled":true,"rollout":25,"id":12345678901234567890,"price":1.10}');
  const page = await open(`#/keys/${key}`);
  const editRollout = async (from: number, to: number): Promise<void> => {
    await sees(group(page, "Value"), `"rollout": ${from},`);
    await button(page, "Edit").click();
    await editor(page).fill((await editor(page).inputValue()).replace(`"rollout": ${from}`, `"rollout": ${to}`));
    await button(page, "Review change").click();
  };
  await editRollout(25, 50);
  await mara.merge(key, { enabled: false });
  const theirs = (await mara.read(key))!;
  await button(page, "Save").click();
  await sees(page.getByRole("alert"), `changed by mara in revision ${theirs.modRevision}`);
  await sees(page.getByRole("region", { name: "Selected key" }), new RegExp(`Revision\\s+${theirs.modRevision}`));
  await sees(group(page, "Their change"), '"enabled": false');
  await sees(group(page, "Your change"), '"rollout": 50');
  await button(page, "Merge changes").click();
  await sees(page.getByRole("main"), "Their change is kept");
  await button(page, "Save").click();
  await sees(group(page, "Value"), '"rollout": 50');
  expect(await textAt(key)).toBe('{"enabled":false,"rollout":50,"id":12345678901234567890,"price":1.10}');

  await editRollout(50, 75);
  await mara.merge(key, { rollout: 0, owner: "web" });
  await button(page, "Save").click();
  await sees(page.getByRole("table", { name: "Conflicts" }), /\/rollout\s+0\s+75/);
  await button(page, "Theirs").click();
  await button(page, "Merge changes").click();
  await page.getByRole("heading", { name: "Nothing has changed" }).waitFor();
});

test("shows the history, restores a deleted key, and edits binary and large values", async () => {
  const key = "flags/search";
  await mara.put(key, '{"share":10}');
  const { revision } = await mara.put(key, '{"share":25}');
  await mara.delete(key);
  const lease = await cluster.client.lease(3600);
  await cluster.client.put("flags/search.bin", Uint8Array.of(0, 0xff, 0x41), { lease: lease.id });
  const page = await open(`#/keys/${key}`);
  await sees(page.getByRole("list", { name: "Keys with this prefix" }), "flags/search.bin");
  await page.getByRole("link", { name: "Its history" }).click();
  await sees(page.getByRole("table", { name: "History" }), /mara\s+deleted[^]*share 10 → 25[^]*created/);
  await button(page, `Diff of revision ${revision}`).click();
  await sees(group(page, "Changes"), /"share": 10[^]*"share": 25/);
  await button(page, `Restore revision ${revision}`).click();
  await button(page, "Save").click();
  await sees(group(page, "Value"), '"share": 25');
  await page.getByLabel("Show formatted").uncheck();
  await sees(group(page, "Value"), '{"share":25}');
  expect(await textAt(key)).toBe('{"share":25}');

  await page.getByRole("treeitem", { name: "search.bin" }).click();
  await sees(group(page, "Value"), "00 ff 41");
  await button(page, "Edit").click();
  await editor(page).fill("00 fe 41 0a");
  await button(page, "Review change").click();
  await button(page, "Save").click();
  await sees(group(page, "Value"), "00 fe 41 0a");
  expect((await cluster.client.read("flags/search.bin"))?.lease).toBe(lease.id);

  const buffer = Buffer.alloc(300_000, "long ");
  await button(page, "Edit").click();
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Upload a file …").click()]);
  await chooser.setFiles({ name: "long.txt", mimeType: "text/plain", buffer });
  await sees(page.getByRole("main"), "too large to edit here");
  await button(page, "Review change").click();
  await button(page, "Save").click();
  await sees(page.getByRole("main"), "too large to display");
  expect((await downloaded(page, "Download")).equals(buffer)).toBe(true);
});

test("exports a folder, rejects its deletion after a concurrent change, then deletes and restores it", async () => {
  const prefix = "config/old/";
  const binary = Buffer.concat([Buffer.from(prefix), Uint8Array.of(0xff)]);
  await mara.txn({ then: [op.put(`${prefix}a`, "secret"), op.put(binary, Uint8Array.of(0xfe))] });
  const page = await open(`#/keys/${prefix}`, "mara");
  const table = page.getByRole("table", { name: "Folder contents" });
  await sees(table, /a\s.*mara\s+never\s+6/);
  expect(await table.innerText()).not.toContain("secret");
  await page.getByLabel("Show values").check();
  await sees(table, "secret");
  expect(JSON.parse(String(await downloaded(page, "Export")))).toEqual({
    concordExport: 1,
    prefix,
    keys: { [`${prefix}a`]: "secret", [`base64:${binary.toString("base64")}`]: { base64: "/g==" } },
  });

  await button(page, "Delete all …").click();
  await page.getByLabel("to confirm").fill(prefix);
  await mara.put(`${prefix}b`, "new");
  await sees(page.getByRole("list", { name: "Keys to delete" }), /^config\/old\/a\s+base64:\S+$/);
  await sees(page.getByRole("dialog"), /revert config\/old\/ \d+/);
  await button(page, "Delete 2 keys").click();
  await sees(page.getByRole("dialog"), /Not deleted.*now has 3 keys/);
  expect(await mara.count({ prefix })).toBe(3);
  await button(page, "Delete 3 keys").click();
  await sees(notice(page), "Deleted 3 keys");
  expect(await mara.count({ prefix })).toBe(0);
  await button(page, "Undo").click();
  await sees(table, /secret[^]*new/);
  expect(await mara.count({ prefix })).toBe(3);
});

test("creates and deletes a key with a TTL, which neither an export nor its history makes permanent", async () => {
  const key = "flags/sale/banner";
  const page = await open("#/keys/flags/", "mara");
  await page.getByRole("link", { name: "New key" }).click();
  await page.getByLabel("Key", { exact: true }).fill(key);
  await editor(page).fill("on");
  await page.getByLabel("Expires").selectOption("ttl");
  await page.getByLabel("Time to live").fill("2 h");
  await button(page, "Review").click();
  await button(page, "Save").click();
  await sees(group(page, "Value"), "on");
  expect((await mara.read(key))?.ttlMs).toBeGreaterThan(3_600_000);

  await mara.put("flags/sale/title", "Sale");
  await goTo(page, "#/keys/flags/sale/");
  const exported = await downloaded(page, "Export");
  await goTo(page, `#/keys/${key}`);
  await button(page, "Delete …").click();
  await page.getByLabel("to confirm").fill("banner");
  await button(page, "Delete key").click();
  await sees(notice(page), `Deleted ${key}`);
  expect(await textAt(key)).toBeUndefined();

  await goTo(page, `#/keys/${key}?tab=history`);
  await page.getByRole("button", { name: /^Restore revision/ }).click();
  await page.getByLabel("Time to live").waitFor();
  await button(page, "Cancel").click();

  await mara.delete("flags/sale/title");
  const options = { endpoints: cluster.url, stdin: exported, env: { CONCORD_PASSWORD: PASSWORD } };
  expect(await runCommand(["import", "-", "--user=mara", "--timeout=60000"], options)).toMatchObject({ status: 0 });
  expect([await textAt(key), await textAt("flags/sale/title")]).toEqual([undefined, "Sale"]);
});

test("reports an import error with its line, and writes nothing before the review", async () => {
  await mara.txn({ then: [op.put("config/shop/same", "1"), op.put("config/shop/port", "80")] });
  const page = await open("#/keys/config/shop/", "mara");
  const choose = async (text: string) => {
    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Import …").click()]);
    await chooser.setFiles({ name: "shop.json", mimeType: "application/json", buffer: Buffer.from(text) });
  };
  await choose('{"a": 1,\n"a": 2}');
  await sees(page.getByRole("main"), /Import failed.*line 2/);
  await choose('{"same": 1, "port": 8080, "db": {"pin": "007"}}');
  await sees(page.getByRole("dialog"), /creates 1 key, overwrites 1 and leaves 1 unchanged[^]*config\/shop\/db\/pin/);
  expect(await textAt("config/shop/port")).toBe("80");
  await button(page, "Import 2 keys").click();
  await sees(notice(page), "Imported 2 keys");
  expect([await textAt("config/shop/port"), await textAt("config/shop/db/pin")]).toEqual(["8080", "007"]);
});

test("reviews an import again after a newer save, keeps expiries, and offers no undo for an expiring key", async () => {
  const { id: lease } = await mara.lease(600);
  await mara.put("config/web/held", "1", { lease });
  await mara.put("config/web/timed", "1", { ttlMs: 600_000 });
  const page = await open("#/keys/config/web/", "mara");
  const dialog = page.getByRole("dialog");
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Import …").click()]);
  const buffer = Buffer.from('{"held": 2, "timed": 2, "new": 2}');
  await chooser.setFiles({ name: "app.json", mimeType: "application/json", buffer });
  await sees(dialog, /config\/web\/new\s+create/);
  await cluster.client.put("config/web/new", "newer");
  await button(page, "Import 3 keys").dblclick({ delay: 100 });
  await sees(dialog, /Not imported\. config\/web\/new has changed[^]*config\/web\/new\s+change/);
  expect([await textAt("config/web/new"), await textAt("config/web/held")]).toEqual(["newer", "1"]);
  expect(await findings(page, "light")).toEqual([]);
  await button(page, "Import 3 keys").click();
  await sees(notice(page), "Imported 3 keys");
  expect(await mara.read("config/web/held")).toMatchObject({ version: 2, lease });
  expect(await mara.read("config/web/timed")).toMatchObject({ version: 2, ttlMs: expect.any(Number) as number });

  await goTo(page, "#/keys/config/web/held");
  await sees(group(page, "Value"), "2");
  await page.getByRole("button", { name: /^Delete/ }).click();
  await dialog.getByLabel("to confirm").fill("held");
  await button(dialog, "Delete key").click();
  await sees(notice(page), /^Deleted config\/web\/held\.$/);
});

test("offers no undo for a folder in which every key has a lease or a TTL", async () => {
  const prefix = "config/workers/";
  await mara.put(`${prefix}held`, "1", { lease: (await mara.lease(600)).id });
  await mara.put(`${prefix}timed`, "1", { ttlMs: 600_000 });
  const page = await open(`#/keys/${prefix}`, "mara");
  await sees(page.getByRole("table", { name: "Folder contents" }), /held[^]*timed/);
  await button(page, "Delete all …").click();
  await sees(page.getByRole("dialog"), "this cannot be undone");
  await page.getByLabel("to confirm").fill(prefix);
  await button(page, "Delete 2 keys").click();
  await sees(notice(page), /^Deleted 2 keys under config\/workers\/\.$/);
});

test("retries a save whose response was lost, and applies it once", async () => {
  const key = "config/mode";
  await mara.put(key, "slow");
  const proxy = await FaultProxy.open(() => Number(new URL(cluster.url).port));
  try {
    const page = await open(`#/keys/${key}`, "root", proxy.url);
    await button(page, "Edit").click();
    await editor(page).fill("fast");
    await button(page, "Review change").click();
    // The page disables saving once it notices the lost connection, so responses are dropped only from the click on.
    await page.exposeFunction("deafen", () => void (proxy.answersToPass = 0));
    await button(page, "Save").evaluate(async (save: HTMLElement) => {
      await (window as unknown as { deafen: () => Promise<void> }).deafen();
      save.click();
    });
    await expect.poll(async () => textAt(key)).toBe("fast");
    await sees(page.getByRole("main"), "may or may not have been saved");
    proxy.answersToPass = Infinity;
    proxy.cut();
    await sees(group(page, "Value"), "fast");
    expect((await cluster.client.read(key))?.version).toBe(2);
  } finally {
    await proxy.close();
  }
});

test("resolves an edit conflict and deletes a changed folder using only the keyboard", async () => {
  await mara.put("config/board/colour", "red");
  const page = await open("#/keys/config/", "mara");
  const { keyboard } = page;
  await page.getByRole("treeitem", { name: "board/" }).waitFor();
  await tabTo(page, page.getByRole("tree"));
  await keyboard.press("ArrowDown");
  await keyboard.press("ArrowRight");
  await page.getByRole("treeitem", { name: "colour" }).waitFor();
  await keyboard.press("ArrowRight");
  await keyboard.press("Enter");
  await press(page, "Edit");
  await expect.poll(async () => editor(page).evaluate((each) => each === document.activeElement)).toBe(true);
  await keyboard.press("ControlOrMeta+a");
  await keyboard.type("green");
  await press(page, "Review change");
  await mara.put("config/board/colour", "blue");
  await press(page, "Save");
  await press(page, "Merge changes");
  await sees(page.getByRole("alert"), "yours replaces theirs");
  await press(page, "Save");
  await sees(group(page, "Value"), "green");

  await tabTo(page, page.getByRole("link", { name: "board/", exact: true }));
  await keyboard.press("Enter");
  await press(page, "Delete all …");
  await tabTo(page, page.getByLabel("to confirm"));
  await keyboard.type("config/board/");
  await mara.put("config/board/size", "3");
  await keyboard.press("Enter");
  await press(page, "Delete 2 keys");
  await sees(notice(page), "Deleted 2 keys");
  expect(await mara.count({ prefix: "config/board/" })).toBe(0);
});

test("finds one of 100,000 keys by tree, by prefix and by substring", async () => {
  const order = (n: number): string => `orders/${String(n).padStart(6, "0")}`;
  await Promise.all(
    Array.from({ length: 4 }, async (_, writer) => {
      for (let from = writer * 500; from < 100_000; from += 2000)
        await cluster.client.txn({ then: Array.from({ length: 500 }, (__, n) => op.put(order(from + n), "")) });
    }),
  );
  await cluster.client.txn({ then: ["flags/needle", "zones/needle", ".concord/note"].map((key) => op.put(key, "")) });
  const page = await open(`#/keys/${order(90_000)}`);
  const [rows, find] = [page.getByRole("treeitem"), page.getByLabel("Key prefix")];
  await sees(page.getByRole("treeitem", { selected: true }), "090000");
  await sees(rows, "090010");
  expect(await rows.count()).toBeLessThan(80);

  await find.fill("orders/04242");
  await sees(rows, "042420");
  await find.press("Enter");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "042420" }).waitFor();
  await page.keyboard.press("ArrowLeft");
  await cluster.client.txn({ then: ["a", "b", "c/1", "c/2"].map((name) => op.put(`orders/0-${name}`, "")) });
  await sees(page.getByRole("treeitem", { name: "orders/" }), /3 new\s+100,000/);
  await page.keyboard.press("ArrowLeft");
  await sees(rows, /zones\/\s+1\s+\.concord\/\s+1$/);
  await find.fill("orders/x");
  await sees(page.getByRole("main"), "No key begins with “orders/x”");

  const progress = (tab: Page): Locator => tab.getByRole("status", { name: "Search" });
  await find.fill("*orders/00*");
  await sees(progress(page), /^Searched 2\d\d of 100,0\d\d keys\. 200 found/);
  await goTo(page, "#/keys?find=*needle*");
  // The search pauses at a page boundary, and a busy member returns shorter pages.
  await sees(progress(page), /^Searched ([\d,]{6,} of|all) 100,0\d\d keys\. [12] found/);
  if (await button(page, "Continue").isVisible()) await button(page, "Continue").click();
  await sees(progress(page), /Searched all 100,0\d\d keys\. 2 found/);

  const limited = await open("#/keys?find=*needle*", "mara");
  await sees(progress(limited), /Searched all \d+ keys?\. 1 found/);
  await limited.getByLabel("Key prefix").fill("*orders*");
  await sees(progress(limited), "No key contains");
});
