import { Type } from "typebox";
import { docs, docsFile } from "./docs.ts";
import { json, endpoint, type EndpointGroup } from "./endpoint.ts";

const openApi = endpoint({
  id: "getOpenApi",
  method: "GET",
  path: "/api/openapi.json",
  summary: "This API reference as OpenAPI 3.1",
  responses: [json("The document", Type.Object({ openapi: Type.String() }))],
  handle: (exchange, _input, { openApiDocument }) => exchange.send(openApiDocument()),
});

/** These need no permission, and expose no stored data. */
export const DOCUMENTS: EndpointGroup = {
  name: "documents",
  description: "API documentation",
  isPublic: true,
  endpoints: [openApi, docs, docsFile],
};
