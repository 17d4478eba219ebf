import { AuditPage, type AuditQuery } from "../../contract/audit.ts";
import { endpoint, type EndpointGroup, json } from "./endpoint.ts";
import { flag, text, integerParameter } from "./parameters.ts";

const page = endpoint({
  id: "getAudit",
  method: "GET",
  path: "/admin/v1/audit",
  summary: "Returns a page of a member's audit log, up to about 512 KiB",
  query: {
    memberId: text("The member whose log is returned; default: this one. Each member has its own cursors"),
    cursor: text("The previous page's `next`; default: start at the oldest line, or at the newest with `backward`"),
    backward: flag("Returns pages from newest to oldest"),
    sinceMs: integerParameter(
      "Skips files that ended before this time (Unix milliseconds); some older lines may still be returned",
    ),
    untilMs: integerParameter(
      "Skips files that began after this time (Unix milliseconds); some newer lines may still be returned",
    ),
  },
  responses: [json("The lines", AuditPage)],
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
    exchange.send(await services.authorizer.audit.page(exchange.principal(), query, remote));
  },
});

export const AUDIT: EndpointGroup = {
  name: "audit",
  description: "Each member's audit log. Requires the `audit` capability",
  endpoints: [page],
};
