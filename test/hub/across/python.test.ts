import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../../support/folder.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { hasPython, PythonClient } from "../../support/python.ts";
import { manual, openShopWithCustomers } from "./customers.ts";

const READ_EXPORT = `import duckdb, pyarrow.parquet as pq, sys
print(duckdb.sql(sys.argv[2]).aggregate("sum(messages)::int, typeof(any_value(day))").fetchall())
messages, people = (pq.read_table(f"{sys.argv[1]}/{name}") for name in ["messages", "people"])
print(messages.num_rows, people.num_rows, "day" in messages.column_names)
print(sorted({str(field.type) for table in [messages, people] for field in table.schema if field.name != "day"}))`;

test.runIf(IS_DEEP && hasPython())("DuckDB and PyArrow read the export as the manual describes", async () => {
  const shop = await openShopWithCustomers();
  onTestFinished(() => shop.close());
  const folder = temporaryFolder();
  await shop.command("export", "--all", folder);
  using python = new PythonClient();
  await python.install(["pyarrow==27.0.0", "duckdb==2.0.1"]);
  expect(await python.python(["-c", READ_EXPORT, folder, manual("warehouse/").replace("warehouse", folder)])).toEqual([
    "[(8, 'DATE')]",
    "8 3 True",
    "['bool', 'int64', 'string', 'timestamp[ms, tz=UTC]']",
  ]);
});
