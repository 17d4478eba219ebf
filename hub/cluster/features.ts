// The features that an older hub would misread. `Hubs.require` rejects one, and `Hubs.supports` reports it as missing,
// until every registered hub has it.

/** The level that the hubs of each release register. A release needs a new level only if it adds a feature. */
export const FEATURE_LEVELS = { "0.3.0": 1, "0.4.0": 2, "0.5.0": 3, "0.6.0": 4 } as const;
export type Release = keyof typeof FEATURE_LEVELS;

export const OWN_FEATURE_LEVEL = Math.max(...Object.values(FEATURE_LEVELS));

interface Gate {
  /** The first release that has the feature. */
  readonly since: Release;
  /** Names the feature in an error. The default is its key, which is then the name of a request's field. */
  readonly subject?: string;
}

const GATES = {
  // These are rejected during an upgrade.
  sendAt: { since: "0.3.0" },
  campaign: { since: "0.3.0" },
  status: { since: "0.3.0" },
  format: { since: "0.3.0" },
  split: { since: "0.3.0" },
  "choices[].url": { since: "0.3.0" },
  "template.header": { since: "0.3.0" },
  "template.buttons": { since: "0.3.0" },
  cancel: { since: "0.3.0" },
  onChannel: { since: "0.3.0" },
  optOutWords: { since: "0.3.0" },
  handledBy: { since: "0.3.0" },
  personPatches: { since: "0.3.0", subject: "Changing a person" },
  peopleSearch: { since: "0.3.0", subject: "Searching, filtering and sorting people" },
  links: { since: "0.3.0", subject: "A link" },
  linkedSql: { since: "0.3.0", subject: "SQL over linked histories" },
  sqlAcrossPeople: { since: "0.3.0", subject: "SQL across people" },
  exportOfAll: { since: "0.3.0", subject: "The export of all people" },
  reopening: { since: "0.3.0", subject: "Starting a message again" },
  narrowTokens: { since: "0.3.0", subject: "A token with post or conversations" },
  endpointOptions: { since: "0.3.0", subject: "An endpoint with pull, conversations or timeoutSeconds" },
  recipientName: { since: "0.4.0" },
  transactional: { since: "0.4.0" },
  "template.buttons[].placeholder": { since: "0.4.0" },
  choice: { since: "0.4.0" },
  heldBy: { since: "0.4.0" },
  done: { since: "0.4.0" },
  seen: { since: "0.4.0" },
  create: { since: "0.4.0" },
  groups: { since: "0.4.0" },
  silenceMs: { since: "0.4.0" },
  loopLimit: { since: "0.4.0" },
  outageMs: { since: "0.4.0" },
  fallbackText: { since: "0.4.0" },
  handOver: { since: "0.4.0" },
  dryRuns: { since: "0.4.0", subject: "A dry run" },
  handlingFilters: { since: "0.4.0", subject: "Listing people with handledBy or heldBy" },
  handoverEvents: { since: "0.4.0", subject: "An endpoint for handovers" },
  followedTypes: { since: "0.4.0", subject: "Following with types" },
  turnHandovers: { since: "0.5.0", subject: "A handover with only a lease" },
  notes: { since: "0.5.0", subject: "A note" },
  humanAgent: { since: "0.5.0" },
  messageSearch: { since: "0.5.0", subject: "Searching in messages" },
  details: { since: "0.6.0", subject: "The details of a conversation" },
  versions: { since: "0.6.0", subject: "A new version of a message" },
  stop: { since: "0.6.0", subject: "Stopping an answer" },
  historySearch: { since: "0.6.0", subject: "Searching in one history" },
  around: { since: "0.6.0" },
  parallel: { since: "0.6.0" },
  steps: { since: "0.6.0", subject: "A delta with content" },
  autoPause: { since: "0.6.0" },
  detectGreetings: { since: "0.6.0" },
  audience: { since: "0.6.0" },
  conversationWaits: { since: "0.6.0", subject: "Marking one conversation as done" },
  // The hub works without these during an upgrade.
  parkedMessages: { since: "0.3.0" },
  trackedAttempts: { since: "0.3.0" },
  listedAliases: { since: "0.3.0" },
  addressPeriods: { since: "0.4.0" },
  partRecords: { since: "0.4.0" },
  damageReports: { since: "0.4.0" },
  optOutErasure: { since: "0.4.0" },
  largeBacklogs: { since: "0.5.0" },
  copied: { since: "0.6.0" },
  leaseWaits: { since: "0.6.0" },
  standby: { since: "0.6.0" },
} as const satisfies Record<string, Gate>;

export type Feature = keyof typeof GATES;
export const FEATURES: Readonly<Record<Feature, Gate>> = GATES;

/** The fields of a request to send that an older hub would ignore. */
interface SendFields extends Partial<
  Record<
    "sendAt" | "campaign" | "status" | "format" | "split" | "recipientName" | "transactional" | "autoPause",
    unknown
  >
> {
  readonly choices?: readonly { readonly url?: string }[];
  readonly template?: { readonly header?: unknown; readonly buttons?: readonly { readonly placeholder?: unknown }[] };
}

/** Lists the features that a request to send uses. */
export function featuresOfSend(request: SendFields): Feature[] {
  const { choices, template } = request;
  const used: Feature[] = [];
  for (const field of ["sendAt", "campaign", "status", "format", "autoPause"] as const)
    if (request[field] !== undefined) used.push(field);
  if (request.split === true) used.push("split");
  if (choices?.some(({ url }) => url !== undefined) === true) used.push("choices[].url");
  if (template?.header !== undefined) used.push("template.header");
  if (template?.buttons !== undefined) used.push("template.buttons");
  if (request.recipientName !== undefined) used.push("recipientName");
  if (request.transactional !== undefined) used.push("transactional");
  if (template?.buttons?.some(({ placeholder }) => placeholder !== undefined) === true)
    used.push("template.buttons[].placeholder");
  return used;
}

/**
 * Lists the features that a patch of a person uses. An older owner also ignores `reason`, but a handover without it is
 * better than none.
 */
export const featuresOfPersonPatch = (patch: { readonly handledBy?: unknown }): Feature[] => [
  patch.handledBy === undefined ? "personPatches" : "handledBy",
  ...(["heldBy", "done", "seen", "create"] as const).filter((field) => field in patch),
  ...("conversation" in patch ? ["conversationWaits" as const] : []),
];
