/** An attack, or a kind of bad input. A test covers it by naming its number in its title: see CASES.md. */
export interface Case {
  readonly what: string;
  /** Why it does not apply, and so has no test. */
  readonly reason?: string;
  /** Where Concord deliberately does not do what one might expect. */
  readonly differs?: string;
  /** What the attack still achieves. */
  readonly weakness?: string;
  /** The part that its tests leave out. */
  readonly untested?: string;
}

/** By heading and number. */
export type Catalogue = Readonly<Record<string, Readonly<Record<number, Case>>>>;

export const CASES: Catalogue = {
  Credentials: {
    1: { what: "No token" },
    2: { what: "An empty token" },
    3: { what: "A token under the scheme Basic" },
    4: { what: "The scheme in upper or lower case" },
    5: { what: "Two Authorization headers", differs: "They are not refused: the first one counts." },
    6: {
      what: "A token in the address",
      differs: "It never counts, but REST answers 400 for the unknown parameter, not 401.",
    },
    7: { what: "A huge token" },
    8: { what: "Control characters or other than ASCII in a token" },
    9: {
      what: "A wrong token of the right shape",
      differs: "Hashes are compared, and not in constant time: a part of a hash tells nothing about the secret.",
      untested: "The time of the answer.",
    },
    10: {
      what: "A revoked token, at every member",
      differs: "A member that lags or is cut off allows `eventual` reads by the rights that it knows.",
    },
    11: {
      what: "An expired token, also where the clock is wrong",
      differs: "Each member goes by its own clock: one that is an hour late accepts a token an hour longer.",
    },
    12: { what: "A token of another cluster" },
    13: { what: "The id of a token in its place" },
    14: { what: "A forged or incomplete JWT" },
    15: {
      what: "Guessing in bulk",
      differs: "Only passwords get pauses and 429. Tokens have 256 random bits, and wrong ones always get 401.",
    },
    16: {
      what: "Secrets in answers, files and backups",
      differs: "The file `root-token` holds the first token until root has another credential.",
    },
    17: {
      what: "A start with the users lost or damaged",
      untested: "A whole member: the test is of the loader that it starts with.",
    },
    18: { what: "A new token, at once at another member" },
    19: { what: "Writes under way while auth is switched", untested: "Switching it off." },
  },
  TLS: {
    20: { what: "Plain HTTP at a port with TLS" },
    21: {
      what: "Old versions and weak suites",
      untested: "RC4, 3DES and export suites, which the test's client cannot offer. No outside scanner is run.",
    },
    22: {
      what: "A certificate that is foreign, out of date, revoked or for another use",
      differs: "The handshake completes, so that the client can be told why it is refused.",
      untested: "Revocation at the peer port.",
    },
    23: { what: "A client's certificate at the peer port" },
    24: { what: "A member that gives the name of another" },
    25: {
      what: "NUL or a wildcard in the name of a certificate",
      untested: "The common name: the tests are of the alternative names.",
    },
    26: { what: "Handshakes that never finish" },
    27: { what: "Renegotiation, and a flood of records", untested: "The flood." },
    28: {
      what: "A certificate that is renewed under load",
      untested: "Steady load: the tests use connections before and after.",
    },
    29: { what: "A key file that others can read" },
    30: { what: "A data directory that is open to others" },
  },
  Rights: {
    31: { what: "Reading outside one's prefix" },
    32: { what: "Writing with the right to read" },
    33: { what: "A range that ends outside one's rights" },
    34: { what: "Listing all keys" },
    35: { what: "Hearing of other keys through the watch of one" },
    36: { what: "A watch that is wider than the right" },
    37: { what: "The past of keys that are forbidden now" },
    38: { what: "One forbidden key among 500" },
    39: { what: "A forbidden key anywhere in a transaction" },
    40: { what: "The previous value, without the right to read" },
    41: { what: "Leases with the keys of others" },
    42: {
      what: "Forbidden keys through an index",
      weakness:
        "The time of an answer, and whether an index was chosen, hint at how many rows in its whole prefix have a value. Give each tenant indexes of its own.",
    },
    43: { what: "Forbidden keys through a query or its counts" },
    44: { what: "Learning whether a forbidden key exists", untested: "The time of the answer." },
    45: { what: "Other spellings of a key" },
    46: {
      what: "A right to `app` that reaches `apple`",
      differs: "Prefixes are bytes, as in etcd, so `app` does reach it. `app/` does not.",
    },
    47: { what: "A permission for an empty or reversed range" },
    48: { what: "Giving oneself more rights" },
    49: { what: "Administration with an ordinary token" },
    50: { what: "What probes and metrics show to strangers" },
    51: { what: "A right that is revoked during a watch" },
    52: { what: "A right that is revoked while a write is in the log" },
    53: { what: "Becoming somebody else by a header, or by being forwarded" },
    54: { what: "One door that allows more than another" },
    55: {
      what: "Getting past auth from the member's own process or machine",
      differs:
        "A program that embeds a member has all rights, because it could read the disk too. Its ports give none.",
    },
  },
  Input: {
    56: { what: "Keys at and beyond the limits of length" },
    57: {
      what: "NUL, line breaks and broken UTF-8 in keys",
      differs: "Keys are bytes, so these are stored as they are. Only `keyText` must be text.",
    },
    58: { what: "Keys such as `__proto__`" },
    59: { what: "JSON that reaches for a prototype" },
    60: {
      what: "JSON that is deep, huge, broken or oddly encoded",
      differs: "REST does not refuse a field that is given twice: the last one counts.",
      untested: "That, and the number -0.",
    },
    61: { what: "Values at and beyond the limit" },
    62: { what: "Bulk requests that are empty, too long or repeat a key" },
    63: { what: "Odd times to live", differs: "1.5 seconds is valid." },
    64: { what: "Odd conditions of a write" },
    65: {
      what: "A compressed body that inflates without end",
      differs: "REST inflates nothing, and answers 415. gRPC inflates up to the limit.",
    },
    66: { what: "A stored compressed value that lies" },
    67: { what: "Lengths and chunks that do not fit the body" },
    68: { what: "Too many headers, or too long an address" },
    69: { what: "Unusual methods", differs: "An unknown one gets 400, and CONNECT no answer." },
    70: { what: "Odd escapes and segments in a path" },
    71: {
      what: "A body that never follows `Expect: 100-continue`",
      untested: "Both together: one test has the header, another the missing body.",
    },
    72: { what: "Requests in a row that wait for no answer" },
    73: { what: "HTTP/2: rapid resets, and its preface inside HTTP/1.1" },
    74: { what: "Pages of other sites, and a forged Host" },
    75: { what: "Unknown, repeated or nested parameters" },
    76: { what: "Odd limits, and forged or foreign cursors", untested: "A cursor whose revision was compacted." },
    77: { what: "A revision of the future, or a compacted one" },
  },
  "Processor time": {
    78: {
      what: "A pattern that backtracks",
      differs: "A text that is too long to search is no error: its row counts as unread.",
    },
    79: { what: "A huge pattern" },
    80: { what: "A huge predicate, or one that looks like code" },
    81: {
      what: "A query over a million keys",
      untested: "Times, and more than 250 000 keys: `npm run bench -- data` measures those.",
    },
    82: { what: "Sorting the huge result of a query", untested: "The memory itself: the test counts rows." },
    83: {
      what: "Too many or odd indexes",
      differs: "A definition is a row, so one too many is stored, and listed as invalid.",
      weakness:
        "A user who may write the cluster's definitions can use up its indexes and their memory, and 16 tenants those of all tenants. Queries then scan.",
    },
    84: {
      what: "Keys that collide in a hash table, or look like numbers",
      untested: "The time that they take. Keys are kept in a tree.",
    },
    85: {
      what: "JSON that takes long to parse",
    },
    86: { what: "A flood of credentials that are slow to check" },
  },
  "Connections, memory and disk": {
    87: { what: "Headers that come slowly" },
    88: {
      what: "A body that comes slowly, or an answer that is read slowly",
      differs:
        "An HTTP response is aborted only when it makes no progress for a minute and 4 newer ones are stalled too. " +
        "Watches, other streams, downloads of backups and calls over gRPC wait for their reader without a time limit.",
    },
    89: {
      what: "Idle connections in bulk",
      differs:
        "Connections without a user give way. A user can take all places, and so can anybody while auth is not on.",
    },
    90: { what: "Abuse of WebSocket", untested: "A flood of pings, and odd close codes." },
    91: {
      what: "Many watches of the whole history",
      untested: "More than 100 watches of 1000 changes, and their memory.",
    },
    92: { what: "Many downloads of a snapshot, which are given up" },
    93: { what: "Users, roles, tokens and keys without end" },
    94: {
      what: "Large writes faster than they are committed",
      untested: "Real clients, and the memory of bodies that are still arriving.",
    },
    95: { what: "Escaping a limit with X-Forwarded-For" },
    96: { what: "Flooding the logs, or forging their lines" },
    97: { what: "Filling the disk with the audit log" },
    98: { what: "Metrics with labels that a client chooses" },
  },
  "Files and addresses": {
    99: {
      what: "A backup whose name leads elsewhere",
      differs: "The command line takes any path of its user. No request to a member names a file.",
    },
    100: {
      what: "A backup that is damaged, cut, foreign or newer",
      differs: "A backup is one stream without file names. That of any cluster can found a new one.",
      untested: "A backup that inflates beyond the memory.",
    },
    101: { what: "Backups that others can read, or that are half written" },
    102: {
      what: "Making Concord call an internal address",
      differs:
        "There is no list of allowed addresses, since buckets and members are often internal. Peer addresses need " +
        "`operate`. A bucket's address is chosen by whoever runs the command or writes the resource, and is called by" +
        " that command or by a pod in that namespace. Members fetch no keys of issuers, and have no webhooks.",
    },
    103: { what: "Odd names for a new certificate, and overwriting a key" },
    104: {
      what: "Secrets in arguments, and a debugger in the image",
      differs: "Tokens come from files. `--user name:password` is taken without a warning, as by etcdctl.",
      untested: "That the image starts no debugger.",
    },
    105: { what: "YAML with code, repeated keys or aliases that multiply" },
    106: {
      what: "An audit log that was tampered with",
      differs: "The chain is not signed: a missing end, or a chain that was computed anew, shows only against a copy.",
    },
  },
  "Between members": {
    107: {
      what: "A stranger at the peer port",
      differs: "Without TLS, whoever reaches that port can act as a member.",
    },
    108: { what: "A member of another cluster" },
    109: { what: "Random bytes and giant frames" },
    110: { what: "A huge term from a stranger or a removed member" },
    111: { what: "Entries that cannot be true" },
    112: { what: "A snapshot that cannot be true" },
    113: {
      what: "Speaking under the id of another member",
      differs: "Members trust each other: a certificate proves the name of a member, but not the id that it gives.",
    },
    114: {
      what: "Frames that were recorded and are sent again",
      reason: "Concord has no protection of its own to test: TLS refuses them, and without TLS see C107.",
    },
    115: {
      what: "Joining with a forged, old or used token",
      differs:
        "There are no tokens for joining: an administrator adds a member. The token of a cluster only keeps foundings" +
        " apart.",
    },
    116: {
      what: "A command that breaks every member that applies it",
      differs:
        "Commands are checked before they enter the log. Should one meet a bug all the same, members stop rather than" +
        " differ.",
    },
    117: {
      what: "A command of a later version in the log",
      untested: "A whole member: the tests are of the decoder and the state machine.",
    },
    118: { what: "A write that is forwarded in a circle" },
  },
  Kubernetes: {
    119: {
      what: "A resource that cannot work",
      differs: "0, 2 and 4 replicas are valid.",
      untested: "Resources of a megabyte, Secrets with garbage, and stuck finalizers.",
    },
    120: {
      what: "Borrowing the rights of the operator",
      differs:
        "Who may write a ConcordCluster can run any pod in its namespace, through `podTemplate`. Other namespaces " +
        "must consent.",
    },
    121: {
      what: "An operator with too many rights",
      differs: "It can read and write Secrets by name in all namespaces, unless `watchNamespaces` is set.",
    },
    122: {
      what: "Pods with too many rights",
      differs:
        "The operator makes no NetworkPolicy, a digest for the image is optional, and the keys of a bucket are " +
        "variables.",
      untested: "Kinds of volumes, resource limits and file modes.",
    },
  },
};
