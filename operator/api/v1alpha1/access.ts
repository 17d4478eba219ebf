import { Type, type Static } from "typebox";
import { choice } from "./parts.ts";

const MODES = ["Off", "Observe", "On"] as const;

export const AccessSpec = Type.Object(
  {
    mode: Type.Optional(
      choice(
        MODES,
        "On: every request needs a user with the right for it. Observe: members only count what On would refuse. Both raise the machine version, which cannot be undone. Default: a running or restored cluster keeps its mode; a new one starts with On, or with Off if `tls.client.clientAuthentication` is Optional.",
      ),
    ),
  },
  { description: "Whether members check users and their permissions. A change restarts no member." },
);

export const AccessStatus = Type.Object({ mode: choice(MODES, "Mode that is in force.") });
export type AccessStatus = Static<typeof AccessStatus>;
