// Compares two versions of hub/cluster/protocol.txt. During an upgrade, both versions call and answer each other.

interface Field {
  /** Names the field by the entry that lists it, so that a change of a shared type is reported once. */
  readonly label: string;
  readonly isOptional: boolean;
  readonly kinds: readonly string[];
}

/** The fields of a call or a type, by their paths. */
type Entry = ReadonlyMap<string, Field>;

export interface Changes {
  /** One of the two versions would fail or lose data. */
  readonly breaks: string[];
  /** An older hub would reject or ignore these, so they must wait for the end of the upgrade. */
  readonly additions: string[];
}

/** The last step of a path, and the variant that it belongs to. */
const LAST_STEP = /(?:\((\w+)=([^()]*)\))?(\.[^.([]+|\[\d*\]|\((?:head|item)\))$/;
const CONTAINERS: Readonly<Record<string, string>> = { ".": "object", "[": "array", "(": "stream" };

function parse(report: string): ReadonlyMap<string, Entry> {
  const blocks = report.trimEnd().split("\n\n").slice(1);
  const entries = new Map(blocks.map((block) => [block.split("\n", 1)[0] ?? "", block.split("\n  ").slice(1)]));
  /** Lists an entry's fields, with those of the types that it refers to. */
  const fieldsOf = (title: string, place: (path: string) => string): [string, Field][] =>
    (entries.get(title) ?? []).flatMap((line) => {
      const [, path = "", mark, summary = ""] = /^(.*?)(\??): (.*)$/.exec(line) ?? [];
      const inner: [string, Field][] = [];
      const kinds = summary.split(" | ").flatMap((kind) => {
        const name = /^<(\w+)>$/.exec(kind)?.[1];
        if (name === undefined) return kind;
        const [root, ...fields] = fieldsOf(`type "${name}"`, (each) => place(path) + each.slice(name.length));
        inner.push(...fields);
        return root?.[1].kinds ?? [];
      });
      const label = title.startsWith("type") ? path : `"${title.split('"')[1]}" ${path}`;
      return [[place(path), { label, isOptional: mark === "?", kinds }], ...inner];
    });
  return new Map([...entries.keys()].map((title) => [title, new Map(fieldsOf(title, (path) => path))]));
}

/** Returns whether the entry has the object, variant, array or stream that contains this path. */
function hasParent(entry: Entry, path: string): boolean {
  const [, tag, variant, step = ""] = LAST_STEP.exec(path) ?? [];
  const parent = path.replace(LAST_STEP, "");
  const [at, kind] = tag === undefined ? [parent, CONTAINERS[step.charAt(0)]] : [`${parent}.${tag}`, `"${variant}"`];
  return entry.get(at)?.kinds.includes(kind ?? "") === true;
}

function compareFields(released: Entry, current: Entry, { breaks, additions }: Changes): void {
  for (const [path, { label }] of released)
    if (!current.has(path) && hasParent(current, path)) breaks.push(`${label} was removed`);
  for (const [path, { label, isOptional, kinds }] of current) {
    const old = released.get(path);
    if (old === undefined) {
      if (!hasParent(released, path)) continue;
      if (!isOptional) breaks.push(`${label} is new and required, but an older hub does not send it`);
      // An older hub loses nothing that it asked for by ignoring a new field of a result.
      else if (!path.startsWith("result")) additions.push(label);
      continue;
    }
    if (old.isOptional !== isOptional) breaks.push(`${label} became ${isOptional ? "optional" : "required"}`);
    if (old.kinds.some((kind) => !kinds.includes(kind)))
      breaks.push(`${label} changed from ${old.kinds.join(" | ")} to ${kinds.join(" | ")}`);
    else additions.push(...kinds.filter((kind) => !old.kinds.includes(kind)).map((kind) => `${label} = ${kind}`));
  }
}

export function protocolChanges(releasedReport: string, currentReport: string): Changes {
  const released = parse(releasedReport);
  const current = parse(currentReport);
  const changes: Changes = { breaks: [], additions: [] };
  for (const [title, fields] of released) {
    const now = current.get(title);
    if (now === undefined) changes.breaks.push(`${title} was removed`);
    else compareFields(fields, now, changes);
  }
  changes.additions.push(...[...current.keys()].filter((title) => title.startsWith("call") && !released.has(title)));
  return { breaks: [...new Set(changes.breaks)], additions: [...new Set(changes.additions)] };
}
