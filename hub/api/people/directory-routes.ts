import { ConcordError } from "../../../common/errors.ts";
import { pageOf, PageOptions, PersonInfo, PersonPatch } from "../../history/model/schema.ts";
import { json, type Route, route } from "../route.ts";

/** The operations that list, describe and change people. */
export const DIRECTORY_ROUTES: readonly Route[] = [
  route({
    id: "people",
    method: "GET",
    path: "/v1/people",
    permission: "admin",
    priority: "read",
    summary: "Lists the people who have a history",
    query: PageOptions,
    response: json(pageOf(PersonInfo)),
    handle: ({ engine, query }) => engine.people(query),
  }),
  route({
    id: "getPerson",
    method: "GET",
    path: "/v1/people/{person}",
    permission: "read",
    priority: "read",
    summary: "Describes a person",
    response: json(PersonInfo),
    handle: ({ delivery, names }) => delivery.takeovers.get(names.person),
  }),
  route({
    id: "updatePerson",
    method: "PATCH",
    path: "/v1/people/{person}",
    permission: "write",
    priority: "write",
    summary: "Hands a person to a human, or back to the bots",
    body: PersonPatch,
    response: json(PersonInfo),
    handle: ({ delivery, access, admission, names, body }) =>
      access.audited(
        admission,
        async () => {
          if (admission.caller.person === undefined) return delivery.takeovers.update(names.person, body);
          throw new ConcordError(
            "CONCORD_PERMISSION_DENIED",
            "A person's token cannot set handledBy. Use a user's token",
          );
        },
        undefined,
        ({ handledBy }) => ({ handledBy }),
      ),
  }),
];
