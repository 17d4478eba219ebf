import { symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, test } from "vitest";
import { fencedBlocks, textOf } from "../../repository/documents.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { hasPython, PythonClient } from "../../support/python.ts";
import { EXECUTABLE } from "../../support/child.ts";

const REQUIREMENTS = ["pyarrow==27.0.0", "cryptography==51.0.1", "duckdb==2.0.1"];
const QUERY = `import duckdb, sys
print(duckdb.sql(sys.argv[1]).project("day::varchar, people, messages").fetchall())`;
const READ_FOLDER = `import pyarrow.parquet as pq, sys
table = pq.read_table(sys.argv[1])
print(table.num_rows, table["time"].type, table["position"].null_count)`;

test.runIf(IS_DEEP && hasPython())("DuckDB and PyArrow read and decrypt files as the manual describes", async () => {
  await using hub = await startTestHub();
  const { engine, dataDir } = hub;
  const time = "2026-12-01T10:00:00.120Z";
  await engine.append("ann", [
    { id: 'a "quoted" id', text: 'Tromsø 🙂\n"text":\0', sender: "Åse", time },
    { id: "tool", role: "tool", content: { id: [1.5, null] }, metadata: { round: 1 }, time },
    { id: "gone", text: "", time },
  ]);
  await engine.delete("ann", "gone");
  for (const length of [500, 496, 10])
    await engine.append(
      "ann",
      Array.from({ length }, (_, at) => ({ text: `Message ${at}`, time })),
    );
  for (const person of ["bob", "erased"]) await engine.append(person, [{ text: "Hello", time }]);
  await engine.flush();
  await engine.erase("erased");
  using python = new PythonClient();
  await python.install(REQUIREMENTS);

  const query = fencedBlocks("docs/hub/sql.md", "sql").find(({ code }) => code.includes(".concord/hub"))!.code;
  const counts = await python.python(["-c", QUERY, query.replace(".concord/hub", dataDir)], { TZ: "UTC" });
  expect(counts).toEqual(["[('2026-12-01', 2, 1009)]"]);
  const folder = await python.python(["-c", READ_FOLDER, join(dataDir, "history/messages")]);
  expect(folder).toEqual(["1010 timestamp[ms, tz=UTC] 0"]);

  const bin = temporaryFolder();
  symlinkSync(EXECUTABLE, join(bin, "concord"));
  const lines = await python.python(["-c", textOf("examples/history/decrypt.py"), dataDir, "ann"], {
    PATH: [bin, process.env["PATH"]].join(delimiter),
    CONCORD_ENDPOINTS: hub.storeUrl,
    CONCORD_TOKEN_FILE: join(dataDir, "store/root-token"),
  });
  const decrypted = lines.map((line) => JSON.parse(line) as { status: string; position: number });
  const first = await engine.list("ann", { limit: 1000 });
  const listed = [...first.items, ...(await engine.list("ann", { cursor: first.cursor })).items];
  expect(decrypted.filter(({ status }) => status !== "deleted").sort((a, b) => b.position - a.position)).toEqual(
    listed,
  );
});
