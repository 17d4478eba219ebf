import { setTimeout as sleep } from "node:timers/promises";
import { unzipSync } from "fflate";
import type { TurnContext, TurnPage } from "../../../hub/delivery/turn-schema.ts";
import type { ConversationInfo, MatchPage, Message, Page } from "../../../hub/history/model/schema.ts";
import type { Shop } from "./shop.ts";
import { KEEP_MS } from "./site.ts";
import { chosen, type Event, type Events, type Step } from "./step.ts";
import { type Chats, type ChatUser, type Human, HUMANS, pathOf, type Version, Violation } from "./world.ts";

// These events are those of a chat application. Each human has a tree of versions with an assistant, and is sometimes
// a member of one group. A text is its message's id, and names its step and its human.

const [TRIP, GENERAL] = ["trip", "general"];
const CLUB = pathOf("chat:club");
const ASSISTANT = "/endpoints/assistant";
/** The hub's clock can be wrong by an hour in each direction. */
const SKEW_MS = 2 * 3_600_000;

const own = (human: Human): string => pathOf(`chat:${human}`);
const trip = (human: Human): string => `${own(human)}/conversations/${TRIP}`;
const pathFrom = ({ children, chosen: id }: Version): Version[] =>
  children.flatMap((child) => (child.id === id ? [child, ...pathFrom(child)] : []));
const below = ({ children }: Version): Version[] => children.flatMap((child) => [child, ...below(child)]);
const idsOf = (items: readonly { id: string }[] = []): string[] => items.map(({ id }) => id);
const newUser = (): ChatUser => ({ root: { id: "", children: [] }, sinceMs: Infinity, copies: [] });
const userOf = ({ users }: Chats, human: Human): ChatUser => (users[human] ??= newUser());
const mayHaveExpired = ({ machine }: Shop, sinceMs: number): boolean => sinceMs < machine.channelMs + SKEW_MS - KEEP_MS;

