/** The domains from which Meta serves Instagram's files. The hub may not store those, so the console loads them there. */
export const MEDIA_DOMAINS = ["fbsbx.com", "fbcdn.net", "cdninstagram.com"];

/** A setting of an account, as the console's form shows it. */
export interface Setting {
  readonly name: string;
  readonly description: string;
  /** The type in its JSON Schema. */
  readonly type: string;
  readonly isSecret: boolean;
  readonly isRequired: boolean;
}

/** The content of `console/about.json`, which needs no token. */
export interface About {
  readonly version: string;
  readonly auth: "on" | "off";
  readonly accountTypes: Readonly<Record<string, readonly Setting[]>>;
}
