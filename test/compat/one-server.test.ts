import { once } from "node:events";
import { appendFileSync, globSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { connect } from "node:tls";
import { Webhook } from "standardwebhooks";
import { Agent, fetch } from "undici";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { startScriptedModel } from "../../examples/scripted-model.ts";
import { unpackArchive } from "../repository/archives.ts";
import { programPath } from "../repository/programs.ts";
import { Child, EXECUTABLE, killChildren } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freePort } from "../support/free-port.ts";
import { auditLines } from "../support/hub/command.ts";
import type { Fields } from "../support/hub/hub.ts";

// Follows docs/hub/one-server.md below a temporary root. The test starts the services in place of systemd and Docker.

const CHECKOUT = join(import.meta.dirname, "../..");
const PAGE = readFileSync(join(CHECKOUT, "docs/hub/one-server.md"), "utf8");
const BLOCKS = Array.from(PAGE.matchAll(/```sh\n(.*?)```/gs), ([, block]) => block!);
const SECRET = `whsec_${btoa("the secret of a test account")}`;
const ANN = { name: "ann", password: "a long enough password" };
const SLOW = { timeout: 60_000, interval: 200 };

/** These stand in for the programs that need root, systemd or Docker. Each request for a service waits for the test. */
const STAND_INS = `
useradd() { :; }
chgrp() { :; }
runuser() { shift 3; "$@"; }
systemctl() { echo "manage $*" >&3; read -r _ <&3; }
docker() {
  case "$2" in
    exec) while [ "$1" != hub ]; do shift; done; shift; (set -a; . /etc/concord-hub/hub.env; "$@") ;;
    run) (set -a; . /etc/concord-hub/hub.env; "$5" "$7") ;;
    *) systemctl "$@" ;;
  esac
}`;

let archive: string;

beforeAll(async () => {
  archive = await unpackArchive(temporaryFolder({ onDisk: true }));
});

interface Service {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

function tool(name: string): string {
  const found = programPath(name);
  if (found === undefined) throw new Error(`Cannot find ${name}. Install it, or add its directory to the PATH`);
  return found;
}

const variablesIn = (text: string): Record<string, string> =>
  Object.fromEntries(Array.from(text.matchAll(/^(\w+)=(.*)$/gm), ([, name, value]) => [name!, value!]));

/** A server's files below a temporary root, with its addresses on loopback. */
class Server {
  readonly root = temporaryFolder();
  readonly recipe = join(this.root, "recipe");
  readonly running = new Map<string, Child>();
  readonly env = { PATH: `${this.root}/bin:${dirname(process.execPath)}:/usr/bin:/bin`, HOME: this.root };
  readonly #platform: "systemd" | "Compose";
  readonly #replacements: readonly (readonly [RegExp, string])[];

