import { dayOf } from "./time.ts";

// The ids that version 0.2.0 gave to messages depend on this file. Add new forms to whatsapp-calendars.ts instead.

export const DATE_ORDERS = ["dmy", "mdy", "ymd"] as const;
export type DateOrder = (typeof DATE_ORDERS)[number];

/** The date and time before a message, as the phone's locale wrote them. */
export interface Stamp {
  readonly date: readonly [string, string, string];
  /** Seconds since midnight, or undefined if the time cannot be read. */
  readonly seconds: number | undefined;
  /** The punctuation of the date. */
  readonly style: string;
  readonly timeFirst: boolean;
  readonly hasSeconds: boolean;
  /** What is written beside the time, such as "pm". */
  readonly word: string;
}

const DATE = String.raw`(?<a>\d{1,4})(?<mark>[./-]) ?(?<b>\d{1,2})\k<mark> ?(?<c>\d{1,4})(?<end>\.?,?)`;
const TIME = String.raw`(?<before>\D{0,20}?)(?<hour>\d{1,2})(?:[:.]| ?h ?)(?<minute>\d\d)(?:[:.](?<second>\d\d))?(?<after>\D{0,20}?)`;
const DATE_FIRST = new RegExp(`^${DATE} ${TIME}$`);
const TIME_FIRST = new RegExp(`^${TIME} ${DATE}$`);

/** Converts a digit of any script to ASCII. Unicode keeps the digits of every script in runs of ten. */
function asciiDigit(digit: string): string {
  let value = 0;
  while (/\p{Nd}/u.test(String.fromCodePoint((digit.codePointAt(0) ?? 0) - value - 1))) value += 1;
  return String(value % 10);
}

/** Removes the differences in digits, spaces and commas between languages. */
export const plainStamp = (text: string): string =>
  text
    .replace(/\p{Cf}/gu, "")
    .replace(/[^\P{Nd}0-9]/gu, asciiDigit)
    .replace(/[\s_]+/g, " ")
    .replace(/[،，]/g, ",")
    .trim();

export function parseStamp(text: string, hoursOf: HoursOf = usualHours): Stamp | undefined {
  const plain = plainStamp(text);
  const dateFirst = DATE_FIRST.exec(plain);
  const groups = (dateFirst ?? TIME_FIRST.exec(plain))?.groups;
  if (!groups) return undefined;
  const { a = "", b = "", c = "", mark = "", end = "", before = "", after = "", minute, second = 0 } = groups;
  const word = wordOf(`${before} ${after}`);
  const hour = hourOf(Number(groups["hour"]), word, hoursOf);
  const valid = hour !== undefined && hour < 24 && Number(minute) < 60 && Number(second) < 60;
  const seconds = valid ? hour * 3600 + Number(minute) * 60 + Number(second) : undefined;
  return { date: [a, b, c], seconds, style: mark + end, timeFirst: !dateFirst, hasSeconds: second !== 0, word };
}

/** Words such as "at" and "o'clock", which do not indicate the half of the day. */
const FILLER = /(?<=^|\s)(?:at|à|às|a las?|alle|um|om|klo?|uhr|h|hs|г|ч|р|в|น)\.?,?(?=\s|$)/giu;
const wordOf = (text: string): string =>
  text
    .replace(FILLER, "")
    .toLowerCase()
    .replace(/[\s.,\p{Cf}]/gu, "");
export const LOCALES =
  `af am ar az bg bn ca cs da de el en es et fa fi fil fr ga gu he hi hr hu id it ja kk kn ko lo lt lv mk ml
  mr ms nb nl pa pl pt ro ru sk sl sq sr sv sw ta te th tr uk ur uz vi zh zh-TW`.split(/\s+/);
const PERIODS = new Map([
  ["am", [5.5]],
  ["vorm", [5.5]],
  ["pm", [17.5]],
  ["nachm", [17.5]],
]);
let localPeriods: Map<string, number[]> | undefined;

/** Returns the hours of the day that a word stands for, or none if it is unknown. */
export type HoursOf = (word: string) => readonly number[];
export const usualHours: HoursOf = (word) =>
  PERIODS.get(word) ?? (localPeriods ??= loadPeriods(LOCALES)).get(word) ?? [];

/** Collects the hours that words such as "오후" and "abends" stand for, from the locale data that phones also use. */
export function loadPeriods(locales: readonly string[]): Map<string, number[]> {
  const periods = new Map<string, number[]>();
  for (const locale of locales) {
    for (const dayPeriod of [undefined, "short"] as const) {
      const clock = { hour: "numeric", minute: "2-digit", hourCycle: "h12", timeZone: "UTC" } as const;
      const format = new Intl.DateTimeFormat(locale, { ...clock, dayPeriod });
      for (let hour = 0; hour < 24; hour += 0.5) {
        const word = wordOf(
          format.formatToParts(hour * 3_600_000).find(({ type }) => type === "dayPeriod")?.value ?? "",
        );
        periods.getOrInsert(word, []).push(Math.floor(hour));
      }
    }
  }
  return periods;
}

