import { connect, type Turn } from "concord-kv/hub";
import { numberIn } from "./whatsapp.ts";

// The bot of `bots.ts`. Its model answers at once. Each message of the parent starts or stops it.

const [url = "", token, handler = ""] = process.argv.slice(2);
const ANSWERS: Record<string, (turn: Turn) => Promise<unknown>> = {
  "no reply": () => Promise.resolve(),
  "a reply": (turn) => turn.reply(turn.text),
  "the history and a streamed reply": async (turn) => {
    await turn.modelMessages({ limit: 20 });
    await turn.reply(turn.text.split(/(?= )/), { format: "markdown" });
  },
};

const hub = await connect({ url, token });
/** The time at which each message's turn began, on the clock that all processes share. */
let starts: [message: number, atMs: number][] = [];
let running: { stop: AbortController; ended: Promise<void> } | undefined;

function answer(turn: Turn): Promise<unknown> {
  const atMs = Number(process.hrtime.bigint()) / 1e6;
  for (const { text = "" } of turn.messages) starts.push([numberIn(text)!, atMs]);
  return ANSWERS[handler]!(turn);
}

async function toggle(): Promise<void> {
  running?.stop.abort();
  await running?.ended;
  const stop = new AbortController();
  running = running ? undefined : { stop, ended: hub.receive("bot", answer, { quietMs: 0, signal: stop.signal }) };
  process.send!(starts);
  starts = [];
}

process.on("message", () => void toggle()).on("disconnect", () => process.exit());
process.send!([]);
