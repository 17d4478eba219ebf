import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { run } from "./kubectl.ts";

export interface GitServer extends AsyncDisposable {
  /** Repositories are the subfolders of this folder. */
  readonly root: string;
  readonly url: string;
  /** Commits all files of a repository to `main`, and returns the commit. A tag that exists stays where it is. */
  commit(repository: string, tag?: string): Promise<string>;
}

/** Serves repositories for reading with Git's smart HTTP protocol, the only unencrypted one that Flux supports. */
export async function serveGit(): Promise<GitServer> {
  const host = process.env["CONCORD_E2E_GIT_HOST"] ?? "127.0.0.1";
  const root = temporaryFolder();
  const server = createServer((request, response) => {
    const { pathname, search } = new URL(request.url ?? "", "http://git");
    const env = {
      ...{ PATH: process.env["PATH"], GIT_PROJECT_ROOT: root, GIT_HTTP_EXPORT_ALL: "1" },
      ...{ PATH_INFO: pathname, QUERY_STRING: search.slice(1), REQUEST_METHOD: request.method },
      CONTENT_TYPE: request.headers["content-type"],
      HTTP_CONTENT_ENCODING: request.headers["content-encoding"],
    };
    const backend = new Child("git", ["http-backend"], { env });
    // Latin-1 keeps every byte of a pack.
    backend.process.stdout!.setEncoding("latin1");
    request.pipe(backend.process.stdin!);
    void backend.exited.then(({ out }) => {
      const output = Buffer.from(out, "latin1");
      const end = output.indexOf("\r\n\r\n");
      const lines = output.subarray(0, end).toString().split("\r\n");
      const { Status = "200", ...headers } = Object.fromEntries(
        lines.map((line) => line.split(": ") as [string, string]),
      );
      response.writeHead(Number.parseInt(Status, 10), headers).end(output.subarray(end + 4));
    });
  });
  await once(server.listen(0, host), "listening");
  return {
    root,
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    async commit(repository, tag) {
      const identity = ["-c", "user.name=e2e", "-c", "user.email=e2e@example.com"];
      const git = (...args: string[]) => run("git", ["-C", join(root, repository), ...identity, ...args]);
      await git("init", "--initial-branch=main");
      await git("add", "--all");
      await git("commit", "--allow-empty", "--message=Change");
      if (tag !== undefined && (await git("tag", "--list", tag)) === "") await git("tag", tag);
      return (await git("rev-parse", tag ?? "HEAD")).trim();
    },
    [Symbol.asyncDispose]: () => {
      server.closeAllConnections();
      return server[Symbol.asyncDispose]();
    },
  };
}
