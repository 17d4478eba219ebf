import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { type TextName, TEXTS } from "./texts.ts";
import { TRANSLATIONS } from "./translations.ts";

// Reads the script tag's attributes. See docs/reference/widget.md.

const script = document.currentScript as HTMLScriptElement;

export const HUB_URL: string = new URL(".", script.src).href;
export const setting = (name: string): string | undefined => script.getAttribute(`data-${name}`) ?? undefined;

/** The corner of the button and the chat. Offsets are in pixels. */
export interface Position {
  readonly side?: string | undefined;
  readonly offsetX?: number | string | undefined;
  readonly offsetY?: number | string | undefined;
}

export const position: Signal<Position> = signal({
  side: setting("side"),
  offsetX: setting("offset-x"),
  offsetY: setting("offset-y"),
});
export const isHidden: Signal<boolean> = signal(setting("hidden") !== undefined);

/** Returns the language tag of the texts and dates, or undefined for English texts and the browser's dates. */
function readLocale(): string | undefined {
  const given = setting("language");
  const tag = given === "auto" ? document.documentElement.lang || navigator.language : given;
  try {
    return Intl.getCanonicalLocales(tag?.replaceAll("_", "-"))[0];
  } catch {
    return undefined;
  }
}

export const locale: Signal<string | undefined> = signal(readLocale());
// A single-page application can switch its language.
new MutationObserver(() => (locale.value = readLocale())).observe(document.documentElement, {
  attributeFilter: ["lang"],
});

/** The language of the built-in translation that is in use. */
export const language: ReadonlySignal<string | undefined> = computed(() =>
  Object.keys(TRANSLATIONS).find((each) => each === locale.value?.split("-")[0]),
);

/** Returns a UI text, or the site's override for it, with `{}` replaced by `value`. */
export const say = (name: TextName, value: string | number = ""): string =>
  (setting(`text-${name}`) ?? (TRANSLATIONS[language.value ?? ""] ?? TEXTS)[name]).replace("{}", () => String(value));
