import type { PersonInfo } from "../../../hub/history/model/schema.ts";
import type { Shop } from "./shop.ts";
import { chosen, type Event, type Events, type Step } from "./step.ts";
import { pathOf, Violation } from "./world.ts";

// These events are the sessions of the shop's agents, who may read and answer people, but send through only one account.

const HOUR_MS = 3_600_000;
/** A session lasts 12 hours. The margin covers a clock that is changed in between. */
const SESSION_MS = { least: 9 * HOUR_MS, most: 15 * HOUR_MS };
/** A hub remembers a valid token for five seconds. */
const CACHED_MS = 6000;
const PERMISSIONS = [
  { verbs: ["read"], keyText: "hub/data/sign-in" },
  { verbs: ["read", "write"], keyText: "hub/person/", prefix: true },
  { verbs: ["write"], keyText: "hub/account/sms" },
];

interface Session {
  readonly name: string;
  readonly token: string;
  readonly startedMs: number;
  isEnded: boolean;
  usedMs: number;
}

/** The agents that the shop has set up since its last restore, which may take users back. */
interface Agents {
  readonly restores: number | undefined;
  /** The password is null after a removal. */
  readonly passwords: Map<string, string | null>;
  readonly sessions: Session[];
  /** The names that agents have chosen for their replies. */
  readonly names: Map<string, string>;
}

const AGENTS = new WeakMap<Shop, Agents>();

function agentsOf(shop: Shop): Agents {
  const [known, restores] = [AGENTS.get(shop), shop.counts["restore"]];
  if (known !== undefined && known.restores === restores) return known;
  return AGENTS.set(shop, { restores, passwords: new Map(), sessions: [], names: new Map() }).get(shop)!;
}

const nameOf = ({ choice }: Step): string => (choice % 5 === 0 ? "tom" : "maria");

function endSessions(shop: Shop, name: string): void {
  for (const session of agentsOf(shop).sessions) session.isEnded ||= session.name === name;
}

async function setPassword(shop: Shop, name: string, password: string | null): Promise<void> {
  await using admin = shop.site.admin();
  await admin.access.putRole("agent", { permissions: PERMISSIONS } as never);
  await (password === null
    ? admin.access.deleteUser(name)
    : admin.access.putUser(name, { roles: ["agent"], password }));
  agentsOf(shop).passwords.set(name, password);
  endSessions(shop, name);
}

const signIn: Event = async (shop, step) => {
  const [name, { passwords, sessions }] = [nameOf(step), agentsOf(shop)];
  if (!passwords.has(name) && shop.full !== undefined) return undefined;
  if (!passwords.has(name)) await setPassword(shop, name, "the first password");
  const password = (step.choice % 4 === 0 ? null : passwords.get(name)) ?? "the first password";
  const isRight = password === passwords.get(name);
  const { ok, status, body } = await shop.site.call<{ token: string }>("POST /sign-in", { name, password });
  if (ok !== isRight || (!ok && status !== 401))
    throw new Violation("staff", `a sign-in with the ${isRight ? "right" : "wrong"} password gets ${status}`, name);
  if (ok) sessions.push({ name, token: body.token, startedMs: Date.now(), isEnded: false, usedMs: -Infinity });
  shop.count(ok ? "accepted password" : "rejected password");
  return `${name} signs in with the ${isRight ? "right" : "wrong"} password`;
};

const signOut: Event = async (shop, step) => {
  const open = agentsOf(shop).sessions.filter((each) => !each.isEnded && isFresh(each));
  const session = chosen(open, step);
  if (session === undefined) return undefined;
  session.usedMs = performance.now();
  const { ok } = await shop.call("POST /sign-out", undefined, { token: session.token });
  if (ok) endSessions(shop, session.name);
  return `${session.name} signs out${ok ? "" : ", which is refused"}`;
};

const isFresh = ({ startedMs }: Session): boolean => Date.now() - startedMs < SESSION_MS.least;

