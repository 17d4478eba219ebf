import { dayOf } from "./time.ts";
import {
  DATE_ORDERS,
  type DayReader,
  gregorianDay,
  type HoursOf,
  loadPeriods,
  LOCALES,
  parseStamp,
  plainStamp,
  readDay,
  type Stamp,
  usualHours,
} from "./whatsapp-time.ts";

// Reads the dates of other calendars, and dates with words in them.

/** The calendars, recognized by year. Their ranges since WhatsApp began in 2009 do not overlap. */
const CALENDARS = [
  { name: "roc", from: 100, to: 189 },
  { name: "persian", from: 1387, to: 1429 },
  { name: "islamic-umalqura", from: 1430, to: 1500 },
  { name: "indian", from: 1930, to: 1969 },
] as const;
const calendarOf = (year: number) => CALENDARS.find(({ from, to }) => year >= from && year <= to);

export const dayInAnyCalendar: DayReader = (written, month, day) => {
  const year = Number(written);
  // A Gregorian year has at least two digits, and Danish phones write a Japanese one without its era.
  if (written.length === 1) return undefined;
  // Thai phones shorten the Buddhist year 2569 to 69.
  if (year >= 52 && year < 100) return dayOf(2500 + year - 543, month, day);
  const calendar = calendarOf(year);
  if (calendar === undefined) return gregorianDay(written, month, day);
  try {
    const date = Temporal.PlainDate.from({ calendar: calendar.name, year, month, day }, { overflow: "reject" });
    return date.toZonedDateTime("UTC").epochMilliseconds;
  } catch {
    // The calendar has no such day.
    return undefined;
  }
};

export const isIslamic = ({ date }: Stamp): boolean =>
  date.some((part) => calendarOf(Number(part))?.name === "islamic-umalqura");

/** Returns whether a stamp is earlier than another one, in any order of day and month. */
export function mayPrecede(stamp: Stamp, other: Stamp): boolean {
  const timesOf = (each: Stamp): number[] =>
    DATE_ORDERS.map((order) => (readDay(each, order, dayInAnyCalendar) ?? NaN) + 1000 * (each.seconds ?? 0));
  const others = timesOf(other);
  return timesOf(stamp).some((time, order) => time < (others[order] ?? NaN));
}

let rarePeriods: Map<string, number[]> | undefined;

/**
 * Looks up a day period in any language, because a phone's language may be one that WhatsApp is not translated into.
 */
const hoursInAnyLanguage: HoursOf = (word) => {
  const usual = usualHours(word);
  if (usual.length > 0) return usual;
  const letters = Array.from({ length: 26 }, (_, at) => (10 + at).toString(36));
  rarePeriods ??= loadPeriods(
    Intl.DateTimeFormat.supportedLocalesOf(letters.flatMap((a) => letters.map((b) => a + b))),
  );
  return rarePeriods.get(word) ?? [];
};

const REIWA = "R|Reiwa|令和|레이와|रेइवा|Рэйва|Реива|เรวะ|ر";
const ERA = `${REIWA}|H|Heisei|平成|헤이세이|हेईसेई|Эпоха Хэйсэй|Хаисеи|เฮเซ|ه`;
const JAPANESE_DATE = new RegExp(
  String.raw`^(?:(?<before>${ERA}) ?)?(?<a>\d\d?|元)(?<mark>[./年-]) ?(?<b>\d\d?)(?:[./月-] ?| )(?:(?<inner>${ERA}) ?)?` +
    String.raw`(?<c>\d\d?)(?!\d)日?(?:\.?(?: г\.)? \(?(?<after>${ERA})\)?(?=[, ]))?`,
  "u",
);

