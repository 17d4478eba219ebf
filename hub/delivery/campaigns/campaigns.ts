import { setTimeout as sleep } from "node:timers/promises";
import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument, isStoreFull } from "../../../common/errors.ts";
import { isoTime } from "../../../common/text/iso-time.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { movedError } from "../../cluster/ownership.ts";
import { within } from "../../../common/timers.ts";
import {
  checked,
  FAILURE_REASONS,
  type ForPerson,
  type Message,
  messageOf,
  missingField,
  type MissingPerson,
  type Page,
  PageOptions,
  type Person,
} from "../../history/internal.ts";
import { type CampaignInfo, CampaignRetry } from "../campaign-schema.ts";
import { type Context, rowFor } from "../context.ts";
import { commitStep } from "../progress.ts";
import { pagesBelow } from "../queue/rows.ts";
import { DELIVERY_LIMITS, type FailedOptions, type RetryReport } from "../schema.ts";
import { isCancellation } from "../send/cancels.ts";
import { failedMessagesBelow, leavingOut } from "../send/failed-messages.ts";
import { checkShelves } from "../send/space.ts";
import { type Failed, KEEP_MS, KEEP_SENT_MS, Ledger } from "./ledger.ts";
import { type Campaign, checkNotCancelled, quoted } from "../registry/campaign-states.ts";

/** A pause or a cancellation waits this long for the calls that are running. */
const RUNNING_CALLS_MS = 5000;
/** A cancellation waits this long for its messages to fail, so that a small campaign responds with its final counts. */
const CANCELLING_MS = 2000;
/** This many messages are retried at once. */
const RETRIES = 128;
/** Meta asks for this pause after it has held a message back, and can extend its block if the pause is ignored. */
const HELD_BACK_MS = 86_400_000;
/** A cancellation promises that the message is never sent. */
const RETRYABLE: readonly string[] = FAILURE_REASONS.filter((reason) => reason !== "cancelled");

interface Retried extends Failed {
  /** A later time before which the message must not be sent. */
  readonly notBeforeMs?: number | undefined;
  /** Retries the message only if its error has paused the campaign. */
  readonly isForResume?: true;
}

interface Sync {
  readonly partition: number;
  /** The id of a campaign whose state has changed. */
  readonly changed: string | undefined;
}

/** Reports and controls campaigns. The queues hold, release and cancel their messages. */
export class Campaigns {
  readonly ledger: Ledger;
  readonly #context: Context;
  readonly #syncAtOwner: AtOwner<Sync, void>;
  readonly #retry: ForPerson<Retried, boolean | "delayed">;
  /** The restore after which the cancellations were last repeated. */
  #repeatedAt = 0;