  constructor(platform: "systemd" | "Compose", hubPort: number, proxyPort: number, modelUrl: string) {
    this.#platform = platform;
    const [installed, command] =
      platform === "systemd" ? [archive, join(archive, "bin/concord")] : [CHECKOUT, EXECUTABLE];
    const recipe = join(installed, "examples/one-server");
    this.#replacements = [
      [/\/(etc|var)\/(?=concord|caddy|systemd|lib\/concord|backups)/g, `${this.root}$&`],
      [/\/run\/secrets/g, `${this.root}/etc/concord-bot`],
      [/\/opt\/concord\/examples\/one-server/g, this.recipe],
      [/\/opt\/concord/g, installed],
      [/ -[og] concord-hub/g, ""],
      [/(127\.0\.0\.1|0\.0\.0\.0|hub):8480/g, `127.0.0.1:${hubPort}`],
      [/(?<=trusted-proxies=)172\.30\.84\.2\b/g, "127.0.0.1"],
      [/https:\/\/model\.example\.com\/v1\nMODEL=/g, `${modelUrl}\nMODEL=scripted`],
      // Caddy must neither call a public CA nor change this machine's trust store.
      [/admin off/g, "$&\nlocal_certs\nskip_install_trust\nauto_https disable_redirects\nrenew_interval 1s"],
      [/^hub\.example\.com \{/gm, "$&\nbind 127.0.0.1\ntls {\nissuer internal {\nlifetime 12s\n}\n}"],
      [/hub\.example\.com/g, `127.0.0.1:${proxyPort}`],
    ];
    for (const folder of ["recipe", "bin", "etc/systemd/system"]) mkdirSync(this.at(folder), { recursive: true });
    symlinkSync(command, this.at("bin/concord"));
    for (const name of readdirSync(recipe))
      writeFileSync(join(this.recipe, name), this.#local(readFileSync(join(recipe, name), "utf8")));
    expect(this.read("recipe/Caddyfile")).toMatch(/skip_install_trust.*bind 127.0.0.1.*issuer internal/s);
    onTestFinished(killChildren);
  }

  at = (path: string): string => join(this.root, path);
  read = (path: string): string => readFileSync(this.at(path), "utf8");

  /** Runs a block of the manual, and starts and stops the services that it names. */
  async follow(block: string, variables = {}): Promise<string> {
    const shell = new Child("bash", ["-ec", this.#local(`${STAND_INS}\n${block}`)], {
      cwd: this.recipe,
      env: { ...this.env, ...variables },
      stdio: ["pipe", "pipe", "pipe", "pipe"],
      input: `${ANN.password}\n`,
    });
    const requests = shell.process.stdio[3] as Socket;
    for await (const line of createInterface({ input: requests })) {
      const named = line.endsWith("--detach") ? ["bot", "caddy"] : (line.match(/\b(hub|bot|caddy)\b/g) ?? []);
      for (const name of named)
        if (line.includes(" stop ")) expect((await this.running.get(name)!.stop("SIGTERM")).status).toBe(0);
        else await this.start(name);
      requests.write("\n");
    }
    return shell.output();
  }

  async start(name: string): Promise<Child> {
    const { command, env } = await (this.#platform === "systemd" ? this.#unit(name) : this.#container(name));
    const child = new Child(command[0]!, command.slice(1), { cwd: this.root, env: { ...this.env, ...env } });
    this.running.set(name, child);
    if (name === "hub") await child.printed(/The hub is ready/);
    if (name === "caddy") await child.printed(/certificate obtained successfully/);
    return child;
  }

  #local = (text: string): string => this.#replacements.reduce((done, [from, to]) => done.replace(from, to), text);
  #caddy = (): string[] => [tool("caddy"), "run", "--config", this.at("etc/caddy/Caddyfile")];

  #unit(name: string): Promise<Service> {
    if (name === "caddy") return Promise.resolve({ command: this.#caddy(), env: {} });
    const unit = variablesIn(this.read(`etc/systemd/system/concord-${name}.service`).replaceAll("\\\n", ""));
    const env = variablesIn(`${unit["Environment"] ?? ""}\n${readFileSync(unit["EnvironmentFile"]!, "utf8")}`);
    return Promise.resolve({ command: unit["ExecStart"]!.split(/ +/), env });
  }

  async #container(name: string): Promise<Service> {
    const config = new Child(tool("docker-compose"), ["config", "--format=json"], { cwd: this.recipe, env: this.env });
    type Container = { entrypoint?: string[]; command?: string[]; environment?: Service["env"]; ports?: unknown };
    const text = (await config.output()).replaceAll("$$", "$");
    const { services } = JSON.parse(text) as { services: Record<string, Container> };
    expect(Object.keys(services).filter((each) => services[each]!.ports)).toEqual(["proxy"]);
    const { entrypoint, command, environment: env = {} } = services[name === "caddy" ? "proxy" : name]!;
    if (name === "caddy") return { command: this.#caddy(), env };
    // The first night comes at once, and the second never.
    writeFileSync(this.at("bin/sleep"), '#!/bin/sh\n[ "$1" -le 86400 ] && mkdir night 2>&-', { mode: 0o755 });
    return { command: [...(entrypoint ?? (name === "hub" ? ["concord"] : [])), ...command!], env };
  }
}

/** Starts the service of a webhook account, which collects the texts that the hub sends. */
async function startChannel(): Promise<{ url: string; texts: string[] }> {
  const texts: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((message) => response.end(void texts.push((message as { text: string }).text)));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, texts };
}

test.each([
  ["systemd", BLOCKS[1]!, BLOCKS[3]!],
  ["Compose", BLOCKS[2]!, BLOCKS[4]!],
] as const)("the recipe for one server works with %s", { timeout: 240_000 }, async (platform, start, restore) => {
  const say = (text: string): boolean => process.stdout.write(`${platform}: ${text.trim()}\n`);
  const [port, channel] = [await freePort(), await startChannel()];
  const server = new Server(platform, await freePort(), port, await startScriptedModel());
  await server.follow(BLOCKS[0]!);
  writeFileSync(server.at("etc/concord-hub/sms.secret"), SECRET);
  const account = `  sms: { type: webhook, url: "${channel.url}", secret: { file: sms.secret } }\n`;
  appendFileSync(server.at("etc/concord-hub/hub.yaml"), account);
  say(await server.follow(start));
  if (platform === "systemd") {
    const units = globSync(server.at("etc/systemd/system/*"));
    const verified = await new Child(tool("systemd-analyze"), ["verify", ...units]).exited;
    expect([units.length, verified]).toMatchObject([4, { status: 0, err: "" }]);
    say("systemd-analyze verify found nothing in the 4 units");
  }

  // The client has another address than the proxy, and claims a third one.
  const ca = server.read(".local/share/caddy/pki/authorities/local/root.crt");
  const dispatcher = new Agent({ connect: { ca }, localAddress: "127.0.0.2" });
  onTestFinished(() => dispatcher.destroy());
  const url = `https://127.0.0.1:${port}`;
  let token = "";
  const request = (path: string, body?: object, own = {}) => {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json", ...own };
    const init = body && { method: "POST", body: JSON.stringify(body) };
    return fetch(url + path, { dispatcher, headers: { ...headers, "x-forwarded-for": "192.0.2.1" }, ...init });
  };
  const call = async (...given: Parameters<typeof request>) => (await (await request(...given)).json()) as Fields;
  const signIn = async () => (token = (await call("/v1/sign-in", ANN, { origin: url }))["token"] as string);
  const statusOf = async (path: string) => (await request(path).then(async (it) => (await it.text(), it))).status;
  expect(await Promise.all(["/console/", "/metrics", "/readyz"].map(statusOf))).toEqual([200, 404, 404]);
  await signIn();
  await expect
    .poll(() => auditLines({ dataDir: server.at("var/lib/concord-hub/data") }, "--by", "ann"), SLOW)
    .toMatchObject([{ operation: "signIn", from: "127.0.0.2" }]);
  say("ann has signed in, the audit log has her real address, and /metrics is private");

  const ask = async (text: string): Promise<void> => {
    const [body, now] = [{ messages: [{ from: "bob", channelId: text, text }] }, new Date()];
    const signature = new Webhook(SECRET).sign("id", now, JSON.stringify(body));
    const time = String(Math.floor(now.getTime() / 1000));
    await call("/v1/hooks/sms", body, {
      "webhook-id": "id",
      "webhook-timestamp": time,
      "webhook-signature": signature,
    });
    await expect.poll(() => channel.texts.join(), SLOW).toContain(`You wrote: ${text}`);
  };
  const events = (await request("/v1/events")).body!.pipeThrough(new TextDecoderStream());
  await ask("Where is my parcel?");
  let seen = "";
  for await (const chunk of events) if ((seen += chunk).includes("You wrote")) break;
  expect(seen).toContain("Where is my parcel?");
  say("the bot has answered a signed webhook, and an event stream has shown it");

  const visitor = (await call("/v1/people/eve/tokens", { verbs: ["read", "post"] }))["token"] as string;
  const origin = "https://shop.example.com";
  const socket = new WebSocket(`wss://127.0.0.1:${port}/v1/people/eve/events?token=${visitor}`, { ca, origin });
  let frames = "";
  socket.on("message", (data: Buffer) => (frames += data.toString()));
  await once(socket, "open");
  const serial = async (): Promise<string> => {
    const connection = connect({ host: "127.0.0.1", port, ca });
    await once(connection, "secureConnect");
    const { serialNumber } = connection.getPeerCertificate();
    connection.destroy();
    return serialNumber;
  };
  const first = await serial();
  await expect.poll(serial, SLOW).not.toBe(first);
  const chat = { conversation: "support", text: "Hello" };
  await call("/v1/people/eve/messages", chat, { authorization: `Bearer ${visitor}`, origin });
  await expect.poll(() => frames, SLOW).toContain("scripted model");
  socket.terminate();
  say("the certificate was renewed, and a web chat's WebSocket from before that has got the bot's answer");

  say(await (await server.start("backup")).output());
  const [backup] = globSync(server.at("var/backups/concord-hub/2*"));
  await call("/v1/people/late/messages", { text: "After the backup" });
  await server.follow("concord hub erase eve --url=http://127.0.0.1:8480 --data-dir=/var/lib/concord-hub/data");
  say((await server.follow(restore, { backup })).split("\n")[0]!);
  await signIn();
  const people = (await call("/v1/people"))["items"] as { name: string }[];
  expect(people.map(({ name }) => name)).toEqual(["sms:bob"]);
  await ask("Is it still on its way?");
  expect(globSync(server.at("var/**/*.key"))).toEqual([]);
  say("after the restore, ann signs in, the bot answers, eve stays erased, and no key file is in /var");

  await server.running.get("hub")!.stop();
  expect(await statusOf(`/v1/people/eve/events?token=${visitor}`)).toBe(502);
  await server.running.get("caddy")!.printed(/"status":502/);
  expect(server.running.get("caddy")!.err).not.toContain(visitor);
});
