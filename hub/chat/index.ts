/**
 * The parts of a chat application: a transport for the AI SDK's `useChat`, a live list of conversations, and an outbox
 * that outlasts a reload. It runs in browsers and on servers.
 *
 * @packageDocumentation
 */
export { type ConversationList, conversationList, type ListedConversations, type ListFilter } from "./list.ts";
export { type ChatSource, openOutbox, type Outbox } from "./outbox.ts";
export { type Step, type StepOptions, withSteps } from "./steps.ts";
export { type ChatHelpers, HubChatTransport } from "./transport.ts";
export type { HubMessageMetadata, HubUIMessage } from "./ui-messages.ts";
export { versionsOf } from "./versions.ts";