  /** @param settled - applies the new state of a campaign to the queues, and waits for its running calls */
  constructor(context: Context, settled: (id: string) => Promise<unknown>) {
    this.#context = context;
    this.ledger = new Ledger(context);
    const { engine, backlogs, campaigns } = context;
    const sync = async ({ partition, changed }: Sync): Promise<void> => {
      const backlog = backlogs.at(partition);
      if (changed !== undefined) await campaigns.refresh().then(() => within(RUNNING_CALLS_MS, settled(changed)));
      await backlog.feed.caughtUp();
      // With a full store, the last saved counts are better than an error.
      await this.ledger.save(backlog).catch((error: unknown) => {
        if (!isStoreFull(error)) throw error;
      });
      // The feed of a partition that has begun to move stops early.
      if (!backlogs.all().includes(backlog)) throw movedError();
    };
    this.#syncAtOwner = engine.hubs.atOwner("syncCampaigns", sync, { isRepeatable: true });
    this.#retry = engine.runner.define("retryMessage", async (pseudonym, failed: Retried) => {
      await engine.runner.admitBulk(pseudonym);
      return engine.runner.write(pseudonym, (person) => retry(context, person, failed));
    });
  }

  /** Returns the accounts on which a caller needs permission, or none if there is no such campaign. */
  async accountsOf(name: string): Promise<readonly string[]> {
    const { campaigns } = this.#context;
    await campaigns.refresh();
    return campaigns.find(campaigns.idOf(name))?.accounts ?? [];
  }

  async get(name: string): Promise<CampaignInfo> {
    await this.#require(name);
    await this.#sync();
    return this.#infoOf(await this.#require(name));
  }

  /** Lists campaigns, newest first. */
  async list(options: PageOptions, isVisible: (campaign: Campaign) => boolean): Promise<Page<CampaignInfo>> {
    const { cursor = "~", limit = 50 } = checked("options", PageOptions, options);
    const { campaigns } = this.#context;
    await campaigns.refresh();
    const rows = campaigns
      .all()
      .map(([id, campaign]) => ({ key: `${Date.parse(campaign.created)}-${id}`, campaign }))
      .filter(({ key, campaign }) => key < cursor && campaign.isRemoved !== true && isVisible(campaign))
      .sort((a, b) => (a.key < b.key ? 1 : -1));
    if (rows.length > 0) await this.#sync();
    const items = await mapInParallel(rows.slice(0, limit), ({ campaign }) => this.#infoOf(campaign));
    const last = rows.length > limit ? rows[limit - 1] : undefined;
    return { items, ...(last && { cursor: last.key }) };
  }

  /** Resolves when the owner of every partition follows the new state. */
  async setState(name: string, state: Campaign["state"]): Promise<CampaignInfo> {
    const { campaigns, engine } = this.#context;
    const id = campaigns.idOf(name);
    // The messages whose receipts have caused the pause go first, so that a repeat after a crash finds them too.
    if ((await this.#require(name)).pausedBecause !== undefined && state === "active") await this.retry(name, {}, true);
    await campaigns.change(id, (old) => {
      if (old === undefined || (old.state === state && !campaigns.isHeld(id))) return old;
      checkNotCancelled(old);
      const { pausedBecause: _, ...kept } = old;
      return { ...kept, state, ...(state === "active" && { resumedMs: Date.now(), restoredAt: engine.restoredAt }) };
    });
    await this.#sync(id);
    if (state === "cancelled") await engine.erasures.withdrawals.markCancelled(markerOf(id, await this.#require(name)));
    for (const endMs = performance.now() + CANCELLING_MS; ;) {
      const info = await this.get(name);
      if (state !== "cancelled" || info.counts.accepted === 0 || performance.now() > endMs) return info;
      await sleep(CANCELLING_MS / 40);
    }
  }

  /**
   * Reviews the campaigns on hold after a restore: pauses those with waiting messages and resumes the rest. One hub
   * does this.
   */
  async reviewHeld(): Promise<void> {
    const { campaigns, engine } = this.#context;
    await this.#repeatCancellations();
    const held = campaigns.all().filter(([id, { isRemoved }]) => isRemoved !== true && campaigns.isHeld(id));
    if (held.length === 0 || !engine.hubs.owns(engine.hubs.partitionOfName("campaigns"))) return;
    await this.#sync();
    let paused = 0;
    for (const [id] of held) {
      const state = ((await this.ledger.total(id)).counts.accepted ?? 0) > 0 ? "paused" : "active";
      const review = { state, restoredAt: engine.restoredAt, ...(state === "active" && { resumedMs: 0 }) } as const;
      await campaigns.change(id, (old) => (old && campaigns.isHeld(id) ? { ...old, ...review } : old));
      paused += Number(state === "paused");
    }
    this.#warnOfPauses(paused);
  }

  async #repeatCancellations(): Promise<void> {
    const { campaigns, engine } = this.#context;
    const { restoredAt } = engine;
    if (this.#repeatedAt === restoredAt) return;
    const [markers] = await Promise.all([engine.erasures.withdrawals.cancelledCampaigns(), campaigns.refresh()]);
    for (const [id] of campaigns.all())
      await campaigns.change(id, (old) =>
        old && old.state !== "cancelled" && markers.has(markerOf(id, old)) ? { ...old, state: "cancelled" } : old,
      );
    this.#repeatedAt = restoredAt;
  }

  /** Pauses a campaign that `reviewHeld` has released before this waiting message was found. */
  async pauseForStranded({ campaign: name }: Message): Promise<void> {
    const { campaigns } = this.#context;
    if (name === undefined) return;
    const id = campaigns.idOf(name);
    const isReleased = (): boolean => campaigns.stateOf(id) === "active" && campaigns.resumedMsOf(id) === 0;
    if (!isReleased()) return;
    await campaigns.change(id, (old) => (old && isReleased() ? { ...old, state: "paused" } : old));
    this.#warnOfPauses(1);
  }

  #warnOfPauses(count: number): void {
    const message =
      'The restore has paused campaigns. Find them with "concord hub campaign list", and resume or cancel them';
    if (count > 0) this.#context.logger.warn(message, { event: "campaign.paused_by_restore", count });
  }

  /** Returns a page of the failed messages, in no particular order. */
  async failed(name: string, options: FailedOptions = {}): Promise<Page<Message>> {
    const context = this.#context;
    await this.#require(name);
    await this.#sync();
    return failedMessagesBelow(context, this.ledger.failedPrefix(context.campaigns.idOf(name)), options);
  }

  /** Queues failed messages again. It is safe to repeat, because it changes only messages that are still failed. */
  async retry(name: string, given: unknown = {}, isForResume = false): Promise<RetryReport> {
    const { campaigns, store, checkpointAll } = this.#context;
    const { reasons = RETRYABLE.filter((reason) => reason !== "opted_out") } = checked("request", CampaignRetry, given);
    checkNotCancelled(await this.#require(name));
    const unknown = reasons.findIndex((reason) => !RETRYABLE.includes(reason));
    if (unknown >= 0) throw invalidArgument(`request.reasons[${unknown}] must be one of ${RETRYABLE.join(", ")}`);
    // A replay of the earlier results would remove the records of the new attempts.
    await this.#sync().then(checkpointAll);
    const wanted = new Set<string>(reasons);
    const missing: MissingPerson[] = [];
    let retried = 0;
    let delayed = 0;
    const retryOne = async (failed: Failed): Promise<void> => {
      const allowedMs = failed.reason === "held_back" ? (await this.ledger.failedMsOf(failed)) + HELD_BACK_MS : 0;
      const notBeforeMs = allowedMs > Date.now() ? allowedMs : undefined;
      const done = this.#retry(failed.pseudonym, { ...failed, notBeforeMs, ...(isForResume && { isForResume }) });
      const result = await done.catch(leavingOut(this.#context, missing, failed.pseudonym));
      if (result) retried += 1;
      if (result === "delayed") delayed += 1;
    };
    for await (const rows of pagesBelow(store, this.ledger.failedPrefix(campaigns.idOf(name)), { limit: RETRIES })) {
      const due = rows.map((row) => row.json() as Failed).filter(({ reason }) => wanted.has(reason));
      for (const outcome of await Promise.allSettled(due.map(retryOne)))
        if (outcome.status === "rejected") throw outcome.reason;
    }
    return { retried, ...(delayed > 0 && { delayed }), ...missingField(missing) };
  }

  /** Removes old rows, and the campaigns that have been finished for `KEEP_MS`. One hub does this for all. */
  async prune(stopping: AbortSignal): Promise<void> {
    const { campaigns, engine } = this.#context;
    if (!engine.hubs.owns(engine.hubs.partitionOfName("campaigns"))) return;
    if (campaigns.all().every(([, { created }]) => Date.parse(created) > Date.now() - KEEP_SENT_MS)) return;
    await this.#sync();
    const isOld = (timeMs: number): boolean => timeMs < Date.now() - KEEP_MS;
    for (const [id] of campaigns.all().filter(([, { usedMs }]) => isOld(usedMs))) {
      const { counts, changedMs } = await this.ledger.total(id);
      if ((counts.accepted ?? 0) === 0 && isOld(changedMs))
        await campaigns.change(id, (old) => (old && isOld(old.usedMs) ? { ...old, isRemoved: true } : old));
    }
    await this.#removeMarked(stopping);
  }

  /** Removes the campaigns of a tenant that has no accounts and no people left. */
  async removeAll(tenant: string, stopping: AbortSignal): Promise<void> {
    const { campaigns } = this.#context;
    await campaigns.refresh();
    const own = campaigns.all().filter(([, { name }]) => name.startsWith(tenant));
    for (const [id] of own) await campaigns.change(id, (old) => old && { ...old, isRemoved: true });
    if (own.length > 0) await this.#removeMarked(stopping);
  }

  async #removeMarked(stopping: AbortSignal): Promise<void> {
    const { campaigns } = this.#context;
    const ids = campaigns.all().flatMap(([id, { isRemoved }]) => (isRemoved === true ? id : []));
    if (ids.length > 0) await this.#sync(ids[0]);
    await this.ledger.prune(stopping);
    for (const id of stopping.aborted ? [] : ids) {
      await this.ledger.remove(id);
      await campaigns.change(id, (old) => (old?.isRemoved === true ? undefined : old));
    }
  }

  /** Resolves when the saved counts reflect every acknowledged write. */
  #sync(changed?: string): Promise<void> {
    const { hubs } = this.#context.engine;
    return hubs.forEachPartition((partition) => this.#syncAtOwner(partition, { partition, changed }));
  }

  async #require(name: string): Promise<Campaign> {
    const { campaigns } = this.#context;
    await this.#repeatCancellations();
    await campaigns.refresh();
    const campaign = campaigns.find(campaigns.idOf(name));
    if (campaign !== undefined) return campaign;
    const message = `The campaign ${quoted(name)} does not exist. "concord hub campaign list" shows the names`;
    throw new ConcordError("CONCORD_NOT_FOUND", message);
  }

  async #infoOf({ name, created, accounts, pausedBecause }: Campaign): Promise<CampaignInfo> {
    const id = this.#context.campaigns.idOf(name);
    const state = this.#context.campaigns.stateOf(id);
    const { accepted = 0, sent = 0, ...failures } = (await this.ledger.total(id)).counts;
    const reasons = Object.entries(failures).filter(([, count]) => count > 0);
    const failed = reasons.reduce((sum, [, count]) => sum + count, 0);
    const counts = { accepted, sent, failed };
    const pause = state === "paused" && pausedBecause !== undefined && { pausedBecause };
    return { name, state, ...pause, created, accounts, counts, reasons: Object.fromEntries(reasons) };
  }
}

/** Names the marker of a cancellation. A later campaign can have the same name. */
const markerOf = (id: string, { created }: Campaign): string => `${id}-${Date.parse(created)}`;

/** Returns whether the message was queued again. */
async function retry(context: Context, person: Person, failed: Retried): Promise<boolean | "delayed"> {
  person.assertWriting();
  const row = await rowFor(person, failed);
  if (row?.status !== "failed") return false;
  const { error, channelId: _, sent: __, ...message } = messageOf(row);
  const { campaign = "", account = "", channelIds } = message;
  // A restore of the store can undo the cancellation of a campaign, but not that of its messages.
  if (isCancellation(error) || (failed.isForResume === true && error?.pausedCampaign !== true)) return false;
  // The person may have some parts of a split message already.
  if (error?.reason !== failed.reason || channelIds !== undefined || !context.accounts.find(account)) return false;
  // A caller who may not send has edited the message in the history.
  if (message.expires === undefined) return false;
  checkShelves(context, account, 0);
  await context.campaigns.admit(campaign, account);
  if (failed.notBeforeMs !== undefined) message.sendAt = isoTime(failed.notBeforeMs);
  const startMs = Math.max(Date.now(), Date.parse(message.sendAt ?? message.time));
  const expires = isoTime(startMs + 1000 * DELIVERY_LIMITS.ttlSeconds);
  commitStep(person, row, { type: "accepted", message: { ...message, status: "accepted", expires } });
  return failed.notBeforeMs === undefined || "delayed";
}