const endAccess: Event = async (shop, step) => {
  const [name, isRemoval] = [nameOf(step), step.choice % 2 === 0];
  if (typeof agentsOf(shop).passwords.get(name) !== "string" || shop.full !== undefined) return undefined;
  await setPassword(shop, name, isRemoval ? null : `the password of step ${shop.world.step}`);
  return `the shop ${isRemoval ? "removes" : "changes the password of"} ${name}`;
};

/** An open session works, within the agent's permissions, and no other one does. */
const work: Event = async (shop, step) => {
  const { world, site } = shop;
  const session = chosen(agentsOf(shop).sessions.toReversed(), { ...step, choice: step.choice % 3 });
  if (session === undefined) return undefined;
  const { name, token, startedMs, isEnded, usedMs } = session;
  const isOver = isEnded || Date.now() - startedMs > SESSION_MS.most;
  const { ok, status } = await site.call("GET /people", undefined, { token });
  if (ok) session.usedMs = performance.now();
  if (isOver && ok && performance.now() - usedMs > CACHED_MS)
    throw new Violation("staff", "a session works after its end", name);
  if (!isOver && !ok && isFresh(session)) throw new Violation("staff", `an open session gets ${status}`, name);
  if (!ok) shop.count("rejected session");
  const { mark } = world.note({ human: step.human, channel: "telegram", isForged: true });
  const forbidden = {
    "POST /messages": { account: "telegram", to: world.addressOf(step.human, "telegram"), text: mark },
    [`DELETE ${pathOf(world.historiesOf(step.human)[0] ?? "nobody")}`]: undefined,
    "PUT /endpoints/own": { pull: true },
  };
  for (const [line, body] of Object.entries(forbidden))
    if ((await site.call(line, body, { token })).ok) throw new Violation("staff", "an agent may do too much", line);
  return `${name} works with a session that is ${isOver ? "over" : "open"}`;
};

/** Two agents use one browser in turn, and then other devices. Each keeps their own name. */
const rename: Event = async (shop, step) => {
  const { sessions, names } = agentsOf(shop);
  const open = sessions.filter((each) => !each.isEnded && isFresh(each));
  const session = chosen(open, step);
  if (session === undefined) return undefined;
  const displayName = `Shift ${shop.world.step}`;
  session.usedMs = performance.now();
  const { ok } = await shop.call("PATCH /me", { displayName }, { token: session.token, allows: [404, 405] });
  if (!ok) return undefined;
  names.set(session.name, displayName);
  for (const each of open.filter(({ name }) => names.has(name))) {
    each.usedMs = performance.now();
    const { body } = await shop.call<{ displayName?: string }>("GET /me", undefined, { token: each.token });
    if (body.displayName !== names.get(each.name)) throw new Violation("staff", "an agent has another name", each.name);
  }
  return `${session.name} takes the name ${displayName}`;
};

/** A temporary agent takes a customer over, and the shop removes that agent with the command. */
const leave: Event = async (shop, step) => {
  const { world, site, staff } = shop;
  const person = chosen(world.historiesOf(step.human), step);
  if (person === undefined || world.hasDamage || shop.full !== undefined) return undefined;
  const name = `temp-${world.step}`;
  await using admin = site.admin();
  await admin.access.putRole(`${name}:agent`, { permissions: PERMISSIONS } as never);
  await admin.access.putUser(name, { roles: [`${name}:agent`] });
  const patch = { handledBy: "human", heldBy: name } as const;
  staff.apply((await shop.call<PersonInfo>(`PATCH ${pathOf(person)}`, patch)).body, patch);
  staff.release(name);
  await site.command("agent", "remove", name);
  return `${name} takes ${person} over, and leaves the shop`;
};

export const AGENT_EVENTS: Events = {
  "choose a name": [1, rename],
  "agent leaves": [1, leave],
  "sign in": [3, signIn],
  "sign out": [1, signOut],
  "end an agent's access": [1, endAccess],
  "work as an agent": [3, work],
};
