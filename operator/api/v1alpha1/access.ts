import { Type, type Static } from "typebox";
import { choice } from "./parts.ts";

const MODES = ["Off", "Observe", "On"] as const;
const UNKNOWN_CERTIFICATES = ["Allow", "Reject"] as const;

export const AccessSpec = Type.Object(
  {
    mode: Type.Optional(
      choice(
        MODES,
        "On: every request must come from a user with the required permission. Observe: a dry run, in which members only count the requests that On would reject. Both raise the machine version (the version of the stored data format), which cannot be undone. Default: a running or restored cluster keeps its mode; a new one starts with On.",
      ),
    ),
    unknownCertificates: Type.Optional(
      choice(
        UNKNOWN_CERTIFICATES,
        "What happens to a client certificate whose common name is not a user. Allow: it authenticates as `<cluster>-client`, which can access all keys, unless its user was deleted. Default: Reject in a new cluster. A cluster that allows them keeps doing so, and is unhealthy until this is set.",
      ),
    ),
  },
  {
    description:
      "Authentication and authorization of clients. Changing it does not restart the members, unless that opens the cluster to clients without credentials.",
  },
);

export const AccessStatus = Type.Object({
  mode: choice(MODES, "The mode currently in effect."),
  unknownCertificates: Type.Optional(choice(UNKNOWN_CERTIFICATES, "The rule in effect, unless the mode is Off.")),
  unknownNames: Type.Optional(
    Type.Array(Type.String(), {
      "x-kubernetes-list-type": "atomic",
      description: "The names of unknown certificates that were allowed since the members started.",
    }),
  ),
});
export type AccessStatus = Static<typeof AccessStatus>;
