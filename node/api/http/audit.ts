import { AuditPage } from "../../contract/audit.ts";
import { endpoint, type EndpointGroup, json } from "./endpoint.ts";
import { flag, text, wholeNumber } from "./parameters.ts";

const page = endpoint({
  id: "getAudit",
  method: "GET",
  path: "/admin/v1/audit",
  summary: "Returns a page of this member's audit log, about 512 KiB at most",
  query: {
    cursor: text("The field next of the page before; default: from the oldest line; backward, from the newest"),
    backward: flag("Each page is older than the one before it"),
    sinceMs: wholeNumber("Leaves out the files that ended before this time (unix ms); some older lines still come"),
    untilMs: wholeNumber("Leaves out the files that began after this time (unix ms); some newer lines still come"),
  },
  answers: [json("The lines", AuditPage)],
  problems: ["CONCORD_PERMISSION_DENIED", "CONCORD_NO_LEADER", "CONCORD_NOT_FOUND", "CONCORD_FILE_FAILED"],
  async handle(exchange, { query }) {
    exchange.send(await exchange.services.authority.audit.page(exchange.principal(), query));
  },
});

export const AUDIT: EndpointGroup = {
  name: "audit",
  description: "Who did what at this member. Requires the capability audit",
  endpoints: [page],
};
