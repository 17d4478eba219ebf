import { ignore, mapInParallel, SharedWork } from "../../../common/concurrency.ts";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";
import { within } from "../../../common/timers.ts";
import type { PersonKey } from "../keys/keys.ts";
import { REMOVALS, WITHDRAWN, withdrawnFolder } from "../parquet/layout.ts";
import type { Services, Withdrawal } from "../partition/services.ts";
import type { Records } from "./records.ts";

export type WithdrawalRecord = Withdrawal & { readonly pseudonym: string; readonly personId: string };

export const CAMPAIGNS = `${REMOVALS}campaigns/`;
/** A request waits this long for its record. A failing folder must not keep anyone from opting out or deleting. */
const WAIT_MS = 5000;

/**
 * Keeps a record of each deletion, cancellation and opt-out beside those of erasures, so that a restore can repeat it.
 * Repeating one twice does no harm, so the store needs no row for it (ADR 50).
 */
export class Withdrawals {
  readonly #parts: Pick<Services, "folder" | "logger">;
  readonly #records: Records;
  readonly #unsaved = new Map<string, WithdrawalRecord>();
  /** The rounds keep an opt-out from overwriting the opt-in that followed it. */
  readonly #rounds = new SharedWork(() =>
    mapInParallel([...this.#unsaved], async ([path, record]) => {
      await this.#records.write(path, record);
      if (this.#unsaved.get(path) === record) this.#unsaved.delete(path);
    }),
  );

  constructor(parts: Pick<Services, "folder" | "logger">, records: Records) {
    this.#parts = parts;
    this.#records = records;
  }

  async save(pseudonym: string, key: PersonKey, withdrawal: Withdrawal): Promise<void> {
    const name = withdrawal.type === "opt-out" ? withdrawal.type : key.hash(JSON.stringify(withdrawal));
    this.#unsaved.set(withdrawnFolder(key.id) + name, { ...withdrawal, pseudonym, personId: key.id });
    if ((await within(WAIT_MS, this.#rounds.run().catch(ignore))) === undefined)
      this.#parts.logger?.warn("The record of a deletion, cancellation or opt-out will be written in the background", {
        event: "history.withdrawal_pending",
      });
  }

  /** Writes the records that have failed so far. */
  async saveRest(): Promise<void> {
    if (this.#unsaved.size > 0) await this.#rounds.run();
  }

  /** Returns the paths of all records, in one list for each history. */
  async paths(): Promise<string[][]> {
    const names = (await this.#parts.folder.list(WITHDRAWN)).filter((name) => targetOfPartial(name) === undefined);
    const byHistory = Map.groupBy(names, (name) => name.split("/")[0]);
    return Array.from(byHistory.values(), (own) => own.map((name) => WITHDRAWN + name));
  }

  /** Marks a campaign as cancelled. The file is empty. */
  markCancelled(name: string): Promise<void> {
    return writeBytes(this.#parts.folder, CAMPAIGNS + name, new Uint8Array());
  }

  async cancelledCampaigns(): Promise<Set<string>> {
    return new Set(await this.#parts.folder.list(CAMPAIGNS));
  }
}
