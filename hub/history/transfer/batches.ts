/** Regroups the JSON of messages into batches of about one size, whatever the size of the stored files is. */
export async function* evenBatches(batches: AsyncIterable<readonly string[]>, size: number): AsyncGenerator<string[]> {
  let lines: string[] = [];
  let characters = 0;
  for await (const batch of batches) {
    for (const line of batch) {
      lines.push(line);
      characters += line.length;
      if (characters < size) continue;
      yield lines;
      lines = [];
      characters = 0;
    }
  }
  if (lines.length > 0) yield lines;
}
