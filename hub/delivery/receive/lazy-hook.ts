import type { Hook } from "../../connectors/connector.ts";
import { parseJson } from "../http/http-client.ts";

/** A hook whose body is parsed on first use, so that a forged request costs little. */
export class LazyHook implements Hook {
  /**
   * All hooks share this getter. With one getter per hook, V8 would retain each hook and its body until a full
   * collection.
   */
  static readonly #JSON: PropertyDescriptor = {
    enumerable: true,
    get(this: LazyHook): unknown {
      return (this.#json ??= parseJson(this.body));
    },
  };

  readonly headers: Hook["headers"];
  readonly body: Uint8Array;
  declare readonly json: unknown;
  #json: unknown;

  constructor({ headers, body }: Omit<Hook, "json">) {
    this.headers = headers;
    this.body = body;
    // It is an own property, because a connector may copy the hook.
    Object.defineProperty(this, "json", LazyHook.#JSON);
  }
}
