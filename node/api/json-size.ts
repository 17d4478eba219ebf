const BYTE = { quote: 0x22, backslash: 0x5c, comma: 0x2c, colon: 0x3a, brace: 0x7b, bracket: 0x5b } as const;
/** A closing brace or bracket follows its opening one by this distance in ASCII. */
const CLOSING = 2;

export interface JsonSize {
  /** At least the number of values. An empty object or array counts twice. */
  readonly values: number;
  /** Number of field names in all objects. */
  readonly names: number;
  readonly depth: number;
}

/** Measures JSON without parsing or validating it, and stops above `valuesMax`. */
export function measureJson(json: Buffer, valuesMax: number): JsonSize {
  let [values, names, level, depth] = [1, 0, 0, 0];
  for (let at = 0; at < json.length && values <= valuesMax; at += 1) {
    const byte = json[at];
    if (byte === BYTE.quote) at = stringEnd(json, at + 1);
    else if (byte === BYTE.comma) values += 1;
    else if (byte === BYTE.colon) names += 1;
    else if (byte === BYTE.brace || byte === BYTE.bracket) {
      values += 1;
      level += 1;
      depth = Math.max(depth, level);
    } else if (byte === BYTE.brace + CLOSING || byte === BYTE.bracket + CLOSING) level -= 1;
  }
  return { values, names, depth };
}

/** Whether one object in the JSON has more than `namesMax` field names. */
export function hasWideObject(json: Buffer, namesMax: number): boolean {
  const outer: number[] = [];
  let names = 0;
  for (let at = 0; at < json.length && names <= namesMax; at += 1) {
    const byte = json[at];
    if (byte === BYTE.quote) at = stringEnd(json, at + 1);
    else if (byte === BYTE.colon) names += 1;
    else if (byte === BYTE.brace) {
      outer.push(names);
      names = 0;
    } else if (byte === BYTE.brace + CLOSING) names = outer.pop() ?? 0;
  }
  return names > namesMax;
}

function stringEnd(json: Buffer, from: number): number {
  let at = from;
  while (at < json.length && json[at] !== BYTE.quote) at += json[at] === BYTE.backslash ? 2 : 1;
  return at;
}
