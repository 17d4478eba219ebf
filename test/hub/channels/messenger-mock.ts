import { graphError, MockGraph } from "./meta-mock.ts";
import { type MessengerMessage, messengerProblemOf, messengerTextOf } from "./meta-rules.ts";
import type { MockFile, MockRequest, MockResponse } from "./mock.ts";

interface SendRequest {
  recipient?: { id: string };
  sender_action?: string;
  messaging_type?: string;
  tag?: string;
  message?: MessengerMessage;
}

/** Messenger's Send API for one Page. */
export class MockMessenger extends MockGraph {
  readonly id: string;
  /** Uploaded files by id, and received files by name. Anyone can fetch them at `/cdn/<key>`. */
  readonly media = new Map<string, MockFile>();
  /** People whose last message is older than 7 days. */
  readonly closedWeeks = new Set<string>();
  /** Meta has approved the app for the tag HUMAN_AGENT. */
  hasHumanAgent = true;
  /** The profiles of people who have written. Meta has none for an account that was created with a phone number. */
  readonly profiles = new Map<string, { name?: string | null; username?: string }>();
  /** The app may read profiles. */
  hasProfileAccess = true;
  protected readonly object: string = "page";

  constructor(id = "100000000000011") {
    super();
    this.id = id;
  }

  get account(): { type: string } & Record<string, string> {
    return { type: "messenger", pageId: this.id, ...this.settings };
  }

  /** Returns the delivery of an event of a person, such as `{read: {watermark}}`. Sign it with `hook`. */
  event(from: string, fields: object, list = "messaging") {
    const item = { sender: { id: from }, recipient: { id: this.id }, timestamp: Date.now(), ...fields };
    return { object: this.object, entry: [{ id: this.id, time: Date.now(), [list]: [item] }] };
  }

  message(from: string, content: string | object, mid = this.newId("m_in")) {
    return this.event(from, { message: { mid, ...(typeof content === "string" ? { text: content } : content) } });
  }

  /** Returns the delivery of the echo of a message that the person saw, by default the last. */
  echo(address: string, seen = this.seen(address).at(-1)) {
    const { text, attachment, metadata } = (seen?.request.fields as SendRequest).message ?? {};
    const attachments = attachment && [{ type: attachment.type, payload: { url: `${this.url}/cdn/echo` } }];
    const message = {
      mid: seen?.channelId,
      is_echo: true,
      text,
      attachments,
      ...(this.object === "page" && { metadata }),
    };
    return this.event(this.id, { recipient: { id: address }, message });
  }

  protected override handle(request: MockRequest): MockResponse {
    if (!request.path.startsWith("/cdn/")) return super.handle(request);
    const file = this.media.get(request.path.slice("/cdn/".length));
    return file ? { headers: { "content-type": file.type }, body: file.content } : { status: 404 };
  }

  protected route(request: MockRequest, path: string): MockResponse | undefined {
    if (path === `${this.id}/messages`) return this.#send(request);
    if (request.method === "GET" && /^\d+$/.test(path)) return this.#profile(path, request);
    if (path !== `${this.id}/message_attachments` || !request.files["filedata"]) return undefined;
    const id = this.newId("5000");
    this.media.set(id, request.files["filedata"]);
    return { json: { attachment_id: id } };
  }

  protected recipientOf({ path, fields }: MockRequest): string | undefined {
    const { recipient, sender_action: action = "react" } = fields as SendRequest;
    return path.endsWith("/messages") && action.endsWith("react") ? recipient?.id : undefined;
  }

  protected rateLimited(): MockResponse {
    return graphError(613);
  }

  #profile(id: string, { query }: MockRequest): MockResponse {
    const [fields, isPage] = [query.get("fields")?.split(",") ?? [], this.object === "page"];
    if (isPage && fields.includes("username")) return graphError(100);
    if (!this.hasProfileAccess) return isPage ? graphError(100, 33) : graphError(200, undefined, 403);
    const profile = this.profiles.get(id);
    if (profile === undefined) return isPage ? graphError(100, 2018218) : graphError(230, undefined, 500);
    return { json: { id, ...Object.fromEntries(Object.entries(profile).filter(([name]) => fields.includes(name))) } };
  }

  #send(request: MockRequest): MockResponse {
    const { recipient, sender_action, messaging_type, tag, message } = request.fields as SendRequest;
    if (typeof recipient?.id !== "string" || !sender_action === !message) return graphError(100);
    if (!message) return { json: { recipient_id: recipient.id } };
    const upload = message.attachment?.payload.attachment_id;
    if (!messaging_type || messengerProblemOf(message, this.object === "instagram") !== undefined)
      return graphError(100);
    if (upload !== undefined && !this.media.has(upload)) return graphError(100, 2018074);
    if ((tag !== undefined) !== (messaging_type === "MESSAGE_TAG")) return graphError(100);
    if (tag !== undefined && !this.hasHumanAgent)
      return this.object === "page" ? graphError(100, 2018276) : graphError(10, undefined, 403);
    if (this.closedWeeks.has(recipient.id) || (this.closedWindows.has(recipient.id) && tag !== "HUMAN_AGENT"))
      return graphError(10, this.object === "page" ? 2018278 : 2534022);
    const channelId = this.newId("m_out");
    this.show(recipient.id, { channelId, text: messengerTextOf(message), request });
    return { json: { recipient_id: recipient.id, message_id: channelId } };
  }
}

/** The same API with Instagram Login. It counts bytes, returns no `metadata`, and renews tokens. */
export class MockInstagram extends MockMessenger {
  /** A token can be renewed only after its first day. */
  isTokenNew = true;
  protected override readonly object = "instagram";

  constructor(id = "17841400000000001") {
    super(id);
  }

  override get account() {
    return { type: "instagram", userId: this.id, ...this.settings };
  }

  protected override route(request: MockRequest, path: string): MockResponse | undefined {
    if (request.path !== "/refresh_access_token") return super.route(request, path);
    if (this.isTokenNew || request.query.get("grant_type") !== "ig_refresh_token") return graphError(10);
    this.token = this.newId("IGrenewed");
    this.isTokenNew = true;
    return { json: { access_token: this.token, token_type: "bearer", expires_in: 5_184_000 } };
  }
}
