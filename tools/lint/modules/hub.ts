import { ANY, type Module } from "./module.ts";

/** The store's library and client, and the log. Any other file of the store must be listed by name where it is used. */
const HUB_BASE = ["node/index.ts", "node/client/", "node/contract/", "common/observability/"];

const history = (...paths: string[]): string[] => paths.map((path) => `hub/history/${path}`);
const delivery = (...paths: string[]): string[] => paths.map((path) => `hub/delivery/${path}`);

const HISTORY_BASE = [...HUB_BASE, "hub/load/", "common/objects/"];
const HISTORY: readonly Module[] = [
  {
    folder: "hub/history/model/",
    purpose: "Schemas, limits, options, and the rules for messages as pure functions.",
    imports: HISTORY_BASE,
    types: ["hub/journal/"],
    packages: [ANY],
  },
  {
    folder: "hub/history/client/",
    purpose: "The client of a hub, and the streaming and sessions that work on any `Backend`.",
    imports: [...HUB_BASE, ...history("model/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/keys/",
    purpose:
      "People's keys and pseudonyms, tenants, encrypted tables, the check that a store, folder and key file match, and restore detection.",
    imports: [...HISTORY_BASE, "hub/cluster/", ...history("model/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/parquet/",
    purpose: "The format and the names of files, and the worker that encodes them.",
    imports: [...HISTORY_BASE, ...history("model/", "keys/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/storage/",
    purpose: "Encrypted attachments, and the removal of files that must not outlive a crash.",
    imports: [...HISTORY_BASE, "hub/cluster/", ...history("model/", "keys/", "parquet/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/partition/",
    purpose: "The people of a partition in memory, with their reads and writes.",
    imports: [...HISTORY_BASE, "hub/cluster/", "hub/journal/", ...history("model/", "keys/", "parquet/", "storage/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/follow/",
    purpose: "Live followers, and the feed of durable changes.",
    imports: [...HISTORY_BASE, "hub/cluster/", "hub/journal/", ...history("model/", "keys/", "parquet/", "partition/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/files/",
    purpose: "Flushes, merges, retention, and the transfer of attachments.",
    imports: [...HISTORY_BASE, "hub/cluster/", ...history("model/", "keys/", "parquet/", "storage/", "partition/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/people/",
    purpose: "The directory of people with its search, and the links between histories.",
    imports: [...HISTORY_BASE, "hub/cluster/", ...history("model/", "keys/", "parquet/", "partition/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/conversations/",
    purpose: "The details of conversations, the posts of a group's members, and the search in one history.",
    imports: [...HISTORY_BASE, "hub/cluster/", ...history("model/", "parquet/", "partition/", "files/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/erasure/",
    purpose: "Erases people: their keys, files, links and tokens, and their names in the histories of groups.",
    imports: [
      ...HISTORY_BASE,
      "hub/cluster/",
      ...history("model/", "keys/", "parquet/", "storage/", "partition/", "files/", "people/"),
    ],
    packages: [ANY],
  },
  {
    folder: "hub/history/sql/",
    purpose: "Queries, which DuckDB runs in confined processes.",
    imports: [...HISTORY_BASE, ...history("model/", "parquet/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/across/",
    purpose: "Reads the messages of all people, for SQL, searches and the export of everything.",
    imports: [
      ...HISTORY_BASE,
      "hub/cluster/",
      ...history("model/", "keys/", "parquet/", "partition/", "people/", "sql/"),
    ],
    packages: [ANY],
  },
  {
    folder: "hub/history/transfer/",
    purpose: "Export and import. `formats/` has a reader for each kind of chat export.",
    imports: [...HISTORY_BASE, ...history("model/", "parquet/")],
    packages: [ANY],
  },
  {
    folder: "hub/history/",
    purpose:
      "`index.ts` is the library `concord-kv/history`, and `internal.ts` the delivery's only import. `engine.ts` " +
      "assembles the folders above, `backup/` saves and verifies backups, `restore-backup.ts` restores them, and `moving/` moves a history " +
      "to another store or journal.",
    imports: [
      ...HISTORY_BASE,
      "hub/cluster/",
      "hub/journal/",
      ...["archive", "file-names", "point-in-time", "restore", "shipper", "shipper-options", "snapshot-file"].map(
        (name) => `node/backup/${name}.ts`,
      ),
      "node/backup/ancestry.ts",
      "node/storage/data-directory.ts",
    ],
    packages: [ANY],
  },
];

const DELIVERY_BASE = [...HUB_BASE, "hub/load/", "hub/cluster/", "hub/connectors/", "hub/history/internal.ts"];
const DELIVERY: readonly Module[] = [
  {
    folder: "hub/delivery/schema.ts",
    purpose: "The JSON of sending, accounts and endpoints. Clients use it too, so it must not load the engine.",
    imports: history("model/schema.ts"),
    packages: ["typebox"],
  },
  {
    folder: "hub/delivery/turn-schema.ts",
    purpose: "The JSON of pulled endpoints.",
    imports: [...history("model/schema.ts", "model/usage.ts"), ...delivery("schema.ts", "turn-limits.ts")],
    packages: ["typebox"],
  },
  {
    folder: "hub/delivery/campaign-schema.ts",
    purpose: "The JSON of campaigns.",
    imports: history("model/schema.ts"),
    packages: ["typebox"],
  },
  {
    folder: "hub/delivery/status-schema.ts",
    purpose: "The JSON of the hub's status.",
    imports: history("model/schema.ts"),
    packages: ["typebox"],
  },
  {
    folder: "hub/delivery/http/",
    purpose: "The HTTP client for channels and endpoints, and the check of their addresses.",
    imports: DELIVERY_BASE,
    packages: [ANY],
  },
  {
    folder: "hub/delivery/registry/",
    purpose: "The settings of accounts and endpoints, and the states of campaigns.",
    imports: [...DELIVERY_BASE, ...delivery("campaign-schema.ts")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/queue/",
    purpose: "Durable tasks, their order, retries and send rates.",
    imports: [...DELIVERY_BASE, ...delivery("turn-limits.ts")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/accounts/",
    purpose: "Accounts, their periodic checks, and the person of each address.",
    imports: [...DELIVERY_BASE, ...delivery("*", "http/", "registry/")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/send/",
    purpose: "Accepts outgoing messages, and sends them to their channels.",
    imports: [...DELIVERY_BASE, ...delivery("*", "http/retry-after.ts", "queue/", "accounts/")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/campaigns/",
    purpose: "Pauses, cancels, retries and counts campaigns.",
    imports: [...DELIVERY_BASE, ...delivery("*", "registry/", "queue/", "accounts/", "send/")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/receive/",
    purpose: "Applies the events of channels to conversations, and downloads their files.",
    imports: [...DELIVERY_BASE, ...delivery("*", "http/", "queue/", "accounts/", "send/")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/webhooks/",
    purpose: "The endpoints of applications, and the delivery of events to them.",
    imports: [...DELIVERY_BASE, ...delivery("*", "http/", "registry/", "queue/", "send/failed-messages.ts")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/turns/",
    purpose: "Groups messages into turns, leases them to the workers of pulled endpoints, and stores their replies.",
    imports: [...DELIVERY_BASE, ...delivery("*", "queue/", "send/submission.ts", "receive/linked-pictures.ts")],
    types: delivery("webhooks/"),
    packages: [ANY],
  },
  {
    folder: "hub/delivery/restore/",
    purpose: "Searches histories for work that a restore has stranded.",
    imports: [...DELIVERY_BASE, ...delivery("*", "queue/", "accounts/")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/erasure/",
    purpose: "Removes an erased person from queues, waiting events, aliases and the histories of group chats.",
    imports: [...DELIVERY_BASE, ...delivery("*", "queue/", "accounts/", "restore/", "receive/repeats.ts")],
    packages: [ANY],
  },
  {
    folder: "hub/delivery/",
    purpose: "`delivery.ts` assembles the folders above. The other files are the types and rules that they share.",
    imports: DELIVERY_BASE,
    packages: [ANY],
  },
];

export const HUB: readonly Module[] = [
  {
    folder: "hub/setting-files.ts",
    purpose: "Reads the files that settings name, such as passwords and certificates.",
    imports: [],
    packages: ["node:fs"],
  },
  {
    folder: "hub/load/",
    purpose: "Divides processor time, memory, connections and disk space among callers, and detects overload.",
    imports: HUB_BASE,
    packages: ["node:"],
  },
  {
    folder: "hub/cluster/",
    purpose: "Which hub owns each partition, and the connections over which hubs pass work to the owner.",
    imports: HUB_BASE,
    packages: ["node:"],
  },
  {
    folder: "hub/journal/",
    purpose: "`Journal`: numbered entries in partitions, which hold every change until it is in a file.",
    imports: [...HUB_BASE, "hub/setting-files.ts"],
    packages: ["node:", "@platformatic/kafka"],
  },
  ...HISTORY,
  {
    folder: "hub/connectors/",
    purpose: "One connector for each channel. A connector translates messages, and does no I/O.",
    imports: history("model/schema.ts"),
    packages: ["node:crypto", "node:fs", "node:url", "typebox", "mime", "standardwebhooks", "markdown-it"],
  },
  ...DELIVERY,
  {
    folder: "hub/client/",
    purpose: "`concord-kv/hub`: the typed client, `receive` for bots, and `chat` for browsers.",
    imports: [...HUB_BASE, ...history("client/", "model/"), ...delivery("turn-limits.ts")],
    types: [...delivery("schema.ts", "turn-schema.ts", "campaign-schema.ts", "status-schema.ts")],
    packages: [ANY],
  },
  {
    folder: "hub/chat/",
    purpose: "`concord-kv/chat`: the transport for `useChat`, live lists, and the session and outbox of a page.",
    imports: history("model/author.ts", "model/parts/chunks.ts", "model/parts/decisions.ts"),
    types: ["hub/client/", ...history("model/schema.ts")],
    packages: [],
  },
  {
    folder: "hub/api/",
    purpose:
      "REST, Server-Sent Events, WebSocket and gRPC. `access/` has tokens, permissions, rate limits and the audit log, and " +
      "`observability/` the request log, metrics and traces.",
    imports: [
      ...HUB_BASE,
      "hub/load/",
      "hub/cluster/",
      ...history("model/"),
      ...delivery("*"),
      "hub/connectors/index.ts",
      "node/api/gateway/json.ts",
      ...["cors", "exchange", "own-page", "problem"].map((name) => `node/api/http/${name}.ts`),
      ...["file-sink", "line", "log", "stdout-sink"].map((name) => `node/audit/${name}.ts`),
      "node/config/load.ts",
      "node/config/values.ts",
      "node/machine/access/permissions.ts",
      "node/machine/key-range.ts",
      "node/observability/audit-metrics.ts",
      ...["api-token", "jwks-download", "tls"].map((name) => `node/security/${name}.ts`),
      "node/service/access/denials.ts",
    ],
    types: ["hub/history/engine.ts", "hub/delivery/registry/"],
    packages: [ANY],
  },
  {
    folder: "hub/message-text/",
    purpose: "Renders a message's text, plain or Markdown, for the console and the widget.",
    imports: ["hub/connectors/text/bare-links.ts", "hub/connectors/text/inline-rules.ts"],
    packages: ["preact", "markdown-it"],
  },
  {
    folder: "hub/console/",
    purpose: "The web console, which runs in browsers and uses only the public API.",
    imports: [
      "common/console/",
      "hub/api/about.ts",
      "hub/chat/unsent-store.ts",
      "hub/client/chat-messages.ts",
      "hub/connectors/file-rules.ts",
      "hub/message-text/",
      ...history("client/describe.ts", "model/author.ts", "model/conversation/audience.ts"),
    ],
    types: [...history("model/schema.ts", "model/access-schema.ts"), ...delivery("schema.ts", "campaign-schema.ts")],
    packages: ["preact", "@preact/signals", "eventsource-parser"],
  },
  {
    folder: "hub/widget/",
    purpose: "The chat widget, which a shop's page loads with one script tag. It uses the client's `hub.chat`.",
    imports: ["hub/chat/", "hub/client/", "hub/message-text/", ...history("client/remote.ts", "client/methods.ts")],
    packages: ["preact", "@preact/signals"],
  },
  {
    folder: "hub/store.ts",
    purpose: "Opens the hub's embedded store, or connects to a cluster.",
    imports: [
      ...HUB_BASE,
      ...history("model/options.ts"),
      "hub/api/access/",
      "node/config/values.ts",
      "node/storage/data-directory.ts",
      "node/storage/root-token-file.ts",
    ],
    packages: ["node:"],
  },
  {
    folder: "hub/server.ts",
    purpose: "Assembles a hub from its settings.",
    imports: [
      ...HUB_BASE,
      "hub/cluster/older-hubs.ts",
      "hub/load/",
      "hub/journal/",
      ...history("open.ts", "backup/continuous.ts", "backup/existing.ts", "keys/identity.ts"),
      "hub/connectors/",
      ...delivery("delivery.ts", "http/addresses.ts"),
      "hub/api/",
      "hub/store.ts",
      "node/config/values.ts",
      "node/security/tls.ts",
      "node/storage/data-directory.ts",
    ],
    packages: ["node:"],
  },
  {
    folder: "hub/cli/",
    purpose: "`concord hub` and its commands.",
    imports: [
      "hub/",
      ...HUB_BASE,
      "common/objects/",
      ...["access", "confirm", "context", "output", "password-input", "program"].map((name) => `node/cli/${name}.ts`),
      "node/config/quoted-variable.ts",
      "node/config/service-variables.ts",
      "node/config/values.ts",
      "node/main.ts",
      "node/storage/data-directory.ts",
      "node/storage/root-token-file.ts",
    ],
    packages: [
      "node:",
      "commander",
      "hyparquet",
      "hyparquet-writer",
      "js-yaml",
      "mime",
      "csv-parse",
      "libphonenumber-js",
    ],
  },
  {
    folder: "hub/",
    purpose: "`main.ts` is the executable.",
    imports: ["node/main.ts", "node/cli/program.ts", "common/observability/"],
    packages: [],
  },
];
