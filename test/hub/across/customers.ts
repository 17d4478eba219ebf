import { fencedBlocks } from "../../repository/documents.ts";
import { of, openShop, type Shop } from "../../support/hub/shop.ts";

export const [ANN, BOB, OLD] = ["4915123456701", "4915123456702", "4915123456703"];
const startSeconds = Math.floor(Date.now() / 1000);
export const [ASKED, LONG_AGO] = [startSeconds - 3600, startSeconds - 20 * 86_400];

/** Returns the query of the manual that contains these words. */
export const manual = (words: string): string =>
  fencedBlocks("docs/hub/sql.md", "sql").find(({ code }) => code.includes(words))!.code;

/** Opens a shop with three people and eight messages. */
export async function openShopWithCustomers(): Promise<Shop> {
  const shop = await openShop();
  const writes = (from: string, body: string, seconds: number) =>
    shop.fromWhatsApp(from, { type: "text", text: { body }, timestamp: String(seconds) });
  const send = (to: string, fields: object) => shop.root("POST /v1/messages", { account: "wa", to, ...fields });

  await writes(OLD, "A refund, please", LONG_AGO);
  await writes(ANN, "Can I get a REFUND?", ASKED);
  await writes(ANN, "Hello?", ASKED);
  await writes(BOB, "Where is my order?", ASKED);
  const later = new Date(Date.now() + 86_400_000).toISOString();
  const others = [{ campaign: "spring" }, { bulk: true }];
  for (const fields of others) await send(BOB, { text: "No refund on sales", ...fields });
  await send(BOB, { text: "A reminder", sendAt: later });
  await send(ANN, { text: "Of course" });
  await shop.root(`PATCH ${of(`whatsapp:${ANN}`)}`, { displayName: "Annie" });
  await shop.root("POST /v1/flush");
  return shop;
}
