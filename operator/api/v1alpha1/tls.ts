import { Type, type Static } from "typebox";
import { choice, DAY_SECONDS, namespaceName, objectName, reference, written } from "./parts.ts";

/** Also with a star for its first part, and addresses of both kinds. */
const HOST_NAME = String.raw`^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*$|^[0-9A-Fa-f]*:[0-9A-Fa-f:]*:[0-9A-Fa-f:.]*$`;

export const IssuerRef = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 253 }),
    kind: Type.Optional(Type.String({ maxLength: 63, description: "Default Issuer." })),
    group: Type.Optional(Type.String({ maxLength: 253, description: "Default cert-manager.io." })),
  },
  {
    description:
      "Issuer of cert-manager. It signs a certificate authority, with which the operator issues the certificates of members and clients.",
  },
);
export type IssuerRef = Static<typeof IssuerRef>;

const side = {
  durationSeconds: Type.Optional(
    Type.Integer({
      minimum: 3600,
      maximum: 3650 * DAY_SECONDS,
      description: "Lifetime of each certificate. Default 90 days.",
    }),
  ),
  renewBeforeSeconds: Type.Optional(
    Type.Integer({
      minimum: 300,
      maximum: 3650 * DAY_SECONDS,
      description: "How long before its end a certificate is renewed. Default: a third of its lifetime.",
    }),
  ),
  caDurationSeconds: Type.Optional(
    Type.Integer({
      minimum: 7200,
      maximum: 36_500 * DAY_SECONDS,
      description: "Lifetime of the certificate authority. Default ten years.",
    }),
  ),
  caSecretRef: Type.Optional(
    reference(
      "Secret with your own certificate authority: `tls.crt`, `tls.key`, and in `ca.crt` the authorities above it.",
    ),
  ),
  issuerRef: Type.Optional(IssuerRef),
};

const rules = [
  {
    rule: "self.?renewBeforeSeconds.orValue(300) * 2 <= self.?durationSeconds.orValue(7776000)",
    message: "renewBeforeSeconds must be at most half of durationSeconds (90 days if not given)",
  },
  {
    rule: "self.?caDurationSeconds.orValue(315360000) >= self.?durationSeconds.orValue(7776000) * 2",
    message: "caDurationSeconds must be at least twice durationSeconds (90 days if not given)",
  },
  {
    rule: "!has(self.caSecretRef) || !has(self.issuerRef)",
    message: "the authority comes from caSecretRef or from issuerRef, not from both",
  },
];

export const TlsPeerSpec = Type.Object(side, {
  description: "TLS between members.",
  "x-kubernetes-validations": rules,
});

const ClientCopy = Type.Object({
  namespace: namespaceName("Namespace of the application."),
  secretName: Type.Optional(objectName("Name of the Secret in that namespace. Default `<cluster>-client-tls`.")),
});

export const TlsClientSpec = Type.Object(
  {
    ...side,
    serverSecretRef: Type.Optional(
      reference(
        "Secret with the certificate that members present to clients: `tls.crt`, `tls.key`, and in `ca.crt` the authority that verifies it. It must be valid for `*.<cluster>-peers.<namespace>.svc` too. Members use it at once, so clients must trust its authority first. Default: certificates that the operator issues.",
      ),
    ),
    clientAuthentication: Type.Optional(
      choice(
        ["Required", "Optional"],
        "Whether clients must present a certificate of the authority. With Optional, everyone who can reach the members can read and write all keys, unless auth is on. Default: they must, but while auth is on a token is enough.",
      ),
    ),
    extraSubjectAltNames: Type.Optional(
      Type.Array(written(HOST_NAME, "a DNS name or an IP address, without a port", { maxLength: 253 }), {
        maxItems: 32,
        "x-kubernetes-list-type": "set",
        description: "Additional DNS names or IP addresses in the server certificates.",
      }),
    ),
    copies: Type.Optional(
      Type.Array(ClientCopy, {
        maxItems: 64,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["namespace"],
        description:
          "Namespaces whose applications get an up-to-date copy of `<cluster>-client-tls`. Create a Secret there with the annotation `concord.io/client-of: <namespace>/<cluster>`: the operator fills it. A namespace that you remove from this list keeps its last copy.",
      }),
    ),
  },
  { description: "TLS between clients and members.", "x-kubernetes-validations": rules },
);

export const TlsSpec = Type.Object(
  { client: Type.Optional(TlsClientSpec), peer: Type.Optional(TlsPeerSpec) },
  {
    description:
      "TLS is always on. By default the operator issues all certificates, and clients must present one too, or a token.",
  },
);
export type TlsSpec = Static<typeof TlsSpec>;