function hourOf(hour: number, word: string, hoursOf: HoursOf): number | undefined {
  if (word === "" || hour > 12) return hour;
  const hours = hoursOf(word);
  const distance = (from: number): number => Math.min(...hours.map((to) => 12 - Math.abs(12 - Math.abs(from - to))));
  const early = hour % 12;
  const late = (hour % 12) + 12;
  return distance(early) === distance(late) ? undefined : distance(early) < distance(late) ? early : late;
}

/** Returns the start of a day in UTC, or undefined if there is no such day. The year is as it was written. */
export type DayReader = (year: string, month: number, day: number) => number | undefined;

export const gregorianDay: DayReader = (written, month, day) => {
  const number = Number(written);
  // WhatsApp dates from 2009. Thai phones count years from 543 BC.
  if (written.length <= 2) return number >= 9 && number < 50 ? dayOf(2000 + number, month, day) : undefined;
  const year = number > 2500 ? number - 543 : number;
  return year >= 1970 && year < 2100 ? dayOf(year, month, day) : undefined;
};

export function readDay({ date: [a, b, c] }: Stamp, order: DateOrder, days: DayReader): number | undefined {
  const [year, month, day] = order === "dmy" ? [c, b, a] : order === "mdy" ? [c, a, b] : [a, b, c];
  return days(year, Number(month), Number(day));
}

interface Evidence {
  /** For each order, the first date that can only be read in it. */
  readonly proofs: Map<DateOrder, string>;
  /** The first date whose day and month can be swapped. */
  ambiguous?: string;
  /** The first date, for as long as every date could also begin with its year. */
  yearFirst: string | undefined;
  /** How much more often the last number changed than the first. Days change more often than years. */
  drift: number;
  last: Stamp["date"];
}

/** Works out the order of day, month and year from all dates of a chat. Each style of date has its own order. */
export class Calendar {
  readonly #styles = new Map<string, Evidence>();
  readonly #order: DateOrder | undefined;
  readonly #days: DayReader;

  constructor(order: DateOrder | undefined, days: DayReader) {
    this.#days = days;
    this.#order = order;
  }

  observe(stamp: Stamp, where: string): void {
    const example = `the date ${stamp.date.join(stamp.style[0])} in ${where}`;
    const evidence = this.#styles.getOrInsertComputed(styleOf(stamp), () => ({
      proofs: new Map(),
      yearFirst: example,
      drift: 0,
      last: stamp.date,
    }));
    const [dmy, mdy, ymd] = DATE_ORDERS.map((order) => readDay(stamp, order, this.#days));
    const proof = dmy === mdy ? undefined : mdy === undefined ? "dmy" : dmy === undefined ? "mdy" : undefined;
    if (proof && !evidence.proofs.has(proof)) evidence.proofs.set(proof, example);
    if (!proof && dmy !== mdy) evidence.ambiguous ??= example;
    if (ymd === undefined || stamp.date[0].length > 2) evidence.yearFirst = undefined;
    evidence.drift += Number(stamp.date[2] !== evidence.last[2]) - Number(stamp.date[0] !== evidence.last[0]);
    if ((dmy ?? mdy) === undefined) evidence.drift = Infinity;
    evidence.last = stamp.date;
  }

  /** Returns the reason why the observed dates are ambiguous, if they are. */
  doubt(): string | undefined {
    for (const { proofs, ambiguous, yearFirst, drift } of this.#styles.values()) {
      const open = (drift > 0 ? yearFirst : undefined) ?? (proofs.size === 1 ? undefined : ambiguous);
      if (this.#order === undefined) {
        if (open) return `${open} is ambiguous; set dateOrder (--date-order) to dmy, mdy or ymd`;
      } else if (ambiguous && proofs.size > 0 && !proofs.has(this.#order) && !(this.#order === "ymd" && yearFirst)) {
        return `${[...proofs.values()].join(" and ")} contradicts the date order ${this.#order}; correct dateOrder (--date-order)`;
      }
    }
    return undefined;
  }

  /** Returns the wall-clock time in milliseconds. */
  read(stamp: Stamp): number | undefined {
    const proven = this.#styles.get(styleOf(stamp))?.proofs.keys() ?? [];
    const orders =
      stamp.date[0].length > 2 ? (["ymd"] as const) : [this.#order ?? [], ...proven, "dmy" as const].flat();
    const day = orders.map((order) => readDay(stamp, order, this.#days)).find((each) => each !== undefined);
    return day === undefined || stamp.seconds === undefined ? undefined : day + stamp.seconds * 1000;
  }
}

const styleOf = ({ style, date }: Stamp): string => `${style} ${date[0].length > 2} ${date[2].length > 2}`;
