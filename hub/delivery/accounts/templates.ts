import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { TemplateInfo } from "../../connectors/connector.ts";
import { checked, type Page, PageOptions } from "../../history/internal.ts";
import type { HttpClient } from "../http/http-client.ts";
import { retryAfter } from "../retry-after.ts";
import type { ActiveAccount } from "./accounts.ts";

const TIMEOUT_MS = 30_000;
/** Callers share a result for this long, so that they cannot use up the channel's rate limit. */
const FRESH_MS = 20_000;

/** Asks channels for the templates of accounts. */
export class Templates {
  readonly #http: HttpClient;
  readonly #lists = new WeakMap<ActiveAccount, { expires: number; readonly all: Promise<TemplateInfo[]> }>();

  constructor(http: HttpClient) {
    this.#http = http;
  }

  /** Returns a page that is ordered by name and language. */
  async of(account: ActiveAccount, options: PageOptions): Promise<Page<TemplateInfo>> {
    const { cursor = "", limit = 50 } = checked("options", PageOptions, options);
    let list = this.#lists.get(account);
    if (list === undefined || list.expires < performance.now()) {
      const all = this.#fetch(account).finally(() => (fetched.expires = performance.now() + FRESH_MS));
      const fetched = { expires: Infinity, all };
      this.#lists.set(account, (list = fetched));
    }
    const rest = (await list.all).filter((template) => keyOf(template) > cursor);
    const last = rest.length > limit ? rest[limit - 1] : undefined;
    return { items: rest.slice(0, limit), ...(last && { cursor: keyOf(last) }) };
  }

  async #fetch(account: ActiveAccount): Promise<TemplateInfo[]> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    try {
      const exchange = account.connector.templates?.(account);
      if (exchange === undefined) throw invalidArgument(`The channel ${account.connector.name} has none. Send a text`);
      return (await this.#http.run(exchange, { account, signal })).toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
    } catch (error) {
      const silence = `The channel did not respond within ${TIMEOUT_MS / 1000} seconds. Check apiUrl and the network`;
      const isSetup = ConcordError.is(error) && error.code === "CONCORD_INVALID_ARGUMENT";
      throw new ConcordError(
        isSetup ? "CONCORD_INVALID_ARGUMENT" : "CONCORD_CONDITION_FAILED",
        `Cannot list the templates of "${account.name}". ${signal.aborted ? silence : retryAfter(error, account).detail}`,
      );
    }
  }
}

const keyOf = ({ name, language }: TemplateInfo): string => `${name}.${language}`;
