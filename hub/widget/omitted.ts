// The widget runs no bot, so the build substitutes this stub for `client/receive.ts`.

export const [receive, currentLease]: undefined[] = [];
