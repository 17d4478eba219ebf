import { Type } from "typebox";

// Shorthands for the fields of all schemas.

export const CLOSED = { additionalProperties: false } as const;
export const name = (description: string) => Type.String({ minLength: 1, description });
export const text = (description: string) => Type.String({ description });
export const count = (description: string) =>
  Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description });
export const optional = Type.Optional;
