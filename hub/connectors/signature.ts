import { createHmac, createSecretKey } from "node:crypto";
import { Webhook, WebhookVerificationError } from "standardwebhooks";
import type { Hook } from "./connector.ts";

// Signatures as in Standard Webhooks 1.0. A secret is `whsec_` followed by its bytes in base64.

/**
 * Returns the headers that sign a webhook. The signature includes the current time, so each attempt needs new headers.
 * Its `id` must stay the same.
 */
export function signedHeaders(secret: string, id: string, body: string): Record<string, string> {
  const timestamp = String(Math.floor(Date.now() / 1000));
  // The library computes SHA-256 in JavaScript, which takes several times as long.
  const key = createSecretKey(secret.replace(/^whsec_/, ""), "base64");
  const signature = createHmac("sha256", key).update(`${id}.${timestamp}.${body}`).digest("base64");
  return {
    "content-type": "application/json",
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": `v1,${signature}`,
  };
}

/** Checks the signature of the raw bytes, and that its time is within 5 minutes of now. */
export function isSigned(secret: string, { headers, body }: Pick<Hook, "headers" | "body">): boolean {
  try {
    new Webhook(secret).verify(body, headers as Record<string, string>, { jsonParse: false });
    return true;
  } catch (error) {
    if (error instanceof WebhookVerificationError) return false;
    throw error;
  }
}
