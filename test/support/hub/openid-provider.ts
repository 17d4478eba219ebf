import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from "jose";
import type { Fields } from "./hub.ts";

/** An OpenID provider on loopback, with discovery and a key set. */
export async function openIdProvider() {
  const keys: JWK[] = [];
  const state = { isDown: false, downloads: 0 };
  const server = createServer((request, response) => {
    if (state.isDown) return void response.writeHead(503).end();
    if (request.url === "/keys") state.downloads += 1;
    response.end(JSON.stringify(request.url === "/keys" ? { keys } : { issuer: url, jwks_uri: `${url}/keys` }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  /** Creates a key, and returns the function that signs with it. */
  async function newKey(kid: string, isPublished = true) {
    const { publicKey, privateKey } = await generateKeyPair("ES256");
    if (isPublished) keys.push({ ...(await exportJWK(publicKey)), kid });
    return (claims: JWTPayload | Fields) =>
      new SignJWT({ iss: url, exp: Math.floor(Date.now() / 1000) + 3600, ...claims })
        .setProtectedHeader({ alg: "ES256", kid })
        .sign(privateKey);
  }
  return {
    url,
    state,
    newKey,
    sign: await newKey("first"),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
