import type { Client } from "../../../node/client/connect.ts";
import { op } from "../../../node/client/store/operations.ts";

/** Writes 1,200 orders, starting at `<prefix>10000`. Every hundredth is refunded, and the totals increase. */
export async function putOrders(client: Client, prefix: string): Promise<void> {
  for (let first = 0; first < 1200; first += 100) {
    const then = Array.from({ length: 100 }, (_, at) => {
      const n = first + at;
      const order = { status: at === 0 ? "refunded" : "paid", total: 20 + n, customer: `c-${n % 97}@example.org` };
      return op.put(`${prefix}${10_000 + n}`, JSON.stringify(order));
    });
    await client.txn({ then });
  }
}
