import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { inspect } from "node:util";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createCa, issueCertificate } from "../../../common/certificates/pki.ts";
import { AddressGuard } from "./addresses.ts";
import { Connections, firstToOpen } from "./connections.ts";
import { HttpClient } from "./http-client.ts";
import { proxyOf, usesProxy } from "./proxy.ts";

async function listening(server: ReturnType<typeof createTlsServer | typeof createServer>): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts a proxy whose tunnels all lead to one port on loopback. */
async function startProxy(target: number, status = 200) {
  const tunnels: string[] = [];
  const server = createServer().on("connect", ({ url, headers }, client: Socket) => {
    tunnels.push(`${url} ${headers["proxy-authorization"] ?? ""}`.trim());
    client.on("error", () => undefined).write(`HTTP/1.1 ${status} Status\r\n\r\n`);
    if (status !== 200) client.end();
    else client.pipe(connect(target, "127.0.0.1").on("error", () => undefined)).pipe(client);
  });
  return { host: `127.0.0.1:${await listening(server)}`, tunnels };
}

async function call(url: string, options: Partial<ConstructorParameters<typeof HttpClient>[0]>): Promise<string> {
  const client = new HttpClient({ isOnLoopback: false, ...options });
  onTestFinished(() => client.close());
  return client.request({ method: "GET", url }, {}).then(({ text }) => text, inspect);
}

describe("a proxy", () => {
  const startApp = () =>
    listening(
      createServer(({ headers }, response) => response.end(`${headers.host} ${headers["proxy-authorization"]}`)),
    );

  it("gets the checked address, or a name that is allowed, and nothing that is private or exempt", async () => {
    const port = await startApp();
    const { host, tunnels } = await startProxy(port);
    const [url, proxy] = [`http://localhost:${port}`, `ann:p%40ss@${host}`];
    for (const each of [url, `http://127.0.0.1:${port}`])
      expect(await call(each, { proxy })).toContain("private address");
    const allowAddresses = ["127.0.0.1", "*.shop.test"];
    expect(await call(url, { proxy, allowAddresses, noProxy: "a.test, localhost" })).toBe(
      `localhost:${port} undefined`,
    );
    expect(tunnels).toEqual([]);

    expect(await call(url, { proxy, allowAddresses })).toBe(`localhost:${port} undefined`);
    expect(await call("http://app.shop.test", { proxy: host, allowAddresses })).toBe("app.shop.test undefined");
    expect(new Set(tunnels)).toEqual(new Set([`127.0.0.1:${port} Basic ${btoa("ann:p@ss")}`, "app.shop.test:80"]));
  });

  it.each([
    [407, "Check the user and the password in --proxy"],
    [403, "If it permits only names, add the name to --allow-addresses"],
  ])("that responds with %i is named without its password", async (status, advice) => {
    const port = await startApp();
    const { host } = await startProxy(port, status);
    const failure = await call(`http://127.0.0.1:${port}/SECRET`, { proxy: `ann:SECRET@${host}`, isOnLoopback: true });
    expect(failure).toContain(`the proxy ${host} responded with ${status}`);
    expect(failure).toContain(advice);
    expect(failure).not.toContain("SECRET");
  });

  it("can use TLS, and the certificate in its tunnel must match the host's name", async () => {
    const ca = await createCa({ commonName: "test", days: 1 });
    const names = { commonName: "shop", days: 1, dnsNames: ["shop.test"], ipAddresses: ["127.0.0.1"] };
    const { certificate: cert, privateKey: key } = await issueCertificate(ca, { ...names, usages: ["serverAuth"] });
    const app = await listening(createTlsServer({ cert, key }, (socket) => socket.end(String(socket.servername))));
    const plain = Number((await startProxy(app)).host.split(":")[1]);
    const front = createTlsServer({ cert, key }, (socket) => {
      socket
        .on("error", () => undefined)
        .pipe(connect(plain, "127.0.0.1").on("error", () => undefined))
        .pipe(socket);
    });
    const connections = new Connections(
      new AddressGuard({ isOnLoopback: false, allowAddresses: ["*.test"] }),
      proxyOf({ proxy: `https://127.0.0.1:${await listening(front)}` }),
      ca.certificate,
    );
    const socket = await connections.open(new URL("https://shop.test"));
    expect(String(await socket.toArray())).toBe("shop.test");
    await expect(connections.open(new URL("https://other.test"))).rejects.toThrow("does not match");
  });

  it.each([
    ["proxy.test", "shop.test", true],
    ["proxy.test", "127.0.0.1", false],
    ["proxy.test", "::1", false],
    ["localhost", "127.0.0.1", true],
  ])("at %s is used for %s: %s", (proxy, host, expected) => {
    expect(usesProxy(proxyOf({ proxy })!, new URL("https://shop.test"), host)).toBe(expected);
  });

  it.each(["socks5://a:SECRET@proxy", "http://a:SECRET@proxy/x.pac", "http://a:1#SECRET@proxy"])(
    "cannot be %s",
    (proxy) => {
      expect(() => proxyOf({ proxy })).toThrow(/^(?!.*SECRET)--proxy is not/);
    },
  );
});

describe("a host with several addresses", () => {
  const [V4, OTHER_V4, V6] = ["192.0.2.1", "192.0.2.2", "2001:db8::1"];
  const failure = (code: string) => Object.assign(new Error(code), { code });

  /** Starts attempts that the test settles. They open no sockets. */
  function race(addresses: string[], deadline = new AbortController().signal) {
    const attempts = new Map<string, PromiseWithResolvers<{ destroy(): void }> & { signal: AbortSignal }>();
    const open = (address: string, signal: AbortSignal) => {
      const attempt = { ...Promise.withResolvers<{ destroy(): void }>(), signal };
      attempts.set(address, attempt);
      signal.addEventListener("abort", () => attempt.reject(signal.reason));
      return attempt.promise;
    };
    return { attempts, first: firstToOpen(addresses, open, deadline) };
  }

  it("is reached at a slow address after the later ones have failed or stayed silent", async () => {
    const { attempts, first } = race([V4, OTHER_V4, V6]);
    await expect.poll(() => [...attempts.keys()], { timeout: 10_000 }).toEqual([V4, V6, OTHER_V4]);
    attempts.get(V6)?.reject(failure("ENETUNREACH"));
    const socket = { destroy: vi.fn() };
    attempts.get(V4)?.resolve(socket);
    expect(await first).toBe(socket);
    expect(attempts.get(OTHER_V4)?.signal.aborted).toBe(true);
    expect(socket.destroy).not.toHaveBeenCalled();
  });

  it("closes a second connection that opens at the same time", async () => {
    const { attempts, first } = race([V6, V4]);
    await expect.poll(() => attempts.size, { timeout: 10_000 }).toBe(2);
    const sockets = [{ destroy: vi.fn() }, { destroy: vi.fn() }];
    for (const [at, address] of [V4, V6].entries()) attempts.get(address)?.resolve(sockets[at]!);
    expect(await first).toBe(sockets[0]);
    expect(sockets[1]?.destroy).toHaveBeenCalled();
  });

  it("fails at the deadline, with a cause other than a missing route", async () => {
    const deadline = new AbortController();
    const { attempts, first } = race([V6, V4], deadline.signal);
    attempts.get(V6)?.reject(failure("ENETUNREACH"));
    await expect.poll(() => attempts.size).toBe(2);
    deadline.abort(failure("ETIMEDOUT"));
    await expect(first).rejects.toThrow("ETIMEDOUT");
  });
});
