// The widget runs no bot, sends on no channel and streams nothing, so the build substitutes these stubs for that code.

export const [receive, currentLease, send, streamMessage]: undefined[] = [];
