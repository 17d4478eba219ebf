import { expect, test } from "vitest";
import { isInternational, whatsappAddress } from "./address.ts";

test.each([
  "442079460958",
  "+44 20 7946 0958",
  "0044 20 7946-0958",
  "00 44 20/7946.0958",
  "+44 (0)20 7946 0958",
  "+44(0) 20 7946 0958",
  "(+44) (0)20 7946 0958",
  "+44 (20) 7946–0958",
  " +44\u00a020\u202f7946\u20110958\r\n",
  "\u202a+44 20 7946 0958\u202c",
  "\ufeff\u200e+44 20 7946 0958",
  "＋４４（０）２０　７９４６－０９５８",
  "+٤٤ ٢٠ ٧٩٤٦ ٠٩٥٨",
  "۰۰۴۴۲۰۷۹۴۶۰۹۵۸",
  "+४४ २० ७९४६ ०९५८",
  "+𝟺𝟺 20 7946 0958",
  "tel:+44-20-7946-0958",
  "WhatsApp: +442079460958",
  "wa.me/442079460958",
  "https://wa.me/+442079460958/?text=Order%2017",
  "https://api.whatsapp.com/send?phone=%2B442079460958&text=Hi",
])("reads %j", (typed) => expect(whatsappAddress(typed)).toBe("442079460958"));

test.each([
  ["+55 31 98888-8888", "5531988888888"],
  ["+55 31 8888-8888", "553188888888"],
  ["+52 1 55 5555 0101", "5215555550101"],
  ["+39 06 6982 0000", "390669820000"],
  ["1 (555) 555-0101", "15555550101"],
])("neither adds nor drops a digit of %s", (typed, digits) => expect(whatsappAddress(typed)).toBe(digits));

test.each([
  "US.10000000000000000001",
  "US.ENT.1000a",
  "120363000000000001@g.us",
  "Y2FwaV9ncm91cDoxNTU1NTU1MDEwMDoxMjAzNjMwMDAwMDAwMDAwMDEZD",
])("keeps the id %s", (id) => expect(whatsappAddress(` ${id}\n`)).toBe(id));

test.each([
  ["020 7946 0958", "no country code"],
  ["02079460958", "no country code"],
  ["(0)20 7946 0958", "no country code"],
  ["(555) 555-0101", "no country code"],
  ["555-555-0101", "no country code"],
  ["+0 555 0101 000", "no country code"],
  ["+1234", "4 digits"],
  ["+1 555 555 0101 555 555", "17 digits"],
  ["15555550101.0", "decimal"],
  ["1.5555550101E+10", "not a phone number"],
  ["+1 555 555 0101 ext. 2", "not a phone number"],
  ["+1 555 555 0101²", "not a phone number"],
  ["+15555550101, +15555550102", "not a phone number"],
  ["+1 800 FLOWERS", "not a phone number"],
  ["https://wa.me/message/ABC123", "not a phone number"],
  ["ann", "not a phone number"],
  [" ", "not a phone number"],
])("rejects %j", (typed, cause) => expect(() => whatsappAddress(typed)).toThrow(cause));

test("a number is international only if it has a mark of that", () => {
  const marked = [
    "+45 20 12 34 56",
    "0045 20123456",
    "(+45) 20123456",
    "＋4520123456",
    "tel:+4520123456",
    "wa.me/4520123456",
  ];
  const others = ["4520123456", "45 20 12 34 56", "tel:4520123456", "+US.1234567", "+1234567890123456"];
  expect([...marked, ...others].filter(isInternational)).toEqual(marked);
});
