import { StoreStatus } from "../../contract/rest.ts";
import { storeStatus } from "../calls.ts";
import { json, endpoint, type EndpointGroup } from "./endpoint.ts";

const status = endpoint({
  id: "getStoreStatus",
  method: "GET",
  path: "/api/v1/status",
  summary: "Returns this member's local status, for clients",
  answers: [json("The status", StoreStatus)],
  problems: ["CONCORD_PERMISSION_DENIED"],
  async handle(exchange, _input, { version, configuration, health }) {
    const { services } = exchange;
    const { alarms, ...rest } = await storeStatus({ services, principal: exchange.principal(), version });
    const { revision } = services.header();
    const { maxRequestBytes: valueBytesMax } = configuration;
    const known = health(services.info());
    exchange.send({ ...rest, alarms: [...alarms], revision, valueBytesMax, health: known } satisfies StoreStatus);
  },
});

export const STATUS: EndpointGroup = {
  name: "status",
  description: "The member that serves this request",
  endpoints: [status],
};
