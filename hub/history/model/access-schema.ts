import { type Static, Type } from "typebox";
import { LIMITS } from "./limits.ts";
import { LINKED } from "./schema.ts";
import { CLOSED, name, optional, text } from "./schemas/fields.ts";

// The JSON schemas of tokens, and of the notes that only the staff may read.

/** The longest lifetime of a token. `Revocations` keeps an erasure or a revocation this long. */
export const TTL_SECONDS_MAX = 7 * 24 * 3600;
/** Keeps a token small enough for a header or a URL. */
const TOKEN_CONVERSATIONS = 20;

const verbs = (description: string) =>
  Type.Array(Type.Enum(["read", "post", "manage", "write", "delete", "inspect"]), { minItems: 1, description });
const conversations = optional(
  Type.Array(name("A conversation."), {
    minItems: 1,
    maxItems: TOKEN_CONVERSATIONS,
    description: "The token reaches only these conversations.",
  }),
);

export const TokenRequest = Type.Object(
  {
    verbs: optional(verbs("The actions that the token permits. The default is `read`.")),
    conversations,
    ttlSeconds: optional(
      Type.Integer({ minimum: 1, maximum: TTL_SECONDS_MAX, description: "The lifetime. The default is an hour." }),
    ),
  },
  CLOSED,
);
export type TokenRequest = Static<typeof TokenRequest>;

export const PersonToken = Type.Object({
  token: text("A JWT that grants access only to this person's history."),
  expiresAt: text("When the token expires, in UTC."),
});
export type PersonToken = Static<typeof PersonToken>;

export const SignInRequest = Type.Object(
  {
    name: text("The agent's name."),
    password: Type.String({ writeOnly: true, description: "The agent's password." }),
    device: optional(text("From this agent's last sign-in. It gives attempts that other clients cannot use up.")),
  },
  CLOSED,
);
export type SignInRequest = Static<typeof SignInRequest>;

export const Session = Type.Object({
  token: text("A token with the agent's permissions."),
  expiresAt: text("When the token expires, in UTC."),
  device: text("Keep it for the next sign-in within 30 days. It grants no access."),
});
export type Session = Static<typeof Session>;

/** Describes the caller. If `--auth=off` has ignored the token, it has no fields. */
export const Identity = Type.Object({
  user: optional(name("The Concord user of an application's token.")),
  displayName: optional(text("The name with which the user signs their replies in the console, if they have set one.")),
  tenant: optional(name("The tenant to which the user is confined.")),
  person: optional(name("The person of a person's token.")),
  verbs: optional(verbs("The actions that a person's token permits.")),
  conversations,
  expiresAt: optional(text("When a person's token expires, in UTC.")),
});
export type Identity = Static<typeof Identity>;

export const PermissionsOptions = Type.Object(
  {
    person: optional(name("The exact name of the person whom `write` and `delete` refer to.")),
    account: optional(name("The account that `send` refers to. The default is any account.")),
  },
  CLOSED,
);
export type PermissionsOptions = Static<typeof PermissionsOptions>;

/** Lets a user interface offer only what its user may do. */
export const Permissions = Type.Object({
  write: Type.Boolean({ description: "May change the person and their messages." }),
  delete: Type.Boolean({ description: "May delete the person's messages." }),
  send: Type.Boolean({ description: "May send through the account." }),
  readAll: Type.Boolean({ description: "May list, search and query the people whom they may read." }),
  agent: Type.Boolean({ description: "Has the permission of agents." }),
  readAdmin: Type.Boolean({ description: "May read accounts and endpoints, and outside a tenant the status." }),
  writeAdmin: Type.Boolean({ description: "May change accounts and endpoints." }),
});
export type Permissions = Static<typeof Permissions>;

export const IdentityPatch = Type.Object(
  { displayName: Type.String({ maxLength: 200, description: "An empty name restores the user's own." }) },
  CLOSED,
);

export const NewNote = Type.Object(
  {
    id: optional(name("Makes a retry safe. It is unique among the person's notes. The default is a random one.")),
    text: Type.String({ minLength: 1, maxLength: LIMITS.noteCharacters, description: "Plain text." }),
  },
  CLOSED,
);
export type NewNote = Static<typeof NewNote>;

export const Note = Type.Object({
  id: name("Unique among the person's notes."),
  person: name("The person whom the note is about."),
  text: text("Plain text."),
  time: text("When the note was added, in UTC."),
  author: optional(name("The user who wrote it. It is absent with `--auth=off`.")),
  authorName: optional(text("The author's `displayName` at that time, if they had one.")),
});
export type Note = Static<typeof Note>;

export const NoteList = Type.Object({ items: Type.Array(Note) });
export const NoteOptions = Type.Object({ linked: optional(LINKED) }, CLOSED);
