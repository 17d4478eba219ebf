import { deserialize, serialize } from "./protobuf.ts";
import { declarationOf, type MessageSchema, resolveName, schemaOf } from "./schema.ts";

/** A method of a .proto file, with its message codecs. */
export interface MethodDefinition<Request = object, Response = object> {
  /** The gRPC path: `/package.Service/Method`. */
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestType: MessageSchema;
  readonly responseType: MessageSchema;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (response: Response) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}

/** Methods by name. */
export type ServiceDefinition = Readonly<Record<string, MethodDefinition>>;

/** Schemas are built on first use, because most methods are never called. */
export function serviceDefinition(fullName: string): ServiceDefinition {
  const type = (name: string): MessageSchema => schemaOf(resolveName(name, fullName));
  const methods = Object.entries(declarationOf(fullName)?.methods ?? {}).map(
    ([name, method]): [string, MethodDefinition] => {
      let requestType: MessageSchema | undefined;
      let responseType: MessageSchema | undefined;
      const definition: MethodDefinition = {
        path: `/${fullName}/${name}`,
        requestStream: method.requestStream ?? false,
        responseStream: method.responseStream ?? false,
        get requestType() {
          return (requestType ??= type(method.requestType));
        },
        get responseType() {
          return (responseType ??= type(method.responseType));
        },
        requestSerialize: (request) => serialize(definition.requestType, request),
        requestDeserialize: (bytes) => deserialize(definition.requestType, bytes),
        responseSerialize: (response) => serialize(definition.responseType, response),
        responseDeserialize: (bytes) => deserialize(definition.responseType, bytes),
      };
      return [name, definition];
    },
  );
  return Object.fromEntries(methods);
}
