import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "playwright-core";
import { visit, type Visitor } from "../scenes/tour.ts";
import { connect } from "../../../hub/client/index.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { button, field } from "./hub.ts";
import { proxyBelow } from "./proxy.ts";
import type { Profile } from "./tabs.ts";

export const conversation = "support";

/** Three shops. Each has a page, its styles, and the attributes of its script tag. */
const SHOPS = {
  plain: {
    html: 'lang="en"',
    body: "<h1>Nordlys Outdoor</h1><p>Jackets and boots for long winters.</p>",
    css: ":root { color-scheme: light dark } main { margin: 12vh 8vw; font: 1.2rem system-ui }",
    data: "",
  },
  hostile: {
    html: 'lang="en"',
    body: "<h1>MEGA DEALS</h1><p>Everything must go.</p>",
    css: `html { font-size: 6px !important; background: #2a0845 } body { transform: translateX(0); height: 200px; overflow: hidden }
      * { color: #ffe14d !important; font: italic 700 26px/2 serif !important; letter-spacing: 3px !important;
        text-transform: uppercase !important; text-align: center !important; box-sizing: content-box !important; --text: red }
      button, div, textarea, dialog, concord-chat { display: none !important; opacity: 0.2 !important }
      :not(html, body, p)::before { content: "★"; display: block } ::backdrop { background: red }`,
    data: 'data-accent="gold" data-text-title="Mega Deals help"',
  },
  arabic: {
    html: 'lang="ar" dir="rtl"',
    body: "<h1>متجر الواحة</h1><p>تمور وقهوة تصل إلى باب بيتك.</p>",
    css: "html { background: #f6efe2; color: #3b2f1e } main { margin: 12vh 8vw; font: 1.3rem serif }",
    data: 'data-accent="#0b6b53" data-language="auto" data-text-title="خدمة العملاء"',
  },
};
export type ShopName = keyof typeof SHOPS;

async function urlOf(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Serves the shops under a strict content security policy. Their hub has another origin and a path prefix. */
export async function startShops() {
  const route = { person: "", calls: 0, fail: undefined as ((response: ServerResponse) => unknown) | undefined };
  const site = createServer(({ url = "" }, response) => {
    if (url === "/token") {
      route.calls += 1;
      if (route.fail !== undefined) return void route.fail(response);
      const issuing = hub.createToken(route.person, { verbs: ["read", "post"], conversations: [conversation] });
      return void issuing.then((token) => response.end(JSON.stringify(token)));
    }
    const [name = "", extension] = url.slice(1).split(".");
    if (!(name in SHOPS)) return void response.writeHead(404).end();
    const { html, body, css, data } = SHOPS[name as ShopName];
    if (extension === "css") return void response.writeHead(200, { "content-type": "text/css" }).end(css);
    const policy = `default-src 'none'; style-src 'self'; script-src ${origin}; img-src blob:; require-trusted-types-for 'script'; connect-src 'self' ${origin} ${origin.replace("http", "ws")}`;
    response.writeHead(200, { "content-type": "text/html; charset=utf-8", "content-security-policy": policy });
    response.end(`<!doctype html><html ${html}><meta name="viewport" content="width=device-width"><title>Shop</title>
      <link rel="stylesheet" href="${name}.css"><script src="${origin}/chat/widget.js" ${data}></script><main>${body}</main>`);
  });
  const url = await urlOf(site);
  const server = await startTestHub({ api: { allowOrigins: [url] } });
  const proxy = proxyBelow("/chat", server);
  const origin = await urlOf(proxy);
  const hub = await connect({ url: server.url, token: server.token });
  await hub.putEndpoint("bot", { pull: true });
  /** Leases the next turn of `person`, and skips those of others. */
  async function turnOf(person: string) {
    for (;;)
      for (const turn of (await hub.next("bot", { quietMs: 0, limit: 1 })).items) {
        if (turn.person === person) return turn;
        await hub.confirm("bot", { leases: [turn.lease] });
      }
  }
  return {
    hub,
    route,
    turnOf,
    /** Opens a shop's page, whose token route takes the visitor for `person`. */
    async tab({ context }: Profile, name: ShopName, person: string) {
      Object.assign(route, { person, calls: 0, fail: undefined });
      const page = await context.newPage();
      await page.goto(`${url}/${name}`);
      return page;
    },
    /** Answers the next turn of `person`, and returns that turn. */
    async answer(person: string, reply: { text: string; choices?: { id?: string; text: string; url?: string }[] }) {
      const turn = await turnOf(person);
      await hub.reply("bot", { lease: turn.lease, format: "markdown", ...reply });
      await hub.confirm("bot", { leases: [turn.lease] });
      return turn;
    },
    async [Symbol.asyncDispose]() {
      await hub.close();
      await server[Symbol.asyncDispose]();
      for (const each of [site, proxy]) each.close().closeAllConnections();
    },
  };
}
export type Shops = Awaited<ReturnType<typeof startShops>>;

export async function write(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox").fill(text);
  await page.keyboard.press("Enter");
}

/** Returns a PNG of a parcel. */
async function photo(page: Page): Promise<Buffer> {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 480, height: 280 });
    const pen = canvas.getContext("2d")!;
    const boxes = {
      "#cfe3ee": [0, 0, 480, 280],
      "#c8955c": [140, 70, 200, 160],
      "#f1dfc0": [224, 70, 32, 70],
    } as const;
    for (const [colour, [x, y, width, height]] of Object.entries(boxes))
      Object.assign(pen, { fillStyle: colour }).fillRect(x, y, width, height);
    return canvas.toDataURL();
  });
  return Buffer.from(url.split(",")[1]!, "base64");
}

