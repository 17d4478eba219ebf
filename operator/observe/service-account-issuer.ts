import type { IssuerRequest, Jwk } from "../../node/client/index.ts";
import type { RestClient } from "../runtime/rest-client.ts";

export type SigningKeys = Pick<IssuerRequest, "url" | "keys">;

/**
 * Reads the issuer and signing keys of ServiceAccount tokens, which Kubernetes exposes to every ServiceAccount. The
 * keys come from the API server itself, never from the URL that it advertises, which could point anywhere.
 */
export class ServiceAccountIssuer {
  readonly #client: RestClient;
  readonly #ageMsMax: number;
  #known: { readonly value: SigningKeys; readonly atMs: number } | undefined;

  /** @param ageMsMax - how long all clusters share one response */
  constructor(client: RestClient, ageMsMax: number) {
    this.#client = client;
    this.#ageMsMax = ageMsMax;
  }

  /** @throws Error if the API server does not provide them */
  async get(signal: AbortSignal): Promise<SigningKeys> {
    if (this.#known !== undefined && performance.now() - this.#known.atMs < this.#ageMsMax) return this.#known.value;
    const read = async (path: string): Promise<Record<string, unknown>> =>
      JSON.parse(await this.#client.text(path, { signal })) as Record<string, unknown>;
    const { issuer: url } = await read("/.well-known/openid-configuration");
    const { keys } = await read("/openid/v1/jwks");
    if (typeof url !== "string" || !Array.isArray(keys))
      throw new Error("The discovery response has no issuer or no keys");
    this.#known = { value: { url, keys: keys as Jwk[] }, atMs: performance.now() };
    return this.#known.value;
  }
}
