import { prefixRange } from "../client/store/prefix-range.ts";
import type {
  DiffReply,
  DiffRequest,
  FolderReply,
  FolderRequest,
  IndexesReply,
  QueryReply,
  QueryRequest,
} from "../contract/wire/query-types.ts";
import type { KeyRange } from "../machine/commands.ts";
import type { NodeApi, QueryAnswer, ReadLevel, ReadOptions, RequestOptions } from "../runtime/node-api.ts";
import { DEFINITIONS, rangeOfPrefix } from "../runtime/queries/index-definitions.ts";
import type { Authority } from "./access/authority.ts";
import type { Principal } from "./principal.ts";

/** Reads that select rows by their content. Each needs `read` on its whole range, whatever it returns; except a folder. */
export class QueryService {
  readonly #node: NodeApi;
  readonly #authority: Authority;

  constructor(node: NodeApi, authority: Authority) {
    this.#node = node;
    this.#authority = authority;
  }

  query(
    principal: Principal,
    request: QueryRequest,
    level: ReadLevel,
    options?: ReadOptions,
  ): Promise<QueryAnswer<QueryReply>> {
    const mayRead = (range: KeyRange): boolean => this.#authority.mayRead(principal, range);
    return this.#read(principal, "query", request, () => this.#node.query(request, level, { mayRead, ...options }));
  }

  diff(
    principal: Principal,
    request: DiffRequest,
    level: ReadLevel,
    options?: ReadOptions,
  ): Promise<QueryAnswer<DiffReply>> {
    return this.#read(principal, "diff", request, () => this.#node.diff(request, level, options));
  }

  /** Needs `read` on a part of the prefix, and answers as if no other keys existed. */
  folder(
    principal: Principal,
    request: FolderRequest,
    level: ReadLevel,
    options?: ReadOptions,
  ): Promise<QueryAnswer<FolderReply>> {
    const range = prefixRange(request.prefix);
    const readable = (): readonly KeyRange[] => this.#authority.readable(principal, range);
    return this.#read(
      principal,
      "folder",
      range,
      () => this.#node.folder(request, level, { ...options, readable }),
      "browse",
    );
  }

  /** It shows the definitions, so it needs `read` on their rows. */
  indexes(
    principal: Principal,
    options?: RequestOptions,
  ): Promise<{ readonly revision: number; readonly reply: IndexesReply }> {
    return this.#read(principal, "indexes", DEFINITIONS, async () => {
      const indexes = (await this.#node.indexes(options)).map((index) =>
        this.#authority.mayRead(principal, rangeOfPrefix(index.prefix))
          ? index
          : { ...index, entries: undefined, bytes: undefined },
      );
      return { revision: this.#node.header().revision, reply: { type: "indexes", indexes } };
    });
  }

  /** For probes, which need no permission. */
  isWarmingUp(): boolean {
    return this.#node.isWarmingUp();
  }

  async #read<T extends { readonly revision: number }>(
    principal: Principal,
    operation: string,
    range: KeyRange,
    read: () => Promise<T>,
    type: "read" | "browse" = "read",
  ): Promise<T> {
    const accesses = [{ type, range }];
    return this.#authority.audit.read(principal, operation, accesses, () =>
      this.#authority.reading(principal, accesses, read),
    );
  }
}
