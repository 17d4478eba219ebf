import { globSync } from "node:fs";
import { join } from "node:path";
import { DuckDBInstance } from "@duckdb/node-api";

export const parquetPattern = (dataDir: string): string => join(dataDir, "history/messages/*/*.parquet");
export const parquetFiles = (dataDir: string): string[] => globSync(parquetPattern(dataDir));

/** Runs SQL as an analyst would: in an ordinary DuckDB, where the view `stored` has all Parquet files. */
export async function queryFiles(dataDir: string, sql: string) {
  const instance = await DuckDBInstance.create(":memory:", { autoinstall_known_extensions: "false" });
  const connection = await instance.connect();
  try {
    const view = `create view stored as from read_parquet('${parquetPattern(dataDir)}', hive_partitioning = true)`;
    return (await connection.runAndReadAll(`set TimeZone = 'UTC'; ${view}; ${sql}`)).getRowObjectsJson();
  } finally {
    connection.closeSync();
    instance.closeSync();
  }
}
