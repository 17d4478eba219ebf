import { ByteWriter, ParquetWriter } from "hyparquet-writer";
import { expect, test } from "vitest";
import type { Message } from "../model/schema.ts";
import { contentColumns, publicColumns, schemaOf } from "./columns.ts";
import { finishFile } from "./metadata.ts";

const message = (_: unknown, at: number): Message => ({
  id: `m${at}`,
  person: "ann",
  conversation: "Café",
  position: at + 1,
  changed: 2 ** 40 + at,
  time: new Date((at - 2) * 7_654_321).toISOString(),
  status: "complete",
  ...(at % 3 === 0 && { text: "😀".repeat(at), metadata: { at } }),
});

test.each([0, 1, 140, 150, 1500])("the footer of %i rows has the bytes that the library writes", (length) => {
  const messages = Array.from({ length }, message);
  const columnData = [...publicColumns(messages), ...contentColumns(messages)];
  const [ours, theirs] = [finishFile, (file: ParquetWriter) => void file.finish()].map((finish) => {
    const writer = new ByteWriter();
    const kvMetadata = [{ key: "long", value: "ü".repeat(length) }, { key: "absent" }];
    const file = new ParquetWriter({ writer, schema: schemaOf(columnData), kvMetadata });
    void file.write({ columnData, rowGroupSize: 10 });
    finish(file);
    return Buffer.from(writer.getBuffer());
  });
  expect(ours!.equals(theirs!)).toBe(true);
});
