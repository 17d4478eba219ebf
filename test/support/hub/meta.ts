import { expect } from "vitest";
import type { Connector, Exchange, HttpRequest, HttpResponse, Outgoing } from "../../../hub/connectors/connector.ts";

// Fixtures for the unit tests of Meta's connectors. They run a connector's exchanges without any network.

const settings = { token: "t", appSecret: "s", verifyToken: "v", apiUrl: "https://api.example/v27.0" };
export const account = {
  name: "shop",
  hookUrl: undefined,
  hookSecret: "",
  settings: { ...settings, phoneNumberId: "1", pageId: "1", userId: "1" },
};
export const address = "15555550101";
export const MB = 1024 * 1024;

export const letters = (count: number) => "a".repeat(count);
export const choices = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ id: `c${at}`, text: `Choice ${at}` }));
export const link = (name: string, bytes?: number) => ({
  url: `https://files.example/${name}`,
  ...(bytes && { bytes }),
});
export const location = { latitude: 59.9, longitude: 10.7 };
export const template = { name: "order", language: "en" };

/** Runs an exchange. The last response is repeated. */
export function run<Result>(exchange: Exchange<Result>, ...responses: Partial<HttpResponse>[]) {
  const requests: HttpRequest[] = [];
  let step = exchange.next();
  while (!step.done) {
    const response = responses[requests.push(step.value) - 1] ?? responses.at(-1);
    step = exchange.next({ status: 200, headers: {}, text: "", json: {}, ...response });
  }
  return { requests, result: step.value };
}

export const outgoing = (fields: object) => ({ address, part: 0, reference: "ref", ...fields }) as Outgoing;
export const error = (code?: number, subcode?: number) => ({
  status: 400,
  json: { error: { code, error_subcode: subcode } },
});

/** Returns the JSON body of the request for each part of a message. */
export function bodiesOf(connector: Connector, fields: object, part = 0): unknown[] {
  const { requests, result } = run(connector.send(outgoing({ ...fields, part }), account));
  return [requests[0]?.json, ...(result.result === "sent" && result.more ? bodiesOf(connector, fields, part + 1) : [])];
}

export const eventsOf = (connector: Connector, json: unknown, body = "") =>
  connector.receive({ headers: {}, json, body: Buffer.from(body) }, account).events;

/**
 * Asserts how errors are classified. A meaning is the cause of a retry, or `rejected` with the reason and perhaps
 * `unknown`.
 */
export function expectMeanings(connector: Connector, meanings: Record<string, (number | number[])[]>): void {
  for (const [meaning, codes] of Object.entries(meanings))
    for (const [code, subcode] of codes.map((each) => [each].flat())) {
      const { result } = run(connector.send(outgoing({ text: "a" }), account), error(code, subcode));
      const expected = meaning.startsWith("rejected") ? { reason: meaning.split(" ")[1] } : { cause: meaning };
      expect(result).toMatchObject({ ...expected, code: String(code) });
      expect("isUnknown" in result).toBe(meaning.endsWith("unknown"));
    }
}
