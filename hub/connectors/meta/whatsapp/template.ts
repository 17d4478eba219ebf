import { invalidArgument } from "../../../../common/errors.ts";
import type { Draft } from "../../connector.ts";
import { characters, checkLimit, type Fields } from "../../content.ts";

// The components of a template that hold text. `parts.ts` adds a file or a location as the header.

type Template = NonNullable<Draft["template"]>;

const BODY_CHARACTERS = 32_768;
const HEADER_CHARACTERS = 60;
const MOST_BUTTONS = 10;
const BUTTONS = {
  url: { sub_type: "url", field: "text" },
  reply: { sub_type: "quick_reply", field: "payload" },
  code: { sub_type: "copy_code", field: "coupon_code" },
};

function checkLine(what: string, text: string): void {
  if (/^\s*$|[\n\t]| {5}/.test(text))
    throw invalidArgument(
      `WhatsApp rejects ${what}. Use one line of text without tabs, and with at most 4 spaces in a row`,
    );
}

function textComponent(type: "header" | "body", values: Template["values"] = []): Fields[] {
  const parameters = Object.entries(values).map(([key, text]) => {
    const [owner, limit] = type === "body" ? ["template", BODY_CHARACTERS] : ["header", HEADER_CHARACTERS];
    checkLine(`the ${owner} value ${JSON.stringify(key)}`, text);
    checkLimit("WhatsApp", `A ${owner} value`, characters(text), limit);
    return { type: "text", text, ...(!Array.isArray(values) && { parameter_name: key }) };
  });
  if (type === "header") checkLimit("WhatsApp", "template.header", parameters.length, 1, "values");
  return parameters.length > 0 ? [{ type, parameters }] : [];
}

function buttonComponents(buttons: Template["buttons"] = []): Fields[] {
  const taken = new Set<number>();
  return buttons.map((button, at) => {
    const { type, value, index = at, placeholder } = button;
    const what = `template.buttons[${at}]`;
    if (index >= MOST_BUTTONS || taken.has(index))
      throw invalidArgument(
        `${what} has the index ${index}. Give each button its own place in the template, from 0 to ${MOST_BUTTONS - 1}`,
      );
    taken.add(index);
    checkLine(`${what}.value`, value);
    const { sub_type, field } = BUTTONS[type];
    const parameter = { type: field, [field]: value, ...(placeholder && { parameter_name: placeholder }) };
    return { type: "button", sub_type, index: String(index), parameters: [parameter] };
  });
}

/** Rejects a header that does not match the message's file or location. A file alone needs no `header`. */
function checkHeader({ files = [], location }: Draft, { header }: Template): void {
  if (header === undefined) return;
  const content = files.length > 0 ? "file" : location ? "location" : "text";
  if (header.type !== content)
    throw invalidArgument(
      header.type === "text"
        ? `template.header has the type text, so it cannot show the ${content}. Send that separately`
        : `template.header has the type ${header.type}, but the message has no ${header.type}. Add one`,
    );
  if (header.type !== "text" && header.values !== undefined)
    throw invalidArgument(`A template.header of the type ${header.type} has no placeholders. Remove its values`);
}

/** Throws if WhatsApp would reject a component. */
export function componentsOf(draft: Draft, template: Template): Fields[] {
  checkHeader(draft, template);
  return [
    ...textComponent("header", template.header?.values),
    ...textComponent("body", template.values),
    ...buttonComponents(template.buttons),
  ];
}
