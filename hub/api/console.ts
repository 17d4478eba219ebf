import { CONSOLE_HEADERS, ConsoleFiles, PAGE } from "../../common/console-files.ts";
import { packagePath, VERSION } from "../../common/package.ts";
import { type About, MEDIA_DOMAINS, type Setting } from "./about.ts";
import { AccountRequest } from "../delivery/schema.ts";
import type { Exchange } from "./exchange.ts";
import type { PublicRoute } from "./route.ts";

const files = new ConsoleFiles(packagePath("dist/hub-console"));
/** Stored photos and voice notes are shown from blobs, which only the console's own script can create. */
const MEDIA = ["blob:", ...MEDIA_DOMAINS.map((domain) => `https://*.${domain}`)].join(" ");
const POLICY = CONSOLE_HEADERS["content-security-policy"].replace("img-src", `media-src ${MEDIA}; img-src ${MEDIA}`);
/** Pages of other sites load the widget. Its URL never changes, so browsers check it again after ten minutes. */
const WIDGET_HEADERS = {
  "cross-origin-resource-policy": "cross-origin",
  "access-control-allow-origin": "*",
  "cache-control": "public, max-age=600, stale-while-revalidate=86400",
};

/** The routes of the console and the widget. They hold no data and need no token, and the OpenAPI document omits them. */
export const CONSOLE_ROUTES: readonly PublicRoute[] = Object.entries<PublicRoute["handle"]>({
  "/": redirect,
  "/console": redirect,
  "/console/": ({ exchange }) => sendFile(exchange, PAGE),
  "/console/about.json": ({ access, delivery }): About => ({
    version: VERSION,
    auth: access.isOff ? "off" : "on",
    accountTypes: Object.fromEntries(
      delivery.accounts.connectors.map(({ name, settings }) => [name, formOf(settings)]),
    ),
  }),
  "/console/{file}": ({ exchange, names }) => sendFile(exchange, names["file"] ?? ""),
  "/widget.js": ({ exchange }) => sendFile(exchange, "widget.js", WIDGET_HEADERS),
}).map(([path, handle]) => {
  const summary = "Serves the console";
  return { id: "console", method: "GET", path, permission: "public", priority: "probe", summary, status: 200, handle };
});

/** The location is relative, so that it also works behind a path prefix. */
function redirect({ exchange }: { exchange: Exchange }): void {
  exchange.response.statusCode = 302;
  exchange.setHeader("Location", "console/");
}

async function sendFile({ request, response }: Exchange, name: string, own: object = {}): Promise<void> {
  const { status, headers, body } = await files.respond(name, request.headers);
  response
    .writeHead(status, { ...headers, "content-security-policy": POLICY, ...own, "content-length": body.length })
    .end(body);
}

interface FieldSchema {
  readonly type?: string;
  readonly description?: string;
  readonly readOnly?: boolean;
  readonly writeOnly?: boolean;
}

/** Lists the fields of an account's form, without defaults and examples, which a loaded connector may keep private. */
function formOf(settings: { properties?: object; required?: string[] }): Setting[] {
  const { type: _, ...common } = AccountRequest.properties;
  return Object.entries<FieldSchema>({ ...settings.properties, ...common })
    .filter(([, { readOnly }]) => readOnly !== true)
    .map(([name, { type = "JSON", description = "", writeOnly = false, ...rest }]) => {
      const isRequired = settings.required?.includes(name) === true && !("default" in rest);
      return { name, description, type, isSecret: writeOnly, isRequired };
    });
}
