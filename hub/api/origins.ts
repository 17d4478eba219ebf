import type { IncomingMessage, ServerResponse } from "node:http";
import { setCorsHeaders } from "../../node/api/http/cors.ts";
import { printable } from "../../node/api/http/exchange.ts";
import { OwnPages } from "../../node/api/http/own-page.ts";
import { originOf } from "../../node/config/values.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Observation } from "./observability/events.ts";

const EXPOSED_HEADERS =
  "Concord-Added, Concord-Changed, Concord-File, Concord-Replayed, Concord-Unknown-Route, Content-Disposition, " +
  "Concord-Erased-Files, Concord-Erased-Messages, Concord-Found, Concord-Others, Concord-Person, " +
  "Preference-Applied, Retry-After, Warning, X-Request-Id";

/** Decides which web pages may use the hub. WebSockets need this too, because browsers do not apply CORS to them. */
export class Origins {
  readonly #pages: OwnPages;
  readonly #isOpen: boolean;

  /** @param isOpen - whether authentication is off, so that any page in a user's browser could reach the data */
  constructor(allowed: readonly string[], isOpen: boolean) {
    const wrong = allowed.find((origin) => originOf(origin) === undefined);
    if (wrong !== undefined) {
      const message = `--allow-origins has "${printable(wrong)}", expected an origin such as https://app.example.org`;
      throw new ConcordError("CONCORD_CONFIGURATION_INVALID", message);
    }
    this.#pages = new OwnPages({ advertiseClientUrls: [], consoleOrigins: [...allowed] });
    this.#isOpen = isOpen;
  }

  /** Rejects other pages, and sets the CORS headers for an allowed one. */
  check(request: IncomingMessage, response: ServerResponse, observation: Observation): void {
    const { origin, host = "" } = request.headers;
    // A page that embeds a URL sends no Origin. Neither does one whose DNS name was changed to point at this hub.
    if (this.#isOpen) response.setHeader("Cross-Origin-Resource-Policy", "same-origin");
    if (this.#pages.rejection({ host, origin, local: this.#isOpen }) !== undefined) {
      const who = origin === undefined ? `The host name "${printable(host)}"` : `The origin "${printable(origin)}"`;
      // A browser hides the response to a rejected preflight, so the log is the only place to learn the cause.
      observation.detail = `${who} is not allowed. Add it to --allow-origins`;
      throw new ConcordError("CONCORD_PERMISSION_DENIED", observation.detail);
    }
    if (origin !== undefined) setCorsHeaders(request, response, EXPOSED_HEADERS);
  }
}
