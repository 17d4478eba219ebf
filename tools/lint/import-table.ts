import { posix } from "node:path";
import { fileURLToPath } from "node:url";
import type { Rule } from "eslint";

/** A folder of sources: what it is for, and where its imports may lead. Its own files are always among them. */
export interface Module {
  readonly folder: string;
  /** One sentence for the map in ARCHITECTURE.md. */
  readonly what: string;
  /** Decisions only: no clock, randomness, environment, I/O or async. */
  readonly pure?: true;
  /** Folders, with a slash at the end, and files. `node/storage/*` is what lies in that folder itself. */
  readonly imports: readonly string[];
  /** Names of packages, or how they begin. `node:` is all of Node.js. */
  readonly packages: readonly string[];
}

const ANY = "";

/** The modules of the store that every layer of the hub may use. Each layer lists what it needs beyond these. */
const HUB_BASE = [
  "node/index.ts",
  "node/client/",
  "node/contract/",
  "node/text/",
  "node/observability/",
  "node/machine/assert.ts",
];

/** The only import table: ESLint and `tidy.test.ts` check it, and the map in each ARCHITECTURE.md is made from it. */
export const MODULES: readonly Module[] = [
  {
    folder: "node/raft/",
    what: "The consensus core: `RaftCore.step(input)` and `RaftCore.ready()`, one file for each role.",
    pure: true,
    imports: [],
    packages: [],
  },
  {
    folder: "node/machine/",
    what:
      "The replicated state machine, etcd's MVCC model in memory: `Machine.start` and `Machine.advance`. " +
      "`tables/` holds the data, `pages/` turns it into what a checkpoint stores.",
    pure: true,
    imports: ["node/contract/operations.ts"],
    packages: [],
  },
  {
    folder: "node/codec/",
    what: "Bytes and values: log entries, commands, messages, handshakes, snapshots, checksums.",
    pure: true,
    imports: ["node/raft/", "node/machine/", "node/contract/operations.ts"],
    packages: ["node:zlib"],
  },
  {
    folder: "node/contract/wire/",
    what: "The binary format of sessions.",
    pure: true,
    imports: ["node/contract/errors.ts", "node/contract/operations.ts"],
    packages: [],
  },
  {
    folder: "node/contract/",
    what: "What both sides of a connection agree on: the error table, REST and admin types, health, the session format.",
    imports: [],
    packages: ["node:buffer", "typebox"],
  },
  {
    folder: "node/text/",
    what: "Texts that people, editors and scripts wrote: encodings, JSON with the place of an error, cutting to length.",
    imports: ["node/contract/"],
    packages: ["node:"],
  },
  {
    folder: "node/query/",
    what: "What is asked of a value: `where`, JSON paths, the order of scalars, merge patches.",
    pure: true,
    imports: [
      "node/contract/operations.ts",
      "node/contract/errors.ts",
      "node/contract/json-patch.ts",
      "node/text/json-text.ts",
    ],
    packages: ["node:buffer", "node:module", "re2js"],
  },
  {
    folder: "node/certificates/",
    what: "Certificates and keys: read, made, revoked, and what a failed TLS handshake means.",
    imports: ["node/contract/", "node/text/"],
    packages: ["node:", "@peculiar/x509"],
  },
  {
    folder: "node/client/",
    what: "The client: `connect`, its store, sessions and REST connections, and `AdminClient`.",
    imports: ["node/contract/", "node/certificates/", "node/text/"],
    packages: ["node:", "ws", "typebox"],
  },
  {
    folder: "node/transfer/",
    what: "Import and export: the file formats, the checks of an input, and the batches that write it.",
    imports: ["node/client/store/", "node/contract/", "node/text/"],
    packages: ["node:", "js-yaml"],
  },
  {
    folder: "node/observability/",
    what: "Diagnostics channels, metrics, logs and traces.",
    imports: [],
    packages: ["node:", "@opentelemetry/", "pino", "prom-client"],
  },
  {
    folder: "node/config/",
    what: "One schema: flags, `CONCORD_*` variables and files become a `Configuration`.",
    imports: ["node/contract/", "node/text/", "node/observability/"],
    packages: ["node:", "commander", "js-yaml", "typebox"],
  },
  {
    folder: "node/storage/",
    what: "The data directory: `LogStore` (in `wal/` and `memory/`), `CheckpointStore` (in `level/` and `memory/`), `Disk`.",
    imports: ["node/raft/", "node/codec/", "node/contract/"],
    packages: ["node:", "classic-level"],
  },
  {
    folder: "node/transport/",
    what: "`Transport`: frames and handshakes between members, over TCP.",
    imports: ["node/raft/", "node/codec/", "node/contract/", "node/certificates/"],
    packages: ["node:"],
  },
  {
    folder: "node/runtime/watches/",
    what: "Which watches a change concerns, and how far each of them is.",
    imports: ["node/machine/", "node/query/", "node/contract/", "node/runtime/*"],
    packages: [],
  },
  {
    folder: "node/runtime/replica/",
    what: "`Replica`, the loop that owns the Raft core, the machine, the log and the checkpoint, and its parts.",
    imports: [
      "node/raft/",
      "node/machine/",
      "node/codec/",
      "node/contract/",
      "node/observability/channels.ts",
      "node/observability/events.ts",
      "node/storage/*",
      "node/transport/*",
      "node/runtime/watches/",
      "node/runtime/queries/",
      "node/runtime/inspection/",
      "node/runtime/*",
    ],
    packages: [],
  },
  {
    folder: "node/runtime/",
    what: "`ConcordNode`, what services see of a running member; `member/`: its life, from founding to repair.",
    imports: [
      "node/query/",
      "node/raft/",
      "node/machine/",
      "node/codec/",
      "node/contract/",
      "node/observability/channels.ts",
      "node/observability/events.ts",
      "node/storage/*",
      "node/transport/*",
    ],
    packages: ["node:"],
  },
  {
    folder: "node/security/",
    what: "TLS of a running member, and credentials: client certificates, passwords, tokens, JWTs and their keys.",
    imports: ["node/certificates/", "node/contract/", "node/text/", "node/transport/*", "node/config/watched-files.ts"],
    packages: ["node:"],
  },
  {
    folder: "node/audit/",
    what: "The audit log: its lines and their chain, the queue and the sinks, and how a copy is verified.",
    imports: ["node/contract/", "node/text/", "node/observability/log.ts", "node/security/api-token.ts"],
    packages: ["node:"],
  },
  {
    folder: "node/service/",
    what: "Use cases: authorise, validate, then propose or read. Every door goes through them.",
    imports: [
      "node/runtime/",
      "node/machine/",
      "node/codec/",
      "node/contract/",
      "node/query/",
      "node/client/store/",
      "node/client/stall-tolerant-timeout.ts",
      "node/security/",
      "node/config/",
      "node/audit/",
      "node/observability/channels.ts",
      "node/observability/log.ts",
    ],
    packages: ["node:"],
  },
  {
    folder: "node/api/",
    what:
      "Doors: `etcd/` (on `grpc/` and `http2/`, as JSON in `gateway/`), `http/` (REST and admin), `ws/` (sessions), " +
      "`embed/` (in process). `port.ts` tells them apart.",
    imports: ["node/"],
    packages: [ANY],
  },
  {
    folder: "node/backup/",
    what: "Backups: saved, shipped, read, verified, thinned out, and made into data directories.",
    imports: ["node/"],
    packages: [ANY],
  },
  {
    folder: "node/migration/",
    what: "A running etcd made into a backup, and compared with it.",
    imports: ["node/"],
    packages: [ANY],
  },
  {
    folder: "node/console/text/",
    what: "Bytes, numbers, times, addresses and failures as the console shows them.",
    imports: ["node/client/", "node/contract/", "node/text/utf8.ts"],
    packages: [],
  },
  {
    folder: "node/console/parts/",
    what: "Tables, dialogs, fields and the like. They know nothing about clusters.",
    imports: ["node/console/text/"],
    packages: ["preact", "@preact/signals"],
  },
  {
    folder: "node/console/cluster/",
    what: "The session of a tab, loading, watching, saving and `may`. It draws nothing.",
    imports: ["node/client/", "node/contract/", "node/console/text/", "node/console/*", "node/text/shell.ts"],
    packages: ["preact/hooks", "@preact/signals"],
  },
  {
    folder: "node/console/",
    what:
      "The web console, which runs in browsers: `frame/` is around every page, `pages/` has a folder for each, and " +
      "`shared/` the parts that know the cluster.",
    imports: [
      "node/client/",
      "node/contract/",
      "node/text/json-text.ts",
      "node/text/json-fields.ts",
      "node/text/file-text.ts",
      "node/text/shell.ts",
      "node/transfer/",
    ],
    packages: ["preact", "@preact/signals"],
  },
  { folder: "node/cli/", what: "The executable `concord` and its commands.", imports: ["node/"], packages: [ANY] },
  {
    folder: "node/",
    what: "`index.ts` is the library, `main.ts` the executable, `assembly.ts` and `server.ts` put a member together.",
    imports: [],
    packages: [ANY],
  },
  {
    folder: "operator/api/",
    what: "The custom resources: schemas, types, defaults, condition types, and the CRDs made from them.",
    pure: true,
    imports: [],
    packages: ["typebox"],
  },
  {
    folder: "operator/resources/",
    what: "One builder for each kind of object; names, labels, hashes.",
    pure: true,
    imports: ["operator/api/"],
    packages: [],
  },
  {
    folder: "operator/plan/",
    what:
      "One file decides for each kind of object: `plan.ts` for clusters, `operation.ts`, `user.ts`, `tenant.ts`, " +
      "`backup.ts` and `backup-schedule.ts`. `invariants.ts` has the limits, and four folders the parts.",
    pure: true,
    imports: ["operator/api/", "operator/resources/", "node/contract/saved-backup.ts", "node/text/truncate.ts"],
    packages: [],
  },
  ...[
    ["observe", "Puts the caches and the answers of the admin API into one `Observed`."],
    ["execute", "One file for each action; checks again what the decision rested on."],
    ["tls", "Makes keys and certificates."],
    ["runtime", "REST client, reflector, caches, work queue, leader election, expectations, Events, traces."],
    ["report", "`concord report`: what a person may read of a cluster, without credentials, in one archive."],
    ["console", "`concord console <cluster>`: the ways to the members through port-forwards, and their certificate."],
    ["", "`operator.ts` puts it together; the reconcilers run one pass for one object."],
  ].map(([name = "", what = ""]) => ({
    folder: name === "" ? "operator/" : `operator/${name}/`,
    what,
    imports: [
      "operator/",
      "node/client/",
      "node/contract/",
      "node/certificates/",
      "node/text/",
      "node/package.ts",
      "node/security/jwt-keys.ts",
      "node/security/proxy-agent.ts",
      "node/cli/signals.ts",
      "node/observability/otlp-endpoint.ts",
      "node/observability/span-sender.ts",
      ...(name === "console" ? ["node/cli/"] : []),
    ],
    packages: [ANY],
  })),
  {
    folder: "hub/cluster/",
    what: "Which hub owns each partition, and the connections over which hubs pass work to the owner.",
    imports: [...HUB_BASE, "node/package.ts"],
    packages: ["node:"],
  },
  {
    folder: "hub/journal/",
    what: "`Journal`: numbered entries in partitions, which hold every change until it is in a file.",
    imports: HUB_BASE,
    packages: ["node:", "@platformatic/kafka"],
  },
  {
    folder: "hub/history/",
    what:
      "The export `concord-kv/history`: people, keys, following and attachments. `parquet/` has the files, `sql/` the " +
      "queries, and `transfer/` export and import.",
    imports: ["hub/cluster/", "hub/journal/", ...HUB_BASE, "node/backup/", "node/api/http/schema-check.ts"],
    packages: [ANY],
  },
  {
    folder: "hub/connectors/",
    what: "One connector for each channel. A connector translates messages, and does no I/O.",
    imports: ["hub/history/schema.ts", "node/contract/", "node/text/", "node/api/http/schema-check.ts"],
    packages: ["node:crypto", "node:fs", "node:url", "typebox", "mime", "standardwebhooks"],
  },
  {
    folder: "hub/delivery/",
    what: "Accounts, endpoints and their queues: sending, receiving, webhooks and the HTTP client.",
    imports: [
      "hub/cluster/",
      "hub/connectors/",
      "hub/history/",
      ...HUB_BASE,
      "node/api/http/schema-check.ts",
      "node/package.ts",
    ],
    packages: [ANY],
  },
  {
    folder: "hub/api/",
    what:
      "REST, Server-Sent Events, WebSocket and gRPC. `access/` has tokens, permissions, rate limits and the audit log, and " +
      "`observability/` the request log, metrics and traces.",
    imports: [
      "hub/cluster/",
      "hub/console/about.ts",
      "hub/delivery/",
      "hub/history/",
      ...HUB_BASE,
      "node/api/http/",
      "node/api/gateway/json.ts",
      "node/audit/",
      "node/security/",
      "node/config/",
      "node/machine/access/permissions.ts",
      "node/service/access/denials.ts",
      "node/package.ts",
    ],
    packages: [ANY],
  },
  {
    folder: "hub/console/",
    what: "The web console, which runs in browsers and uses only the public API.",
    imports: [
      "hub/history/schema.ts",
      "hub/delivery/schema.ts",
      "node/console/",
      "node/client/",
      "node/contract/",
      "node/text/shell.ts",
    ],
    packages: ["preact", "@preact/signals", "eventsource-parser"],
  },
  {
    folder: "hub/cli/",
    what: "`concord hub` and its commands.",
    imports: [
      "hub/",
      ...HUB_BASE,
      "node/cli/",
      "node/config/",
      "node/main.ts",
      "node/backup/file-location.ts",
      "node/storage/root-token-file.ts",
    ],
    packages: ["node:", "commander", "js-yaml", "mime"],
  },
  {
    folder: "hub/",
    what: "`main.ts` is the executable, `server.ts` assembles a hub, and `store.ts` opens its store.",
    imports: [
      ...HUB_BASE,
      "node/main.ts",
      "node/package.ts",
      "node/cli/",
      "node/config/values.ts",
      "node/security/tls.ts",
      "node/storage/data-directory.ts",
      "node/storage/root-token-file.ts",
    ],
    packages: ["node:"],
  },
];

