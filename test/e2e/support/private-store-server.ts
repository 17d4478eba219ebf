import { readFileSync } from "node:fs";
import { request as forward } from "node:http";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";

// Runs in a pod (private-store.ts). Like MinIO, it serves buckets and STS at one HTTPS address. Requests for buckets go
// to the real object store, whose keys STS hands out for the token of one ServiceAccount.

const [endpoint = "", accessKey = "", secretKey = "", subject = ""] = process.argv.slice(2);
const tls = {
  cert: readFileSync(new URL("tls.crt", import.meta.url)),
  key: readFileSync(new URL("tls.key", import.meta.url)),
};

const element = (name: string, ...content: string[]): string => `<${name}>${content.join("")}</${name}>`;

function assumeRole(form: URLSearchParams): [status: number, body: string] {
  const claims = Buffer.from(form.get("WebIdentityToken")?.split(".")[1] ?? "", "base64url").toString();
  if (!claims.includes(`"sub":"${subject}"`))
    return [403, element("ErrorResponse", element("Error", element("Code", "AccessDenied")))];
  const credentials = element(
    "Credentials",
    element("AccessKeyId", accessKey),
    element("SecretAccessKey", secretKey),
    element("Expiration", new Date(Date.now() + 3_600_000).toISOString()),
  );
  return [200, element("AssumeRoleWithWebIdentityResponse", element("AssumeRoleWithWebIdentityResult", credentials))];
}

createServer(tls, (request, response) => {
  const { method, url: path, headers } = request;
  if (method === "POST" && path === "/") {
    void text(request).then((form) => {
      const [status, body] = assumeRole(new URLSearchParams(form));
      response.writeHead(status).end(body);
    });
    return;
  }
  const upstream = forward(endpoint, { method, path, headers }, (reply) => {
    reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
  });
  request.pipe(upstream).on("error", () => response.destroy());
}).listen(8443);
