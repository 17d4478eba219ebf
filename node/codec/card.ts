import type { MemberId } from "../raft/types.ts";
import { CodecError } from "./bytes.ts";

/** The most replicas in one cluster, which also bounds the URLs on a card. */
export const REPLICAS_MAX = 128;

export const INTENTS = ["staying", "draining", "closing", "leaving"] as const;

/**
 * A replica's plans. `draining` is about to close, and takes no vote. `closing` gives its vote to a spare if the cluster
 * has one. `leaving` wants to be removed in any case.
 */
export type Intent = (typeof INTENTS)[number];

/** Takes the place of a cluster's ID in `seen`, once a replica has seen two. Real IDs have 63 bits. */
export const SEVERAL_CLUSTERS = "ffffffffffffffff";

export const STAGES = ["loading", "resuming", "seeding"] as const;

/**
 * The startup stage of a replica that has data but does not serve yet. `loading`: it is reading its data directory.
 * `resuming`: it is a member, and is checking that no copy of it is running. `seeding`: it has a restored or standalone
 * directory, which would start a new cluster.
 */
export type Stage = (typeof STAGES)[number];

/** Where a replica runs. Replicas with the same host or zone are likely to fail together. */
export interface Placement {
  readonly host?: string;
  readonly zone?: string;
}

/** A replica's description of itself. Two replicas meet by exchanging their cards (adr/0058). */
export interface Card {
  readonly id: MemberId;
  readonly name: string;
  /** Empty until the replica has found its own address. */
  readonly urls: readonly string[];
  /** Identifies the process, and numbers its cards, so that a late card does not replace a newer one. */
  readonly run: string;
  readonly sequence: number;
  /** The number of voters that it is configured with, followed by the number that it is changing from, if any. */
  readonly sizes: readonly number[];
  /** The newest machine version that it supports. */
  readonly versionMax: number;
  /** Its cluster, or empty while it waits for one. */
  readonly clusterId: string;
  /** Whether its cluster has yet to reach its size for the first time, and so has no data. */
  readonly isFounding: boolean;
  /** A cluster that it has seen, or empty. */
  readonly seen: string;
  readonly mayFound: boolean;
  /** The replica that it has promised to found a cluster with, or empty. A proposer names itself. */
  readonly founder: MemberId;
  /** The ID of the cluster that it has promised to found, or that it asks to join, or empty. */
  readonly wants: string;
  readonly intent: Intent;
  /** The URLs of its leader. */
  readonly leaderUrls: readonly string[];
  /** The URLs of the other replicas that it is in contact with. */
  readonly others: readonly string[];
  /** In a member's response: the caller's relation to the cluster. */
  readonly standing?: Standing | undefined;
  /** In a leader's response: why the caller cannot be added. */
  readonly obstacle?: string | undefined;

  readonly placement?: Placement | undefined;
  readonly stage?: Stage | undefined;
  /** The revision of its data, and the last index that it knows to be committed. */
  readonly revision?: number | undefined;
  readonly index?: number | undefined;
  /** Whether its cluster began as one member, and is not known to have been founded empty. */
  readonly isSeeded?: boolean | undefined;
  /** At most this long ago, its cluster was founded empty. */
  readonly ageMs?: number | undefined;
  /** For at least this long, its cluster has served. */
  readonly servingMs?: number | undefined;
  /** A competing cluster. New replicas join neither until only one remains. */
  readonly rival?: string | undefined;
  /** The older cluster for which its own is stopping. */
  readonly supersededBy?: string | undefined;
  /** Whether it is not ready before it knows whether it will vote. The leader's response then has `isSpare`. */
  readonly isOpening?: boolean | undefined;
  readonly isSpare?: boolean | undefined;
  /** The voter whose vote this leader is about to take. That voter is `isQuiet` once it has no write in flight. */
  readonly relieves?: MemberId | undefined;
  readonly isQuiet?: boolean | undefined;
  /** Whether it is `leaving` only because it closes without a disk. */
  readonly isClosing?: boolean | undefined;
}

const STANDINGS = ["expelled", "released", "irreplaceable", "restored"] as const;

/**
 * - `expelled`: an administrator has removed the caller.
 * - `released`: the cluster itself has removed it, so it may join again under a new ID.
 * - `irreplaceable`: it is closing, and no spare can take its vote.
 * - `restored`: this cluster was restored from a backup of the one that the caller has seen.
 */
export type Standing = (typeof STANDINGS)[number];

const isText = (value: unknown): boolean => typeof value === "string";
const isId = (value: unknown): boolean => typeof value === "string" && /^[0-9a-f]{16}$/.test(value);
const isIdOrEmpty = (value: unknown): boolean => value === "" || isId(value);
const isFlag = (value: unknown): boolean => typeof value === "boolean";
const isUrls = (value: unknown): boolean => Array.isArray(value) && value.length <= REPLICAS_MAX && value.every(isText);
const optional =
  (isValid: (value: unknown) => boolean) =>
  (value: unknown): boolean =>
    value === undefined || isValid(value);
const isPlacement = (value: unknown): boolean =>
  typeof value === "object" &&
  value !== null &&
  [(value as Placement).host, (value as Placement).zone].every(optional(isText));

const CHECKS: Readonly<Record<keyof Card, (value: unknown) => boolean>> = {
  id: isId,
  name: isText,
  urls: isUrls,
  run: isText,
  sequence: Number.isSafeInteger,
  sizes: (value) => Array.isArray(value) && value.length > 0 && value.every(Number.isSafeInteger),
  versionMax: Number.isSafeInteger,
  clusterId: isIdOrEmpty,
  isFounding: isFlag,
  seen: isIdOrEmpty,
  mayFound: isFlag,
  founder: isIdOrEmpty,
  wants: isIdOrEmpty,
  intent: (value) => INTENTS.includes(value as Intent),
  leaderUrls: isUrls,
  others: isUrls,
  standing: optional((value) => STANDINGS.includes(value as Standing)),
  obstacle: optional(isText),
  placement: optional(isPlacement),
  stage: optional((value) => STAGES.includes(value as Stage)),
  revision: optional(Number.isSafeInteger),
  index: optional(Number.isSafeInteger),
  isSeeded: optional(isFlag),
  ageMs: optional(Number.isSafeInteger),
  servingMs: optional(Number.isSafeInteger),
  rival: optional(isId),
  supersededBy: optional(isId),
  isOpening: optional(isFlag),
  isSpare: optional(isFlag),
  relieves: optional(isId),
  isQuiet: optional(isFlag),
  isClosing: optional(isFlag),
};

/** Cards are JSON, so that a later release can add fields. */
export function encodeCard(card: Card): string {
  return JSON.stringify(card);
}

/** @throws CodecError */
export function decodeCard(text: string): Card {
  let card: Record<string, unknown> | null;
  try {
    card = JSON.parse(text) as Record<string, unknown> | null;
  } catch {
    throw new CodecError("Card is not JSON");
  }
  for (const [field, isValid] of Object.entries(CHECKS))
    if (!isValid(card?.[field])) throw new CodecError(`Card has no valid field "${field}"`);
  return card as unknown as Card;
}
