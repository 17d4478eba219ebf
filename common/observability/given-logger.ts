import type { Logger } from "./log.ts";

const PINO_SERIALIZERS = Symbol.for("pino.serializers");
/** The name of pino's own methods. A replaced method, or one with a `logMethod` hook, has another. */
const PINO_METHOD = "LOG";

/**
 * Returns a program's logger in the form `(message, fields)`. Pino, which is also Fastify's logger, takes the fields
 * first, and would drop them otherwise. A method that the program has changed may already swap them.
 */
export function withMessageFirst<Given extends object | undefined>(logger: Given): Given | Logger {
  if (logger === undefined || !(PINO_SERIALIZERS in logger)) return logger;
  const pino = logger as unknown as Record<keyof Logger, (first: unknown, second: unknown) => void>;
  const at =
    (level: keyof Logger): Logger["info"] =>
    (message, fields) => {
      // Pino keeps the stack of an error only under `err`.
      const { error, ...others } = fields ?? {};
      if (pino[level].name !== PINO_METHOD) pino[level](message, fields);
      else pino[level](error instanceof Error ? { ...others, err: error } : fields, message);
    };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
