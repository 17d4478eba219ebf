import { onTestFinished, vi } from "vitest";
import { LoadedPeople } from "../../../hub/history/partition/loaded-people.ts";

/** Makes the histories that are opened in this test index their files, as they do with Kafka and a bucket. */
export function indexFiles(): void {
  const open = LoadedPeople.open.bind(LoadedPeople);
  const spy = vi
    .spyOn(LoadedPeople, "open")
    .mockImplementation((services) => open({ ...services, indexesFiles: true }));
  onTestFinished(() => spy.mockRestore());
}
