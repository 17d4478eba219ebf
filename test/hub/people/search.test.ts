import { expect, test } from "vitest";
import { PersonKey } from "../../../hub/history/keys/keys.ts";
import { Cards } from "../../../hub/history/people/cards.ts";
import { matcherFor } from "../../../hub/history/people/search.ts";

/** The person moves to the row of a deleted one first. */
async function finds(query: string, name: string): Promise<boolean> {
  const cards = new Cards();
  for (const [pseudonym, each] of Object.entries({ aa: "deleted", bb: name }))
    cards.put(pseudonym, new PersonKey({ name: each, id: "", secret: "" }), { messages: 0 }, 0);
  cards.delete("aa");
  return cards.matches(0, await matcherFor(query));
}

test.each([
  ["Ann Example", ["ann", "EXA", "example ann", " a  e ", ""], ["nn", "ample", "ann b", "?"]],
  ["Zoë Müller-Lüdenscheidt", ["zoe", "MULLER", "lüd", "mu\u0308ller"], ["ller"]],
  ["Jörg Straße", ["strasse", "STRAẞE", "jorg"], []],
  ["Søren Łukasz Æbelø", ["soren", "lukasz", "aebelo", "SØR"], []],
  ["İbrahim Işık", ["ibrahim", "isik", "IŞIK", "ıbr"], []],
  ["Οδυσσέας", ["ΟΔΥΣ", "οδυσσεας"], []],
  ["Пётр", ["петр"], ["етр"]],
  ["山田太郎", ["山田", "太郎"], ["山太"]],
  ["김민수", ["민수"], ["미"]],
  ["مُحَمَّد", ["محمد"], []],
  ["𝓐𝓷𝓷 ＢＯＢ 🌸", ["ann", "bob", "🌸"], ["🌹"]],
  ["Sean O’Brien", ["obrien", "o'brien", "brien"], []],
  ["ann_example", ["@ann_example", "ann_ex"], []],
  ["web:order-2027-01", ["web:order", "2027-01", "2027"], ["027"]],
  ["my-shop:walter", ["w", "shop", "my-shop:wal"], ["m", "sh"]],
  ["whatsapp:4915123456789", ["whatsapp", "tel:+4915123456789", "https://wa.me/4915123456789"], ["w", "wha"]],
  ["web:1017", ["1017", "web:1017", "101"], ["+1017x", "017"]],
  [
    "whatsapp:4915123456789",
    ["+49 151 23456789", "0049 (151) 234-567-89", "+49 (0)151 23456789", "0151 23456789", "0151/234", "15123456789"],
    ["+1 5123456789", "0152 23456789", "0151 23456780", "sms:+4915123456789", "+49 151 234567890"],
  ],
  ["whatsapp:4915123456789", ["whatsapp:+49 151", "011 49 151 23456789", "٠١٥١٢٣٤٥٦٧٨٩", "\u202a+49 151\u202c"], []],
  ["sms:+1 (415) 555-2671", ["4155552671", "(415) 555-2671", "1-415-555-2671", "+14155552671"], ["+4155552671"]],
  ["whatsapp:79123456789", ["8 (912) 345-67-89"], []],
  ["whatsapp:390612345678", ["06 1234 5678", "06 1234"], []],
  ["whatsapp:5491123456789", ["011 15-2345-6789", "+54 11 2345 6789"], []],
  ["whatsapp:5215512345678", ["55 1234 5678", "+52 55 1234 5678"], []],
  ["whatsapp:551187654321", ["(11) 98765-4321"], []],
])("a search finds %s", async (name, matching, others) => {
  const found = [];
  for (const query of [...matching, ...others]) if (await finds(query, name)) found.push(query);
  expect(found).toEqual(matching);
});
