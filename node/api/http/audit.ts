import { AuditPage, type AuditQuery } from "../../contract/audit.ts";
import { endpoint, type EndpointGroup, json } from "./endpoint.ts";
import { flag, text, integerParameter } from "./parameters.ts";

const page = endpoint({
  id: "getAudit",
  method: "GET",
  path: "/admin/v1/audit",
  summary: "Returns a page of a member's audit log, about 512 KiB at most",
  query: {
    memberId: text("The member whose log is returned; default: this one. Each member has its own cursors"),
    cursor: text("The field next of the page before; default: from the oldest line; backward, from the newest"),
    backward: flag("Each page is older than the one before it"),
    sinceMs: integerParameter(
      "Leaves out the files that ended before this time (unix ms); some older lines still come",
    ),
    untilMs: integerParameter("Leaves out the files that began after this time (unix ms); some newer lines still come"),
  },
  answers: [json("The lines", AuditPage)],
  problems: [
    "CONCORD_PERMISSION_DENIED",
    "CONCORD_NO_LEADER",
    "CONCORD_NOT_FOUND",
    "CONCORD_FILE_FAILED",
    "CONCORD_MEMBER_NOT_FOUND",
    "CONCORD_TIMEOUT",
    "CONCORD_UNIMPLEMENTED",
  ],
  async handle(exchange, { query: { memberId = "", ...query } }, { monitor }) {
    const { services } = exchange;
    const read = (requested: AuditQuery): Promise<AuditPage> => monitor.auditPage(memberId, requested);
    const remote = memberId === "" || memberId === services.header().memberId ? undefined : { member: memberId, read };
    exchange.send(await services.authority.audit.page(exchange.principal(), query, remote));
  },
});

export const AUDIT: EndpointGroup = {
  name: "audit",
  description: "Who did what at each member. Requires the capability audit",
  endpoints: [page],
};
