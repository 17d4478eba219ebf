import { Type } from "typebox";
import { clusterName } from "../../config/cluster-name.ts";
import type { Configuration } from "../../config/configuration.ts";
import { linkOf } from "../../config/values.ts";
import { About } from "../../contract/console.ts";
import { ConcordError } from "../../../common/errors.ts";
import { CONSOLE_HEADERS, type ConsoleFiles, CONTENT_TYPES, PAGE } from "../../../common/console-files.ts";
import {
  type EndpointResponse,
  type ApiContext,
  type Endpoint,
  endpoint,
  type EndpointGroup,
  json,
} from "./endpoint.ts";
import type { Exchange } from "./exchange.ts";

export type ConsoleConfiguration = Pick<
  Configuration,
  "enableConsole" | "consoleLabel" | "consoleLinks" | "clusterUid" | "advertiseClientUrls" | "initialClusterToken"
>;

export interface ConsoleContext {
  readonly files: ConsoleFiles;
  readonly configuration: ConsoleConfiguration;
}

const NOT_MODIFIED: EndpointResponse = {
  status: 304,
  description: "The browser's cached copy is current",
  content: {},
};

const redirect = (id: string, path: "/" | "/console"): Endpoint =>
  endpoint({
    id,
    method: "GET",
    path,
    summary: "Redirects to the web console",
    responses: [{ status: 302, description: "The console is at `console/`", content: {} }],
    problems: ["CONCORD_NOT_FOUND"],
    handle(exchange, _input, context) {
      enabled(context);
      // A relative location also works behind a proxy with a path prefix.
      exchange.sendBytes(Buffer.alloc(0), { location: "console/" }, 302);
    },
  });

const page = endpoint({
  id: "getConsole",
  method: "GET",
  path: "/console/",
  summary: "The web console",
  responses: [{ description: "The page", content: { "text/html; charset=utf-8": Type.String() } }, NOT_MODIFIED],
  problems: ["CONCORD_NOT_FOUND"],
  handle: (exchange, _input, context) => sendFile(exchange, PAGE, context),
});

const about = endpoint({
  id: "getConsoleAbout",
  method: "GET",
  path: "/console/about.json",
  summary: "Returns the information that the web console shows before sign-in",
  responses: [json("The cluster name and this member's features", About)],
  handle(exchange, _input, context) {
    // This is served even if the console is disabled, because `concord console` brings its own pages.
    const { configuration } = context.console;
    const body: About = {
      ...clusterName(configuration),
      label: configuration.consoleLabel,
      version: context.version,
      features: exchange.services.authorizer.audit.isReadable ? ["audit"] : [],
      links: configuration.consoleLinks.flatMap((link) => linkOf(link) ?? []),
    };
    exchange.send(body, CONSOLE_HEADERS);
  },
});

const file = endpoint({
  id: "getConsoleFile",
  method: "GET",
  path: "/console/{file}",
  summary: "Scripts, styles and licences of the web console",
  parameters: { file: { description: "Name of the file", schema: Type.String() } },
  responses: [
    {
      description: "The file",
      content: Object.fromEntries(Object.values(CONTENT_TYPES).map((type) => [type, Type.String()])),
    },
    NOT_MODIFIED,
  ],
  problems: ["CONCORD_NOT_FOUND"],
  handle: (exchange, { path }, context) => sendFile(exchange, path.file.toString("latin1"), context),
});

async function sendFile(exchange: Exchange, name: string, context: ApiContext): Promise<void> {
  const { status, headers, body } = await enabled(context).files.respond(name, exchange.request.headers);
  exchange.sendBytes(body, headers, status);
}

function enabled(context: ApiContext): ConsoleContext {
  if (context.console.configuration.enableConsole) return context.console;
  throw new ConcordError(
    "CONCORD_NOT_FOUND",
    "The console is disabled on this member; restart it with --enable-console",
  );
}

export const CONSOLE: EndpointGroup = {
  name: "console",
  description: "The web console. Its files contain no data: the page calls this API with its user's permissions",
  isPublic: true,
  endpoints: [redirect("getRoot", "/"), redirect("getConsoleWithoutSlash", "/console"), page, about, file],
};
