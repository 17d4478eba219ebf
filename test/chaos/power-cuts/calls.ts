// Translates the system calls that strace printed into the events of a trace.
import { dirname, relative, resolve } from "node:path";
import { MARK_PREFIX } from "./mark.ts";
import { Model } from "./model.ts";
import type { Trace, TraceEvent } from "./trace.ts";

export interface Call {
  readonly name: string;
  /** Strings and the paths of descriptors are in hexadecimal escapes. */
  readonly args: string;
  /** "?" if the call never returned. */
  readonly result: string;
  /** The number of calls that had returned when this one began. */
  readonly began: number;
}

/** The calls that can change a file or the position of a write. Those that `traceOf` does not know are errors. */
export const CALLS: readonly string[] = `open openat openat2 creat write writev pwrite64 pwritev pwritev2 lseek truncate
  ftruncate fallocate fsync fdatasync sync_file_range syncfs rename renameat renameat2 link linkat symlink symlinkat
  unlink unlinkat mkdir mkdirat rmdir mknod mknodat mmap copy_file_range sendfile splice`.split(/\s+/);

interface Descriptor {
  readonly number: number;
  readonly node: number;
  readonly flags: string;
  position: number;
}

const bytesOf = (escaped: string): Buffer => Buffer.from(escaped.replaceAll("\\x", ""), "hex");
const stringsOf = (args: string): string[] => args.split('"').filter((_, index) => index % 2 === 1);
/** Returns whether a call may create its last path. */
const createsName = ({ name, args }: Call): boolean => /^(mkdir|link|rename)/.test(name) || args.includes("O_CREAT");

