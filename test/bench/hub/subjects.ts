import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type * as Library from "../../../hub/history/index.ts";

export const SUBJECTS = ["Concord", "SQLite"] as const;
export type SubjectName = (typeof SUBJECTS)[number];

/** Figures by their label, which includes the unit. */
export type Figures = Record<string, number>;
/** The figures of a section, by column. */
export type Table = Record<string, Figures>;

export interface Sample {
  readonly id?: string;
  readonly conversation: string;
  readonly role: string;
  readonly time?: string;
  readonly text: string;
}

/** The operations that the benchmark compares. */
export interface Subject {
  append(person: string, messages: Sample[]): Promise<unknown>;
  newest(person: string): Promise<readonly unknown[]>;
  get(person: string, id: string): Promise<unknown>;
  /** Counts the messages and characters of each day and role. */
  report(person: string): Promise<readonly unknown[]>;
  /** Moves all messages to their final files. */
  flush(): Promise<void>;
  close(): Promise<void>;
}

const REPORT = "select time::date as day, role, count(*), sum(length(text)) from messages group by day, role";

/** A message with 200 bytes of text. */
export function sample(number: number, id?: string): Sample {
  const text = `Message ${number}: `.padEnd(200, "Where is my parcel? I ordered it last week. ");
  return {
    ...(id === undefined ? {} : { id }),
    conversation: `c${number % 10}`,
    role: number % 2 ? "assistant" : "user",
    text,
  };
}

export function openSubject(name: SubjectName, directory: string, sync: boolean): Promise<Subject> {
  return name === "Concord" ? openConcord(directory, sync) : Promise.resolve(openSqlite(directory, sync));
}

/** Opens the built library, as users run it. */
export async function openHistory(dataDir: string, sync: boolean): Promise<Library.History> {
  const built = new URL("../../../dist/library/history.js", import.meta.url).href;
  const { History } = (await import(built)) as typeof Library;
  return History.open({ dataDir, sync });
}

async function openConcord(dataDir: string, sync: boolean): Promise<Subject> {
  const history = await openHistory(dataDir, sync);
  return {
    append: (person, messages) => history.append(person, messages),
    newest: async (person) => (await history.list(person)).items,
    get: (person, id) => history.get(person, id),
    report: async (person) => (await history.sql(person, REPORT)).rows,
    flush: () => history.flush(),
    close: () => history.close(),
  };
}

/** In WAL mode, FULL syncs each commit, and NORMAL can lose the last commits. Each call is one transaction. */
function openSqlite(directory: string, sync: boolean): Subject {
  const database = new DatabaseSync(join(directory, "messages.db"));
  database.exec(`
    pragma journal_mode = wal;
    pragma synchronous = ${sync ? "full" : "normal"};
    create table if not exists messages (
      position integer primary key, person text, id text, conversation text, role text, time text, text text);
    create unique index if not exists by_id on messages (person, id);
    create index if not exists by_person on messages (person, position);
    create index if not exists by_conversation on messages (person, conversation, position)`);
  const insert = database.prepare("insert into messages values (null, ?, ?, ?, ?, ?, ?)");
  const newest = database.prepare("select * from messages where person = ? order by position desc limit 50");
  const get = database.prepare("select * from messages where person = ? and id = ?");
  const report = database.prepare(
    "select date(time) as day, role, count(*), sum(length(text)) from messages where person = ? group by day, role",
  );
  return {
    append(person, messages) {
      database.exec("begin");
      for (const { id = randomUUID(), conversation, role, time = new Date().toISOString(), text } of messages)
        insert.run(person, id, conversation, role, time, text);
      database.exec("commit");
      return Promise.resolve();
    },
    newest: (person) => Promise.resolve(newest.all(person)),
    get: (person, id) => Promise.resolve(get.get(person, id)),
    report: (person) => Promise.resolve(report.all(person)),
    flush: () => Promise.resolve().then(() => database.exec("pragma wal_checkpoint(truncate)")),
    close: () => Promise.resolve().then(() => database.close()),
  };
}