/** Replaces a Japanese year with the Gregorian one. Most languages write the era beside the year, but not all. */
function withoutJapaneseEra(plain: string): string {
  const { 0: date = "", groups = {} } = JAPANESE_DATE.exec(plain) ?? {};
  const { before, a = "", mark = "", b, inner, c = "", after, era = before ?? inner ?? after } = groups;
  if (era === undefined) return plain;
  const rest = plain.slice(date.length);
  const yearOf = (year: string): number =>
    (REIWA.split("|").includes(era) ? 2018 : 1988) + (year === "元" ? 1 : Number(year));
  // Azerbaijani, Kazakh and Hindi begin with the era and the day.
  const isDayFirst = /^(?:[RH] \d\d\.\d\d\.\d\d?(?![.\d])|\p{Script=Devanagari})/u.test(plain);
  // Afrikaans, Lithuanian and Canadian French end with the day and the era, and differ from Dutch only in details.
  const isNoYear = yearOf(c) < 2009 || yearOf(c) > new Date().getUTCFullYear();
  const isDayLast =
    /\p{Script=Arabic}/u.test(era) ||
    (mark === "-" && (isNoYear || a.length === 1 || era.length > 1 || rest.includes(" h ")));
  const isYearFirst = before === undefined ? after !== undefined && isDayLast : !isDayFirst;
  const numbers = isYearFirst ? [yearOf(a), b, c] : [a, b, yearOf(c)];
  return mark === "年" ? `${numbers.join("/")} ${rest}` : numbers.join(mark) + rest;
}

const WORD = String.raw`[\p{L}\p{M}][\p{L}\p{M}.]{0,11}`;
const DATE = String.raw`\d{1,4}[./-] ?\d\d?[./-] ?`;
/** An era may be written before the date, before its last number, or after it. */
const ERAS = [`^${WORD} ?(?=${DATE})`, `(?<=${DATE})${WORD} ?(?=\\d)`, `(?<=${DATE}\\d{1,4}\\.?) ${WORD}`].map(
  (source) => new RegExp(source, "u"),
);

/** Parses a stamp whose date consists of numbers, in any calendar. */
export function parseNumericStamp(text: string): Stamp | undefined {
  const plain = withoutJapaneseEra(plainStamp(text))
    .replace(/(\d+) ?[年년] ?(\d\d?) ?[月월] ?(\d\d?) ?[日일] ?/u, "$1/$2/$3 ")
    .replace(/^(\d\d?)([./-])(\d{4})\2(\d\d?)/, "$1$2$4$2$3");
  const stamp = parseStamp(plain);
  if (stamp?.seconds !== undefined) return stamp;
  // The year says which calendar it is, so the name of its era need not be understood.
  const hasEra = ({ date }: Stamp): boolean => date.some((part) => Number(part) > 51 && !/^20\d\d$/.test(part));
  for (const era of ERAS) {
    const bare = era.test(plain) ? parseStamp(plain.replace(era, "")) : undefined;
    if (bare?.seconds !== undefined && hasEra(bare)) return bare;
  }
  return stamp && parseStamp(plain, hoursInAnyLanguage);
}

let months: Map<string, number> | undefined;
const nameOf = (month: string): string => month.toLowerCase().replace(/[.,]/g, "");

/** Collects the names of months. A name that means different months in different languages gets 0, which is no month. */
function loadMonths(): Map<string, number> {
  const numbers = new Map<string, number>();
  for (const locale of LOCALES) {
    for (const month of ["short", "long"] as const) {
      const format = new Intl.DateTimeFormat(locale, { month, day: "numeric", calendar: "gregory", timeZone: "UTC" });
      for (let number = 1; number <= 12; number++) {
        const part = format.formatToParts(Date.UTC(2020, number - 1)).find(({ type }) => type === "month");
        const name = nameOf(part?.value ?? "");
        numbers.set(name, (numbers.get(name) ?? number) === number ? number : 0);
      }
    }
  }
  return numbers;
}

export const NAMED_STYLE = "/named";
const LINK = "(?:de )?";
const NAMED_DATE = new RegExp(
  String.raw`(?<![\d:.])(?:(?<day>\d\d?)\.? ${LINK}(?<month>${WORD})|(?<first>${WORD}) (?<then>\d\d?)(?![\d:]))` +
    String.raw`(?:,? ${LINK}(?<year>\d{4}))?`,
  "gu",
);

/** Parses a stamp with the name of a month, as phones wrote it until 2015. A date without a year cannot be read. */
export function parseNamedStamp(text: string): Stamp | undefined {
  const plain = plainStamp(text);
  for (const { 0: date, groups = {} } of plain.matchAll(NAMED_DATE)) {
    const { first = "", then = "", month = first, day = then, year = "0000" } = groups;
    const number = (months ??= loadMonths()).get(nameOf(month));
    const stamp = number === undefined ? undefined : parseStamp(plain.replace(date, `${year}/${number}/${day}`));
    if (stamp) return { ...stamp, style: NAMED_STYLE, timeFirst: false };
  }
  return undefined;
}
