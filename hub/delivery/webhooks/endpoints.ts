import { randomBytes } from "node:crypto";
import { invalidArgument } from "../../../common/errors.ts";
import { present } from "../../connectors/content.ts";
import { checked, headOf } from "../../history/internal.ts";
import type { HttpClient } from "../http/http-client.ts";
import { type Managed, Registry, type RegistryOptions, type Scope } from "../registry/registry.ts";
import { type EndpointInfo, EndpointRequest } from "../schema.ts";
import { normalized, originOf, format } from "../registry/settings.ts";
import type { TurnRules } from "../turn-schema.ts";

interface Row extends EndpointRequest, Managed {
  /** Empty for a pulled endpoint, as is the secret. */
  readonly url: string;
  readonly secret: string;
  readonly isDisabled: boolean;
  /** The endpoint has returned 410 for several people, so its events wait. */
  readonly isGone?: true;
  /** The rules of the worker that has last asked for turns. */
  readonly rules?: TurnRules | undefined;
}

export interface Endpoint extends Readonly<Row> {
  readonly name: string;
}

export interface EndpointHealth {
  readonly state: "active" | "paused";
  readonly waiting: number;
  readonly failed: number;
  readonly problem?: string | undefined;
}

export interface EndpointsOptions extends RegistryOptions {
  readonly http: HttpClient;
  readonly hooks: {
    /** Resolves when the hubs have processed all changes so far and will not replay them. It must not reject. */
    adding(): Promise<unknown>;
    /** The endpoint was saved, disabled or removed. */
    changed(name: string): void;
    health(name: string, scope?: Scope): Promise<EndpointHealth>;
  };
}

const DISABLED =
  "The endpoint was disabled because too many events were waiting. Repair it, save it again, and read the events " +
  "that it missed from the history";

export const GONE =
  "The endpoint returned the status 410, so it is no longer called. To send its waiting events, resume it in the " +
  "console, save it again or call its retry route. To drop them, remove it";

/** The URLs of applications that receive events. */
export class Endpoints extends Registry<Row, Endpoint, EndpointInfo> {
  readonly #options: EndpointsOptions;

  private constructor(options: EndpointsOptions) {
    super("endpoint", options);
    this.#options = options;
  }

  static async open(options: EndpointsOptions): Promise<Endpoints> {
    const endpoints = new Endpoints(options);
    await endpoints.load();
    return endpoints;
  }

  /** Saves an endpoint. If this creates a secret, the result contains it, and no later response does. */
  override async put(name: string, body: unknown): Promise<EndpointInfo> {
    const { old, row } = await this.save(name, body);
    const isCreated =
      row.pull !== true && row.secret !== old?.secret && typeof (body as EndpointRequest).secret !== "string";
    return { ...(await this.infoOf(name, row)), ...(isCreated && { secret: row.secret }) };
  }

  /** Returns the endpoints that may get a person's events. */
  serving(person: string): readonly Endpoint[] {
    const tenant = this.#options.tenants.of(person);
    const own = this.of(tenant);
    return tenant === "" ? own : [...own, ...this.of("").filter(({ allTenants }) => allTenants === true)];
  }

  async disable(name: string): Promise<void> {
    await this.change(name, (old) => old && { ...old, isDisabled: true });
  }

  async saveRules(name: string, rules: TurnRules): Promise<void> {
    await super.change(name, (old) => (old?.pull === true ? { ...old, rules } : old));
  }

  /** Stops the calls to an endpoint, unless its URL has changed since the call that got the 410. */
  async suspend({ name, url }: Endpoint): Promise<void> {
    await super.change(name, (old) => (old?.url === url && old.isGone !== true ? { ...old, isGone: true } : old));
  }

  async resume(name: string): Promise<void> {
    await super.change(name, (old) => {
      if (old?.isGone !== true) return old;
      const { isGone: _, ...row } = old;
      return row;
    });
  }

  /** An endpoint starts at the present end of the journal. Comparing times instead would depend on the clocks. */
  protected override async change<Next extends Row | undefined>(
    name: string,
    next: (old: Row | undefined) => Next,
  ): Promise<{ old: Row | undefined; row: Next }> {
    if (this.find(name)?.isDisabled !== false) await this.#options.hooks.adding();
    return super.change(name, next);
  }

  protected rowOf(name: string, body: unknown, old: Row | undefined): Row {
    const request = checked("endpoint", EndpointRequest, normalized(EndpointRequest, body, { url: old?.url }));
    const {
      url,
      pull = false,
      types = [],
      conversations = [],
      allTenants = false,
      timeoutSeconds,
      goneAfterPeople,
    } = request;
    if (allTenants && headOf(name) !== "")
      throw invalidArgument("The endpoint of a tenant cannot have allTenants. Remove it, or the tenant's prefix");
    const common = {
      ...(allTenants && { allTenants }),
      ...(types.length > 0 && { types: [...new Set(types)] }),
      ...(conversations.length > 0 && { conversations: [...new Set(conversations)] }),
      isDisabled: false,
    };
    if (pull) {
      const field = (["url", "secret", "timeoutSeconds", "goneAfterPeople"] as const).find(
        (each) => (request[each] ?? "") !== "",
      );
      if (field !== undefined) throw invalidArgument(`A pulled endpoint has no ${field}. Remove it, or remove pull`);
      return { url: "", secret: "", pull, ...common, ...(old && "rules" in old && { rules: old.rules }) };
    }
    if (url === undefined) throw invalidArgument('endpoint has no url. Give it one, or pass {"pull": true}');
    this.#options.http.checkUrl("url", url, name);
    const kept = originOf({ url }) === originOf({ url: old?.url }) ? old?.secret : undefined;
    const { secret = kept ?? `whsec_${randomBytes(32).toString("base64")}` } = request;
    const key = Buffer.from(secret.slice("whsec_".length), "base64");
    if (secret !== `whsec_${key.toString("base64")}` || key.length < 24 || key.length > 64)
      throw invalidArgument('secret is not "whsec_" and 24 to 64 bytes in base64. Leave it out to have one created');
    return { url, secret, ...present({ timeoutSeconds, goneAfterPeople }), ...common };
  }

  protected entryOf(name: string, row: Row): Endpoint {
    return { name, ...row };
  }

  protected async infoOf(name: string, row: Row, scope?: Scope): Promise<EndpointInfo> {
    const {
      url,
      pull,
      types,
      conversations,
      allTenants,
      timeoutSeconds,
      goneAfterPeople,
      managed,
      isDisabled,
      isGone,
    } = row;
    const request = { url, pull, types, conversations, allTenants, timeoutSeconds, goneAfterPeople };
    const { problem, ...health } = await this.#options.hooks.health(name, scope);
    return {
      name,
      url,
      ...(format(EndpointRequest, request) as EndpointRequest),
      ...health,
      ...(problem !== undefined && { problem }),
      ...(isGone === true && { state: "paused", problem: GONE }),
      ...(isDisabled && { state: "disabled", problem: DISABLED }),
      ...(managed === true && { managed }),
    };
  }

  protected changed(name: string): void {
    this.#options.hooks.changed(name);
  }
}
