import { ignore, mapInParallel, Mutex } from "../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../common/errors.ts";
import {
  checked,
  erasedTenant,
  type Page,
  PageOptions,
  prefixOfTenant,
  scopeOfPrefix,
  type Tenant,
  type TenantInfo,
  TenantRequest,
  TENANTS_MAX,
} from "../history/internal.ts";
import type { Agents } from "./agents.ts";
import type { Campaigns } from "./campaigns/campaigns.ts";
import type { Context } from "./context.ts";
import type { Endpoints } from "./webhooks/endpoints.ts";

const NAME = /^[a-z][a-z\d-]{0,31}$/;
/** The prefixes of the notices of accounts, and of a site's visitors. */
const RESERVED = ["account:", "web:"];
/** The erasure of a tenant erases this many people at once. */
const BATCH_PEOPLE = 32;

interface Parts {
  readonly endpoints: Endpoints;
  readonly campaigns: Campaigns;
  readonly agents: Agents;
  /** See `Dependents.channels`. */
  readonly channels: () => string[];
}

/** Adds, describes and erases tenants (ADR 83). */
export class TenantAdmin {
  readonly #context: Context;
  readonly #parts: Parts;
  readonly #saving = new Mutex();
  readonly #refreshEach: (_: undefined) => Promise<void>[];

  constructor(context: Context, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    const { hubs, tenants } = context.engine;
    this.#refreshEach = hubs.atEach("refresh tenants", () => tenants.refresh());
  }

  /** Adds a tenant, or replaces its settings. It resolves when every hub knows them. */
  async put(name: string, body: unknown): Promise<TenantInfo> {
    const { engine } = this.#context;
    const { adopt = false, ...settings } = checked("tenant", TenantRequest, body);
    if (!NAME.test(name))
      throw invalidArgument("The name of the tenant is invalid. Use a-z, 0-9 and hyphens, a letter first, up to 32");
    const prefix = prefixOfTenant(name);
    const check = async (): Promise<void> => {
      await engine.tenants.refresh();
      if (engine.tenants.find(prefix) === undefined) await this.#checkNew(prefix, adopt);
      if ((engine.tenants.withIssuer(settings.issuer?.url ?? "") ?? prefix) !== prefix)
        throw invalidArgument("Another tenant has this issuer URL, so a JWT could belong to either. Use one for each");
    };
    const next = (old: Tenant | undefined): Tenant => {
      if ((old?.state ?? "active") !== "active") throw erasedTenant(prefix);
      return { state: "active", ...settings };
    };
    await this.#saving.run(() => engine.saveTenant(check, () => engine.tenants.change(prefix, next)));
    await Promise.all(this.#refreshEach(undefined));
    // The cached tables of SQL may have rows of adopted people without their tenant.
    if (adopt) await engine.across.forget();
    return this.get(name);
  }

  async get(name: string): Promise<TenantInfo> {
    const { engine } = this.#context;
    const prefix = prefixOfTenant(name);
    await engine.tenants.refresh();
    const tenant = engine.tenants.find(prefix);
    if (tenant !== undefined) return { name, prefix, people: await this.#countPeople(prefix), ...tenant };
    const message = `The tenant ${JSON.stringify(name.slice(0, 256))} does not exist. "concord hub tenant list" shows the names`;
    throw new ConcordError("CONCORD_NOT_FOUND", message);
  }

  async list(options: PageOptions): Promise<Page<TenantInfo>> {
    const { cursor = "", limit = 50 } = checked("options", PageOptions, options);
    const all = this.#context.engine.tenants.all().map(([prefix]) => prefix.slice(0, -1));
    const names = all.filter((name) => name > cursor).sort();
    const items = await mapInParallel(names.slice(0, limit), (name) => this.get(name));
    const last = names.length > limit ? names[limit - 1] : undefined;
    return { items, ...(last && { cursor: last }) };
  }

  /** Closes a tenant for good. `continueErasures` then removes its data. */
  async erase(name: string): Promise<TenantInfo> {
    const { engine, accounts } = this.#context;
    const { prefix, state } = await this.get(name);
    const managed = [accounts, this.#parts.endpoints].flatMap((registry) => registry.managedIn(prefix));
    if (managed.length > 0)
      throw invalidArgument(
        `${managed.join(", ")} must first be removed from --config-file. Then send SIGHUP to the hub`,
      );
    if (state === "active") await engine.tenants.change(prefix, () => ({ state: "erasing" }));
    await Promise.all(this.#refreshEach(undefined));
    // A full disk must not fail the erasure, which writes the marker again before it ends.
    await engine.erasures.tenantMarkers.write(prefix).catch(ignore);
    return this.get(name);
  }

  /** Removes the data of the closed tenants that this hub is responsible for. Every step may be repeated. */
  async continueErasures(stopping: AbortSignal): Promise<void> {
    const { engine, accounts } = this.#context;
    const { endpoints, campaigns, agents } = this.#parts;
    for (const [prefix, { state }] of engine.tenants.all()) {
      if (state !== "erasing" || !engine.hubs.owns(engine.hubs.partitionOfName(prefix))) continue;
      for (const registry of [accounts, endpoints]) {
        await registry.refresh();
        for (const { name } of registry.of(prefix)) await registry.remove(name);
      }
      while (await this.#eraseSome(prefix)) if (stopping.aborted) return;
      await campaigns.removeAll(prefix, stopping);
      await agents.removeAll(prefix);
      if (stopping.aborted) return;
      await engine.erasures.tenantMarkers.write(prefix);
      await engine.tenants.change(prefix, () => ({ state: "erased" }));
    }
  }

  /** Returns false if the tenant has nobody left. */
  async #eraseSome(prefix: string): Promise<boolean> {
    const { engine } = this.#context;
    const { items, missing = [] } = await engine.directory.list(
      { limit: BATCH_PEOPLE },
      { scope: scopeOfPrefix(prefix) },
    );
    const names = new Set([...items.map(({ name }) => name), ...missing.flatMap(({ person }) => person ?? [])]);
    await mapInParallel([...names], (name) => engine.erase(name, { linked: false }));
    return names.size > 0;
  }

  async #checkNew(prefix: string, adopts: boolean): Promise<void> {
    const { engine, campaigns } = this.#context;
    // A restored store can lack the tenant's row, and the marker would erase a new tenant of that name.
    if (await engine.erasures.tenantMarkers.has(prefix)) throw erasedTenant(prefix);
    await campaigns.refresh();
    const isTaken =
      [...RESERVED, ...this.#parts.channels()].includes(prefix) ||
      campaigns.all().some(([, { name }]) => name.startsWith(prefix));
    if (isTaken)
      throw invalidArgument(
        `The prefix "${prefix}" overlaps the names of a channel or a campaign. Choose another name`,
      );
    if (engine.tenants.all().filter(([, { state }]) => state !== "erased").length >= TENANTS_MAX)
      throw new ConcordError(
        "CONCORD_CONDITION_FAILED",
        `The hub has ${TENANTS_MAX} tenants, which is the limit. Erase one, or use another hub`,
      );
    const people = adopts ? 0 : await this.#countPeople(prefix);
    if (people > 0)
      throw new ConcordError(
        "CONCORD_CONDITION_FAILED",
        `Existing people (${people}) have names that begin with "${prefix}". Confirm with adopt (--adopt) that they ` +
          "join the tenant, or choose another name",
      );
  }

  #countPeople(prefix: string): Promise<number> {
    return this.#context.engine.across.countPeople(scopeOfPrefix(prefix));
  }
}