/** Continues a trace with the calls that concern the directory `root`. */
export function traceOf(calls: readonly Call[], before: Trace, root: string, ignore: RegExp | undefined): Trace {
  const model = new Model(before);
  const events = [...before.events];
  const descriptors: Descriptor[] = [];
  const positions: number[] = [];
  const applied = new Set<Call>();
  const emit = (event: TraceEvent): void => {
    events.push(event);
    model.apply(event);
  };
  const inside = (absolute: string): string | undefined => {
    const path = relative(root, absolute);
    return !absolute.startsWith("/") || /^\.\.(\/|$)/.test(path) || ignore?.test(path) === true ? undefined : path;
  };
  const sizeOf = (node: number): number => model.nodes[node]!.size;
  const create = (path: string, kind: "file" | "directory"): number => {
    const node = model.nodes.length;
    emit({ type: "create", node, kind });
    emit({ type: "names", what: `create ${path}`, entries: [model.entry(path, node)] });
    return node;
  };

  const pathsOf = ({ args }: Call): (string | undefined)[] =>
    [...args.matchAll(/(?:<([^>]*)>, )?"([^"]*)"/g)].map(([, base = "", path = ""]) =>
      inside(resolve(bytesOf(base).toString(), bytesOf(path).toString())),
    );

  /** A thread can use a name before strace reports the return of the call that created it, so that call goes first. */
  function ensureCreated(path: string): void {
    if (model.find(path) !== undefined) return;
    const isCreator = (call: Call): boolean =>
      call.began < positions.length && !applied.has(call) && createsName(call) && pathsOf(call).at(-1) === path;
    const creator = calls.slice(positions.length).find(isCreator);
    if (creator !== undefined) onPaths(creator);
  }

  function onPaths(call: Call): void {
    if (applied.has(call)) return;
    applied.add(call);
    const { name, args, result } = call;
    const paths = pathsOf(call);
    if (paths.every((each) => each === undefined)) return;
    const [path, target] = paths as [string, string];
    if (paths.includes(undefined) || /O_TMPFILE|RENAME_EXCHANGE/.test(args)) throw unknown(name, paths.join(" "));
    for (const each of paths as string[])
      ensureCreated(createsName(call) && each === paths.at(-1) ? dirname(each) : each);
    const found = model.find(path);
    if (/^open(at)?$/.test(name)) {
      if (found === undefined && !args.includes("O_CREAT")) return;
      const node = found ?? create(path, "file");
      if (args.includes("O_TRUNC")) emit({ type: "resize", node, size: 0 });
      descriptors.push({ number: Number.parseInt(result), node, flags: args, position: 0 });
    } else if (name.startsWith("mkdir")) create(path, "directory");
    else if (/^(unlink|rmdir)/.test(name))
      emit({ type: "names", what: `remove ${path}`, entries: [model.entry(path, undefined)] });
    else if (name.startsWith("link"))
      emit({ type: "names", what: `link ${target}`, entries: [model.entry(target, found)] });
    else if (name.startsWith("rename")) {
      const entries = [model.entry(path, undefined), model.entry(target, found)];
      emit({ type: "names", what: `rename ${path} to ${target}`, entries });
    } else if (name === "truncate") emit({ type: "resize", node: found!, size: Number(args.split(", ")[1]) });
    else throw unknown(name, path);
  }

  function onDescriptor({ name, args, result, began }: Call): void {
    const used = [...args.matchAll(/(\d+)<([^>]*)>/g)];
    const [, number, escaped = ""] = used[name === "copy_file_range" || name === "splice" ? 1 : 0] ?? [];
    const absolute = bytesOf(escaped).toString();
    if (absolute === "/dev/null" && name === "write") {
      const text = bytesOf(stringsOf(args)[0]!).toString();
      if (text.startsWith(MARK_PREFIX)) emit({ type: "mark", text: text.slice(MARK_PREFIX.length) });
    }
    const path = inside(absolute);
    if (path === undefined || (name === "mmap" && !/PROT_WRITE.*MAP_SHARED/.test(args))) return;
    // Two processes can use the same number, and a file can lose its name while it is open.
    const candidates = descriptors.filter((each) => each.number === Number(number));
    const named = model.find(path);
    const descriptor = candidates.findLast(({ node }) => node === named) ?? candidates.at(-1);
    if (descriptor === undefined) throw unknown(`${name} on a duplicated or inherited descriptor`, path);
    const { node, flags } = descriptor;
    const last = Number(args.slice(args.lastIndexOf(" ")));
    if (/^(writev?|pwrite64|pwritev)$/.test(name)) {
      const bytes = bytesOf(stringsOf(args).join("")).subarray(0, result === "?" ? undefined : Number(result));
      const offset = flags.includes("O_APPEND") ? sizeOf(node) : name.startsWith("p") ? last : descriptor.position;
      const range = [offset, offset + bytes.length] as const;
      if (!name.startsWith("p")) descriptor.position = range[1];
      emit({ type: "write", node, offset, bytes });
      if (/O_D?SYNC/.test(flags) && result !== "?")
        emit({ type: "sync", node, path, kind: "file", began: events.length, range });
    } else if (name === "fsync" || name === "fdatasync") {
      const kind = model.nodes[node] instanceof Map ? "directory" : "file";
      emit({ type: "sync", node, path, kind, began: positions[began]! });
    } else if (name === "lseek") descriptor.position = Number(result);
    else if (name === "ftruncate") emit({ type: "resize", node, size: last });
    else if (name === "fallocate" && args.split(", ")[1] === "0")
      emit({ type: "resize", node, size: Math.max(sizeOf(node), Number(args.split(", ")[2]) + last) });
    else throw unknown(name, path);
  }

  for (const call of calls) {
    positions.push(events.length);
    if (/^(open|creat|truncate|rename|link|symlink|unlink|mkdir|rmdir|mknod)/.test(call.name)) onPaths(call);
    else onDescriptor(call);
  }
  return { initial: before.initial, events };
}

function unknown(call: string, path: string): Error {
  return new Error(`The model does not know the effect of ${call} ("${path}")`);
}
