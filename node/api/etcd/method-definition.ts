import type protobuf from "protobufjs/light.js";

/** A method of a .proto file, with its message codecs. */
export interface MethodDefinition<Request = object, Response = object> {
  /** The gRPC path: `/package.Service/Method`. */
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestType: protobuf.Type;
  readonly responseType: protobuf.Type;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (response: Response) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}

/** Methods by name. */
export type ServiceDefinition = Readonly<Record<string, MethodDefinition>>;

/** Decodes 64-bit numbers as decimal strings and enums by name, fills in defaults, and names the set oneof field. */
const FORM: protobuf.IConversionOptions = { longs: String, enums: String, defaults: true, oneofs: true };

/** Message types and their codecs are built on first use, because most methods are never called. */
export function serviceDefinition(
  fullName: string,
  service: protobuf.IService,
  root: () => protobuf.Root,
): ServiceDefinition {
  const type = (name: string): protobuf.Type => (root().lookupService(fullName).parent ?? root()).lookupType(name);
  const methods = Object.entries(service.methods).map(([name, method]): [string, MethodDefinition] => {
    let requestType: protobuf.Type | undefined;
    let responseType: protobuf.Type | undefined;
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
  });
  return Object.fromEntries(methods);
}

function serialize(type: protobuf.Type, message: object): Buffer {
  return type.encode(type.fromObject(message)).finish() as Buffer;
}

function deserialize(type: protobuf.Type, bytes: Buffer): object {
  return type.toObject(type.decode(bytes), FORM);
}
