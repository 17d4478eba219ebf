/** The columns of the table `messages` that are fields of a message. */
export const FIELDS = {
  id: "VARCHAR",
  conversation: "VARCHAR",
  account: "VARCHAR",
  direction: "VARCHAR",
  status: "VARCHAR",
  role: "VARCHAR",
  sender: "VARCHAR",
  text: "VARCHAR",
  position: "BIGINT",
  changed: "BIGINT",
  time: "TIMESTAMPTZ",
  metadata: "JSON",
  content: "JSON",
} as const;

export const TYPES = { ...FIELDS, message: "JSON" } as const;
export type ColumnName = keyof typeof TYPES;
export const COLUMNS = Object.keys(TYPES) as readonly ColumnName[];
