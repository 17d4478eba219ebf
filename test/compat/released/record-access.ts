import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import {
  accessChanges,
  accessQuestions,
  accessSetup,
  bearer,
  consumerOf,
  JWT_CLAIMS,
  type Secrets,
  TOKEN_REQUESTS,
} from "./access.ts";
import { sendHttp } from "./apis.ts";
import { json, post, remove } from "./http-requests.ts";
import { type ReleasedProgram, startMember } from "./program.ts";
import { moveIntoCheckpoint, type Recorder, revisionAt, ship, writeAll } from "./recorder.ts";

/** Records a data directory and encrypted backups of a cluster with auth on. */
export async function recordAccess(program: ReleasedProgram, recorder: Recorder, directory: string): Promise<void> {
  const { release } = recorder;
  const member = await startMember(program, directory);
  const { url } = member;
  const secrets = await setUp(url);
  await program.library(consumerOf(url));
  await writeAll(url, [json("PUT", "/admin/v1/auth", { mode: "on" })]);
  const asRoot = bearer(secrets.root);
  await moveIntoCheckpoint(url, directory, asRoot);
  const checkpointed = await revisionAt(url, asRoot);

  writeFileSync(`${directory}-token`, secrets.root);
  writeFileSync(release.path("backups/seal-key.txt"), `${randomBytes(32).toString("base64")}\n`);
  const flags = [`--endpoints=${url}`, `--token-file=${directory}-token`];
  const keyFlags = [`--seal-key-file=${release.path("backups/seal-key.txt")}`];
  const stopShipping = await ship(program, release.path("backups/sealed-shipped"), flags, keyFlags);
  await writeAll(url, accessChanges(secrets));
  const saved = await program.concord([
    "snapshot",
    "save",
    release.path("backups/sealed.snap.zst"),
    ...flags,
    ...keyFlags,
  ]);
  if (saved.status !== 0) throw new Error(saved.err);
  await stopShipping(await revisionAt(url, asRoot));

  const questions = accessQuestions(secrets, checkpointed);
  await recorder.record("data/access.jsonl", url, questions, (request) => sendHttp(url, request), asRoot);
  await member.child.stop("SIGKILL");
  recorder.archive(directory, "data/access");
  writeFileSync(release.path("data/secrets.json"), JSON.stringify(secrets));
}

async function setUp(url: string): Promise<Secrets> {
  const { publicKey, privateKey } = await generateKeyPair("EdDSA");
  await writeAll(url, accessSetup({ ...(await exportJWK(publicKey)), kid: "1" }));
  const secrets: Record<string, string> = {};
  for (const [name, request] of Object.entries(TOKEN_REQUESTS)) {
    const [created] = await writeAll(url, [post("/admin/v1/tokens", request)]);
    const { id, token } = created as { readonly id: string; readonly token: string };
    secrets[name] = token;
    if (name === "revoked") await writeAll(url, [remove(`/admin/v1/tokens/${id}`)]);
  }
  secrets["jwt"] = await new SignJWT(JWT_CLAIMS).setProtectedHeader({ alg: "EdDSA", kid: "1" }).sign(privateKey);
  return secrets as Secrets;
}
