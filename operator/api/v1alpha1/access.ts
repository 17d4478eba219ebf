import { Type, type Static } from "typebox";
import { choice } from "./parts.ts";

const MODES = ["Off", "Observe", "On"] as const;

export const AccessSpec = Type.Object(
  {
    mode: Type.Optional(
      choice(
        MODES,
        "On: every request must come from a user with the required permission. Observe: a dry run, in which members only count the requests that On would reject. Both raise the machine version (the version of the stored data format), which cannot be undone. Default: a running or restored cluster keeps its mode; a new one starts with On, or with Off if `tls.client.clientAuthentication` is Optional.",
      ),
    ),
  },
  { description: "Authentication and authorization of clients. Changing it does not restart the members." },
);

export const AccessStatus = Type.Object({ mode: choice(MODES, "The mode currently in effect.") });
export type AccessStatus = Static<typeof AccessStatus>;
