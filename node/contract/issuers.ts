/** Issuers of JWTs in JSON: an OpenID provider, or the API server of Kubernetes. */
import { Type, type Static } from "typebox";

/** Only those with a public key: every backup would contain a shared secret. */
export const JwtAlgorithm = Type.Enum([
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
]);
export type JwtAlgorithm = Static<typeof JwtAlgorithm>;

const text = (description: string) => Type.String({ minLength: 1, maxLength: 1024, description });

export const Jwk = Type.Object(
  {
    kty: Type.String(),
    kid: Type.Optional(Type.String()),
    alg: Type.Optional(Type.String()),
    use: Type.Optional(Type.String()),
  },
  { additionalProperties: true, description: "A public key as a JSON Web Key (RFC 7517)" },
);
export type Jwk = Static<typeof Jwk>;

export const IssuerRequest = Type.Object(
  {
    url: text("What its tokens have in `iss`. Members never call it"),
    audiences: Type.Array(text("A token needs one of these in `aud`"), { minItems: 1, maxItems: 16 }),
    algorithms: Type.Optional(Type.Array(JwtAlgorithm, { minItems: 1, description: "Default: all that fit a key" })),
    subjectClaim: Type.Optional(text("The claim with the subject, or with a list of subjects; default: sub")),
    keys: Type.Array(Jwk, { minItems: 1, maxItems: 64, description: "Keys that cannot verify a token are left out" }),
  },
  { additionalProperties: false },
);
export type IssuerRequest = Static<typeof IssuerRequest>;

export const IssuerInfo = Type.Object({
  name: Type.String(),
  ...IssuerRequest.properties,
  epoch: Type.Integer({ minimum: 0, description: "Number of its last change, and its ETag" }),
});
export type IssuerInfo = Static<typeof IssuerInfo>;
export const IssuerList = Type.Object({ items: Type.Array(IssuerInfo) });