/** The room of a source file: the innermost one that it lies in. */
export const moduleOf = (path: string): Module | undefined =>
  MODULES.filter(({ folder }) => path.startsWith(folder)).sort((a, b) => b.folder.length - a.folder.length)[0];

/** @param to - a path from the top of the repository, or the name of a package */
export function mayImport(from: string, to: string): boolean {
  const module = moduleOf(from);
  if (module === undefined) return true;
  if (!/^(node|operator|hub|test|tools)\//.test(to)) return module.packages.some((name) => to.startsWith(name));
  return [module.folder, ...module.imports].some((place) =>
    place.endsWith("/*") ? `${posix.dirname(to)}/*` === place : to.startsWith(place),
  );
}

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/** An import as a path from the top of the repository; a package keeps its name. */
export const importedPath = (from: string, source: string): string =>
  source.startsWith(".") ? posix.join(posix.dirname(from), source) : source;

/** The import table as a rule of ESLint: an editor shows a wrong import while it is written. */
export const importTable: Rule.RuleModule = {
  meta: { type: "problem", schema: [], messages: { wrong: "{{room}} does not import {{to}}: see ARCHITECTURE.md" } },
  create(context) {
    const from = context.filename.replace(ROOT, "");
    const check = (node: Rule.Node & { readonly source?: unknown }): void => {
      const source = (node.source as { readonly value?: unknown } | null | undefined)?.value;
      if (typeof source !== "string") return;
      const to = importedPath(from, source);
      if (!mayImport(from, to))
        context.report({ node, messageId: "wrong", data: { room: moduleOf(from)?.folder ?? "", to } });
    };
    return {
      ImportDeclaration: check,
      ExportNamedDeclaration: check,
      ExportAllDeclaration: check,
      ImportExpression: check,
    };
  },
};

/** The map of a top-level folder in its ARCHITECTURE.md. */
export function mapOf(top: "node" | "operator" | "hub"): string {
  const name = (place: string): string => `\`${place.replace(`${top}/`, "").replace(/\/$/, "")}\``;
  return MODULES.filter(({ folder }) => folder.startsWith(`${top}/`))
    .map(({ folder, what, pure, imports, packages }) => {
      const title = folder === `${top}/` ? "the files on top" : name(folder);
      const all = imports.includes(`${top}/`) || folder === `${top}/`;
      const from = [...imports.filter((place) => place !== `${top}/`), ...packages.filter((each) => each !== ANY)];
      const reach = all ? [] : [from.length === 0 ? "Imports nothing else." : `Imports ${from.map(name).join(", ")}.`];
      return wrapped([`- **${title}**${pure ? " (pure)" : ""}: ${what}`, ...reach].join(" "));
    })
    .join("\n")
    .concat("\n");
}

/** An item of a list in lines of at most 120 characters. */
const wrapped = (item: string): string => item.replace(/(?=.{119})(.{1,118}) /g, "$1\n  ");
