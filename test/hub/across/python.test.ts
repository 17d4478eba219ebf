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
const COMPARE_READERS = `import fastparquet, glob, polars, pyarrow.parquet as pq, sys
for pattern in sys.argv[1:]:
    for path in glob.glob(pattern):
        frame, table = fastparquet.ParquetFile(path).to_pandas(), pq.ParquetFile(path).read()
        # fastparquet ignores the time zone of Parquet's logical type, also in the files that PyArrow writes.
        frame["time"] = frame["time"].dt.tz_localize("UTC")
        assert all(frame[name].tolist() == table[name].to_pylist() for name in ["position", "changed", "time"])
    print(polars.read_parquet(pattern).height)`;

test.runIf(IS_DEEP && hasPython())("Python's readers open the files as the manual describes", async () => {
  const shop = await openShopWithCustomers();
  onTestFinished(() => shop.close());
  const folder = temporaryFolder();
  await shop.command("export", "--all", folder);
  using python = new PythonClient();
  await python.install(["pyarrow==27.0.0", "duckdb==2.0.1", "fastparquet==2026.11.0", "polars==2.2.0"]);
  expect(await python.python(["-c", READ_EXPORT, folder, manual("warehouse/").replace("warehouse", folder)])).toEqual([
    "[(8, 'DATE')]",
    "8 3 True",
    "['bool', 'int64', 'string', 'timestamp[ms, tz=UTC]']",
  ]);
  const patterns = [folder, `${shop.hub.dataDir}/history`].map((root) => `${root}/messages/*/*.parquet`);
  expect(await python.python(["-c", COMPARE_READERS, ...patterns])).toEqual(["8", "8"]);
});
