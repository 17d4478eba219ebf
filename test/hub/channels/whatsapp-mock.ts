import { graphError, MockGraph } from "./meta-mock.ts";
import { whatsappProblemOf, whatsappTextOf } from "./meta-rules.ts";
import type { MockFile, MockRequest, MockResponse } from "./mock.ts";

const seconds = () => String(Math.floor(Date.now() / 1000));

export const mockTemplate = (name: string, text: string, fields: object = {}) => ({
  name,
  language: "en_US",
  status: "APPROVED",
  category: "UTILITY",
  components: [{ type: "BODY", text }],
  ...fields,
});

/** WhatsApp's Cloud API for one phone number. */
export class MockWhatsApp extends MockGraph {
  readonly id: string;
  /** Uploaded and received files by id. */
  readonly media = new Map<string, MockFile>();
  /** The `wa_id` of each number for which it differs from the number. */
  readonly waIds = new Map<string, string>();
  /** Returns the user id that the response to a send reveals for a number. */
  userIdOf: (number: string) => string | undefined = () => undefined;
  /** Meta puts the country code of the business in front of a number without a plus sign. */
  countryCode = "";
  /** How many of the next download links have already expired. */
  expiredLinks = 0;
  /** The `businessAccountId` under which the templates are listed. `account` leaves it out. */
  readonly businessAccountId = "100000000000002";
  /** The templates, in Meta's format. */
  templates: object[] = [
    mockTemplate("hello_world", "Welcome!"),
    mockTemplate("order_update", "Hi {{1}}, your order {{2}} is on its way."),
    mockTemplate("spring_sale", "Hi {{name}}, our sale has begun.", { category: "MARKETING" }),
    mockTemplate("winter_sale", "It is cold.", { category: "MARKETING", status: "REJECTED" }),
  ];

  constructor(id = "100000000000001") {
    super();
    this.id = id;
  }

  get account() {
    return { type: "whatsapp", phoneNumberId: this.id, ...this.settings };
  }

  /** Wraps the `value` of a change in a delivery. */
  delivery(value: object, field = "messages") {
    const metadata = { display_phone_number: "15555550100", phone_number_id: this.id };
    const changes = [{ value: { messaging_product: "whatsapp", metadata, ...value }, field }];
    return { object: "whatsapp_business_account", entry: [{ id: "100000000000002", changes }] };
  }

  /** Returns the delivery of a text, or of other fields such as `{type: "image", image}`. Sign it with `hook`. */
  message(from: string, content: string | object, id = this.newId("wamid.in")) {
    const fields = typeof content === "string" ? { type: "text", text: { body: content } } : content;
    const contacts = [{ profile: { name: "Ann Example" }, wa_id: from }];
    return this.delivery({ contacts, messages: [{ from, id, timestamp: seconds(), ...fields }] });
  }

  /** Returns the delivery of a receipt for a message that the person saw, by default the last. */
  receipt(address: string, status: string, fields: object = {}, seen = this.seen(address).at(-1)) {
    const reference = seen?.request.fields["biz_opaque_callback_data"];
    const receipt = { id: seen?.channelId, status, timestamp: seconds(), recipient_id: address };
    return this.delivery({ statuses: [{ ...receipt, biz_opaque_callback_data: reference, ...fields }] });
  }

  protected route(request: MockRequest, path: string): MockResponse | undefined {
    if (path === `${this.id}/messages`) return this.#send(request);
    if (path === `${this.businessAccountId}/message_templates`) return this.#listTemplates(request);
    if (path === `${this.id}/media` && request.files["file"] && request.fields["messaging_product"] === "whatsapp") {
      const id = this.newId("5000");
      this.media.set(id, request.files["file"]);
      return { json: { id } };
    }
    const file = this.media.get(path.replace("links/", ""));
    if (path.startsWith("links/"))
      return file ? { headers: { "content-type": file.type }, body: file.content } : { status: 404 };
    const link = file && (this.expiredLinks-- > 0 ? "expired" : path);
    return file && { json: { id: path, url: `${this.url}/links/${link}`, mime_type: file.type } };
  }

  protected recipientOf({ path, fields }: MockRequest): string | undefined {
    const given = path.endsWith("/messages")
      ? ((fields["to"] ?? fields["recipient"]) as string | undefined)
      : undefined;
    const number = given?.startsWith("+") ? given.slice(1) : given && this.countryCode + given;
    return number && (this.waIds.get(number) ?? number);
  }

  protected rateLimited(): MockResponse {
    return graphError(130429, undefined, 429);
  }

  protected override listed(id: string): unknown {
    return { whatsapp_business_api_data: { id } };
  }

  /** Like Meta, it may return fewer than the limit, and gives the last page a cursor too. */
  #listTemplates({ query }: MockRequest): MockResponse {
    const start = Number(atob(query.get("after") ?? ""));
    const end = start + Math.min(Number(query.get("limit") ?? 25), 100);
    const next = end < this.templates.length ? `${this.url}/next` : undefined;
    return { json: { data: this.templates.slice(start, end), paging: { cursors: { after: btoa(`${end}`) }, next } } };
  }

  #send(request: MockRequest): MockResponse {
    const {
      messaging_product,
      status,
      to,
      recipient,
      recipient_type,
      type = "text",
    } = request.fields as Record<string, string>;
    if (messaging_product !== "whatsapp") return graphError(100);
    if (status === "read") return { json: { success: true } };
    const address = this.recipientOf(request);
    const content = request.fields[type] as { id?: string } | undefined;
    if (address === undefined || content === undefined) return graphError(100);
    const isGroup = recipient_type === "group";
    if (to !== undefined && /^\+?\d+$/.test(to) === isGroup) return graphError(131009);
    if (content.id !== undefined && !this.media.has(content.id)) return graphError(131053);
    if (whatsappProblemOf(request.fields) !== undefined) return graphError(100);
    if (type !== "template" && this.closedWindows.has(address)) return graphError(131047);

    const channelId = this.newId("wamid.out");
    this.show(address, { channelId, text: whatsappTextOf(request.fields), request });
    const contact =
      to === undefined
        ? { input: recipient, user_id: recipient }
        : { input: to, ...(!isGroup && { wa_id: address, user_id: this.userIdOf(address) }) };
    return { json: { messaging_product, contacts: [contact], messages: [{ id: channelId }] } };
  }
}