const SCENES: Record<ShopName, (shops: Shops, page: Page, person: string) => Promise<void>> = {
  async plain(shops, page, person) {
    await write(page, "Where is my order?");
    await shops.answer(person, {
      text: "Order **4711** left our warehouse today:\n\n- Fjell jacket, size M\n- Wool socks, 2 pairs\n\nIt arrives on *Friday*. See our [delivery terms](https://shop.example/terms).",
      choices: [
        { id: "address", text: "Change address" },
        { id: "human", text: "Talk to a person" },
        { text: "Track it", url: "https://shop.example/track" },
      ],
    });
    await shops.hub.append(person, {
      conversation,
      role: "assistant",
      sender: "Maria",
      text: "I am here if you need me.",
    });
    await page.getByText("if you need me").waitFor();
  },
  async hostile(shops, page, person) {
    const files = [
      { name: "parcel.png", mimeType: "image/png", buffer: await photo(page) },
      { name: "receipt-4711.pdf", mimeType: "application/pdf", buffer: Buffer.from("%PDF") },
    ];
    await page.locator("[type=file]").setInputFiles(files);
    await write(page, "It came damaged.");
    await shops.answer(person, {
      text: "| Item | Refund |\n|-|-|\n| Lamp | 40&nbsp;&euro; |\n\nYour code is `BACK-17`.",
    });
    await shops.hub.append(person, { conversation, role: "assistant", status: "open", text: "A new lamp is" });
    await page.getByText("A new lamp").waitFor();
    await page.getByRole("img", { name: "parcel.png" }).waitFor();
    await page.locator("[type=file]").setInputFiles(files[1]!);
    await write(page, "The shade is cracked, and the cable is loose. ".repeat(90));
  },
  async arabic(shops, page, person) {
    await write(page, "أين طلبي؟");
    const choices = [
      { id: "yes", text: "نعم" },
      { id: "no", text: "لا، شكرًا" },
    ];
    await shops.answer(person, {
      text: "طلبك **في الطريق**:\n\n1. تمر سكري\n2. قهوة عربية\n\nهل تريد التفاصيل؟",
      choices,
    });
    await button(page, "نعم").click();
    await page.locator(".own.complete").nth(1).waitFor();
    await shops.hub.append(person, {
      conversation,
      role: "assistant",
      status: "interrupted",
      text: "المبلغ الإجمالي هو",
    });
    await page.locator(".interrupted").waitFor();
  },
};

/** Calls `look` for a conversation on each shop's page, and for the closed widget with an unread answer. */
export async function tourWidget(profile: Profile, look: Visitor): Promise<void> {
  await using shops = await startShops();
  for (const name of ["hostile", "arabic", "plain"] as const) {
    const page = await shops.tab(profile, name, name);
    await button(page, name === "arabic" ? "فتح المحادثة" : "Open the chat").click();
    await SCENES[name](shops, page, name);
    await visit(page, `widget-${name}`, async (...view) => {
      await page.locator(view[2].width < 480 ? "dialog:modal" : "dialog:not(:modal)").waitFor();
      await look(...view);
    });
    if (name === "plain") {
      await button(page, "Close the chat").click();
      await shops.hub.append(name, { conversation, role: "assistant", text: "Anything else?" });
      await field(page, "Open the chat New messages: 1").waitFor();
      await visit(page, "widget-closed", look);
    }
    await page.close();
  }
}