function expectSame(rule: string, actual: unknown, expected: unknown): void {
  const [found, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (found !== wanted) throw new Violation("chat", rule, `${found}, expected ${wanted}`);
}

/** Sends the request of a step with the human's own token. Only this request can be interrupted by a kill. */
type Request = <Body>(line: string, body?: object, allows?: number[]) => ReturnType<typeof Shop.prototype.call<Body>>;

const event =
  (work: (shop: Shop, user: ChatUser, request: Request, step: Step) => ReturnType<Event>): Event =>
  async (shop, step) => {
    const { site, world } = shop;
    let { killAfterMs } = site;
    site.killAfterMs = undefined;
    if (shop.full !== undefined) return undefined;
    await shop.call(`PUT ${ASSISTANT}`, { pull: true, conversations: [TRIP] });
    const user = userOf(world.facts.chats, step.human);
    if (mayHaveExpired(shop, user.sinceMs)) await remove(shop, user, (line) => shop.call(line), step);
    const verbs = ["read", "post", "manage"];
    const { token } = (await shop.call<{ token: string }>(`POST ${own(step.human)}/tokens`, { verbs })).body;
    const request: Request = (line, body, allows = []) => {
      [site.killAfterMs, killAfterMs] = [killAfterMs, undefined];
      return shop.call(line, body, { token, allows });
    };
    return work(shop, user, request, step);
  };

function add(user: ChatUser, parent: Version, id: string): void {
  parent.children.push({ id, children: [] });
  parent.chosen = id;
  user.sinceMs = Math.min(user.sinceMs, Date.now());
}

const resultFor = (answer: string): string => answer.replace("CHAT", "RESULT");

/** The assistant answers the last question, unless the human stops it before or during the answer. */
async function answer(shop: Shop, user: ChatUser, request: Request, { human, choice }: Step): Promise<string> {
  const stop = () => request(`POST ${trip(human)}/stop`);
  const path = pathFrom(user.root);
  /** A kill or a restore can repeat the turns of questions that have been answered. */
  async function next(waitMs: number): Promise<TurnPage["items"]> {
    const { items } = (await shop.call<TurnPage>(`POST ${ASSISTANT}/next`, { quietMs: 0, waitMs })).body;
    const [id] = idsOf(items[0]?.messages);
    const questions = Object.values(shop.world.facts.chats.users).flatMap(({ root }) => below(root));
    if (id === undefined || id === path.at(-1)?.id) return items;
    if (questions.find((each) => each.id === id)?.children.length === 0) return items;
    await shop.call(`POST ${ASSISTANT}/confirm`, { leases: [items[0]!.lease] });
    return next(waitMs);
  }
  const expectNoTurn = async () => expectSame("a stopped answer starts again", await next(20), []);
  if (choice % 5 === 0)
    return stop()
      .then(expectNoTurn)
      .then(() => "stops at once");
  const [turn] = await next(Math.min(shop.waitMs, 20_000));
  if (turn === undefined) throw new Violation("chat", "a question starts no turn", human);
  const { lease } = turn;
  expectSame("a turn has other messages", idsOf(turn.messages), idsOf(path.slice(-1)));
  const { items } = (await shop.call<TurnContext>(`POST ${ASSISTANT}/context`, { lease, limit: 100 })).body;
  const shown = items.flatMap(({ text }) => text.match(/CHAT\w+/g) ?? []);
  expectSame(
    "a model sees another branch",
    shown,
    path.map(({ id, text = id }) => text),
  );
  // Each answer begins with a hidden tool call, which only the model may get back.
  const results = items.flatMap(({ parts = [] }) => parts.flatMap(({ output }) => output ?? []));
  const answers = path.flatMap(({ text }) => (text === undefined ? [] : [resultFor(text)]));
  expectSame("a model gets other results of tools", results, answers);
  const [text, isStopped] = [`CHAT${shop.world.step}a${human}`, choice % 5 === 1];
  const status = isStopped ? "open" : "complete";
  const chunks = [
    { type: "tool-input-available", toolCallId: "call", toolName: "search", input: {} },
    { type: "tool-output-available", toolCallId: "call", output: resultFor(text) },
  ];
  const reply = { lease, text, status, chunks, repeatTools: true };
  add(user, path.at(-1)!, (await shop.call<Message>(`POST ${ASSISTANT}/reply`, reply)).body.id);
  const { body } = await request(`GET ${own(human)}/messages?limit=1000`);
  expectSame("a person gets a hidden result", JSON.stringify(body).match(/RESULT\w+/g) ?? [], []);
  pathFrom(user.root).at(-1)!.text = text;
  if (!isStopped) return shop.call(`POST ${ASSISTANT}/confirm`, { leases: [lease] }).then(() => "gets an answer");
  await stop();
  await shop.site.call(`POST ${ASSISTANT}/reply`, { lease, delta: " too late" });
  await expectNoTurn();
  return "stops the answer";
}

const questionsOf = ({ root }: ChatUser): Version[] => pathFrom(root).filter(({ text }) => text === undefined);

const ask = (isEdit: boolean): Event =>
  event(async (shop, user, request, step) => {
    const path = [user.root, ...pathFrom(user.root)];
    const replaces = isEdit ? chosen(questionsOf(user), step)?.id : undefined;
    const id = `CHAT${shop.world.step}q${step.human}`;
    // The chat's transport sets this mark, because its page shows a failure itself.
    const metadata = { concordChat: true };
    await request(`POST ${own(step.human)}/messages`, { id, conversation: TRIP, text: id, replaces, metadata });
    add(
      user,
      path.find((each) => each.chosen === replaces)!,
      id,
    );
    return `${step.human} asks ${id}${replaces ? ` instead of ${replaces}` : ""}, and ${await answer(shop, user, request, step)}`;
  });

const regenerate = event(async (shop, user, request, step) => {
  const question = chosen(questionsOf(user), step);
  if (question === undefined) return undefined;
  const isAnswered = question.children.some(({ id, text }) => id === question.chosen && text !== undefined);
  await request(`POST ${trip(step.human)}/regenerate`, { message: isAnswered ? question.chosen : question.id });
  const earlier = question.chosen;
  question.chosen = undefined;
  const outcome = await answer(shop, user, request, step);
  question.chosen ??= earlier;
  return `${step.human} asks again for an answer to ${question.id}, and ${outcome}`;
});

const branchesOf = ({ root }: ChatUser) =>
  [root, ...pathFrom(root)].flatMap((fork) =>
    fork.children.flatMap(({ id }) => (id === fork.chosen ? [] : [{ fork, id }])),
  );

const choose = event(async (_, user, request, step) => {
  const { fork, id } = chosen(branchesOf(user), step) ?? {};
  if (fork === undefined) return undefined;
  await request(`POST ${trip(step.human)}/choose`, { message: id });
  fork.chosen = id;
  return `${step.human} chooses ${id}`;
});

const rename = event(async ({ world }, user, request, { human }) => {
  const title = `CHAT${world.step}t${human}`;
  await request(`PATCH ${trip(human)}`, { title });
  Object.assign(user, { title, sinceMs: Math.min(user.sinceMs, Date.now()) });
  return `${human} renames the conversation`;
});

async function remove(_: Shop, user: ChatUser, request: Request, { human }: Step): Promise<string> {
  await request(`DELETE ${trip(human)}`);
  Object.assign(user, { ...newUser(), title: undefined, copies: user.copies });
  return `${human} deletes the conversation`;
}

const look = event(async (_, user, request, { human }) => {
  // A page also ends when the search's time is up, so only the cursor tells whether more follow.
  const found: string[] = [];
  const search = `GET ${own(human)}/search?search=chat&conversation=${TRIP}&limit=3`;
  for (let cursor: string | undefined = ""; cursor !== undefined;) {
    const page: MatchPage = (await request<MatchPage>(`${search}${cursor && `&cursor=${cursor}`}`)).body;
    found.push(...idsOf(page.items));
    cursor = page.cursor;
  }
  expectSame("a search finds another branch", found.reverse(), idsOf(pathFrom(user.root)));
  const files = Object.values(unzipSync((await request(`GET ${own(human)}/export`)).bytes));
  const marks = new Set(
    Buffer.concat(files)
      .toString("latin1")
      .match(/(?<="(?:text|title)":")CHAT\d+[qat][a-z]{3}/g),
  );
  const expected = [
    ...below(user.root).map(({ id, text = id }) => text),
    ...(user.title === undefined ? [] : [user.title]),
  ];
  expectSame("an export has other versions", [...marks].sort(), expected.sort());
  return `${human} searches and exports`;
});

const toggleMember = event(async (shop, _user, _request, { human }) => {
  const { chats } = shop.world.facts;
  const isMember = chats.members.includes(human);
  chats.members = isMember ? chats.members.filter((each) => each !== human) : [...chats.members, human];
  chats.sinceMs = Math.min(chats.sinceMs, Date.now());
  await shop.call(`PATCH ${CLUB}/conversations/${GENERAL}`, { members: chats.members.map((each) => `chat:${each}`) });
  return `${human} ${isMember ? "leaves" : "joins"} the group`;
});

const post = event(async (shop, user, request, { human }) => {
  const { chats } = shop.world.facts;
  const isMember = chats.members.includes(human);
  if ((!isMember && user.copies.length === 0) || mayHaveExpired(shop, chats.sinceMs)) return undefined;
  const id = `CHAT${shop.world.step}g${human}`;
  const { ok } = await request(`POST ${own(human)}/messages`, { id, conversation: GENERAL, text: id }, [403]);
  expectSame("the wrong people can post to a group", ok, isMember);
  for (const member of ok ? chats.members : []) userOf(chats, member).copies.push(id);
  if (ok) {
    const { unread } = (
      await request<ConversationInfo>(`POST ${own(human)}/conversations/${GENERAL}/read`, { message: id })
    ).body;
    expectSame("a member who has read everything has unread messages", unread, 0);
  }
  return `${human} ${ok ? "posts" : "may not post"} ${id}`;
});

/** An erasure outlasts a restore. */
const erase = event(async (shop, _user, _request, { human, choice }) => {
  const isGroup = choice % 3 === 0;
  // The history may not have begun yet.
  await shop.call(`DELETE ${isGroup ? CLUB : own(human)}`, undefined, { allows: [404] });
  shop.promises.forget();
  for (const { chats } of [shop.world.facts, ...shop.backups.map(({ facts }) => facts)]) {
    chats.members = isGroup ? [] : chats.members.filter((each) => each !== human);
    if (!isGroup) chats.users[human] = newUser();
  }
  return `the shop erases ${isGroup ? "the group" : `the chats of ${human}`}`;
});

async function checkUser(shop: Shop, human: Human, user: ChatUser): Promise<void> {
  const { chats } = shop.world.facts;
  const read = async <Body>(path: string) => (await shop.call<Body>(`GET ${path}`)).body;
  const all = (await read<Page<Message>>(`${own(human)}/messages?limit=1000`)).items.toReversed();
  const textsIn = (name: string) =>
    all.flatMap(({ conversation, text = "" }) => (conversation === name && text.startsWith("CHAT") ? [text] : []));
  /** The retention may have removed any part, but adds nothing. */
  const check = (rule: string, actual: string[], expected: string[], sinceMs: number): void =>
    expectSame(
      rule,
      actual,
      mayHaveExpired(shop, sinceMs) ? expected.filter((each) => actual.includes(each)) : expected,
    );
  const { title, branches } = await read<ConversationInfo>(trip(human));
  const live = pathFrom(user.root).map(({ id, text = id }) => text);
  check("a conversation shows another branch", textsIn(TRIP), live, user.sinceMs);
  check("a title is wrong", title ? [title] : [], user.title ? [user.title] : [], user.sinceMs);
  check("a member has the wrong posts", textsIn(GENERAL), user.copies, chats.sinceMs);
  if (!mayHaveExpired(shop, user.sinceMs))
    expectSame("other versions are offered", idsOf(branches).sort(), idsOf(branchesOf(user)).sort());
  if (mayHaveExpired(shop, chats.sinceMs)) return;
  const { group } = await read<ConversationInfo>(`${own(human)}/conversations/${GENERAL}`);
  expectSame(`a membership is wrong`, [human, group !== undefined], [human, chats.members.includes(human)]);
}

/** Waits until every human has what the model says, which copies and repeated erasures reach with a delay. */
export async function checkChats(shop: Shop): Promise<void> {
  const endMs = performance.now() + shop.waitMs;
  for (const human of HUMANS) {
    const user = shop.world.facts.chats.users[human];
    while (user !== undefined)
      try {
        await checkUser(shop, human, user);
        break;
      } catch (error) {
        if (performance.now() > endMs) throw error;
        shop.machine.runJobs();
        await sleep(20);
      }
  }
}

export const CHAT_EVENTS: Events = {
  "chat: ask": [3, ask(false)],
  "chat: edit": [2, ask(true)],
  "chat: regenerate": [2, regenerate],
  "chat: choose a version": [2, choose],
  "chat: rename": [1, rename],
  "chat: delete a conversation": [0.3, event(remove)],
  "chat: search and export": [1, look],
  "chat: join or leave": [2, toggleMember],
  "chat: post to the group": [3, post],
  "chat: erase": [0.6, erase],
};
