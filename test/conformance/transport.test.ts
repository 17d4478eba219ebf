import { TcpTransport } from "../../node/transport/tcp/transport.ts";
import { PATIENT, transportSuite } from "./transport.suite.ts";

const quiet = { debug: () => undefined, info: () => undefined, warn: () => undefined };

transportSuite("TCP transport", {
  create: (identity, url) =>
    new TcpTransport({ listenUrls: [url ?? "http://127.0.0.1:0"], identity, logger: quiet, limits: PATIENT }),
});
