// Connects assistant-ui to the hub. This is the part to copy. See docs/hub/assistant-ui.md.
/* oxlint-disable typescript/no-deprecated -- assistant-ui marks its experimental options as deprecated. */
import { useChat } from "@ai-sdk/react";
import { useAISDKRuntime } from "@assistant-ui/ai-sdk";
import type {
  AssistantRuntime,
  ExportedMessageRepository,
  ExternalStoreThreadListAdapter,
  ThreadComposerRuntime,
  ThreadRuntime,
} from "@assistant-ui/react";
import { lastAssistantMessageIsCompleteWithApprovalResponses as isDecided } from "ai";
import type {
  Draft,
  HubChatTransport,
  HubMessageMetadata,
  ListedConversations,
  Outbox,
  SignedInUser,
} from "concord-kv/chat";
import { useEffect, useLayoutEffect } from "react";

/** Gives assistant-ui's thread list the conversations of a live list. The address names the open one. */
export function threadListOf(
  { hub, person }: SignedInUser,
  { items, isLoaded }: ListedConversations,
  threadId: string,
): ExternalStoreThreadListAdapter {
  const threads = <Status extends string>(status: Status, isArchived: boolean) =>
    items
      .filter(({ archived = false }) => archived === isArchived)
      .map(({ name, title, last }) => ({ status, id: name, title: title ?? last.text }));
  const open = (name = ""): void => void (location.hash = encodeURIComponent(name));
  return {
    threadId,
    isLoading: !isLoaded,
    threads: threads("regular", false),
    archivedThreads: threads("archived", true),
    onSwitchToThread: open,
    onSwitchToNewThread: open,
    onArchive: (name) => void hub.updateConversation(person, name, { archived: true }),
    onUnarchive: (name) => void hub.updateConversation(person, name, { archived: false }),
    onDelete: (name) => void (confirm("Delete this chat?") && hub.deleteConversation(person, name)),
  };
}

/** Returns the same text for trees that have the same head, and the same branches in the same order. */
function shapeOf({ headId, messages }: ExportedMessageRepository): string {
  const branches = Map.groupBy(messages, ({ parentId }) => parentId).values();
  return JSON.stringify([headId, ...Array.from(branches, (items) => items.map(({ message }) => message.id))]);
}

/** Makes the hub's versions the branches of a thread. Until a version is chosen, only its id is known. */
function showVersions(thread: ThreadRuntime): void {
  const { messages, isRunning } = thread.getState();
  if (isRunning) return;
  const tree = messages.flatMap((message, at) => {
    const { versions = [message.id] } = message.metadata.custom as Partial<HubMessageMetadata>;
    const parentId = messages[at - 1]?.id ?? null;
    return versions.map((id) => ({ parentId, message: id === message.id ? message : { ...message, id } }));
  });
  const wanted = { headId: messages.at(-1)?.id ?? null, messages: tree };
  if (shapeOf(thread.export()) !== shapeOf(wanted)) thread.import(wanted);
}

/** Keeps a composer and a draft equal, until the returned function is called. */
function keepDraft(composer: ThreadComposerRuntime, draft: Draft): () => void {
  const attached = (): File[] => composer.getState().attachments.flatMap(({ file }) => file ?? []);
  const hasSameFiles = (): boolean => {
    const [ours, theirs] = [draft.getSnapshot().files, attached()];
    return ours.length === theirs.length && ours.every((file) => theirs.includes(file));
  };
  let [isAttaching, isEnded] = [false, false];
  async function load(): Promise<void> {
    const { text, files } = draft.getSnapshot();
    const mustAttach = !isAttaching && !hasSameFiles();
    isAttaching ||= mustAttach;
    composer.setText(text);
    if (!mustAttach) return;
    await Promise.all([composer.clearAttachments(), ...files.map((file) => composer.addAttachment(file))]);
    isAttaching = false;
    if (!isEnded && files !== draft.getSnapshot().files) await load();
  }
  function save(): void {
    const { text } = composer.getState();
    draft.set({
      ...(text !== draft.getSnapshot().text && { text }),
      ...(!isAttaching && !hasSameFiles() && { files: attached() }),
    });
  }
  void load();
  const subscriptions = [draft.subscribe(() => void load()), composer.subscribe(save)];
  return () => {
    isEnded = true;
    for (const unsubscribe of subscriptions) unsubscribe();
  };
}

export function useHubRuntime(
  transport: HubChatTransport,
  outbox: Outbox,
  threadList: ExternalStoreThreadListAdapter,
): AssistantRuntime {
  const { threadId: id = "" } = threadList;
  const helpers = useChat({ id, transport, sendAutomaticallyWhen: isDecided });
  useEffect(() => transport.attach(helpers), [transport]);

  // The hub decides what is shown, so a list that assistant-ui writes back only says what to regenerate.
  let written = helpers.messages;
  const runtime: AssistantRuntime = useAISDKRuntime(
    {
      ...helpers,
      setMessages: (update) => (Array.isArray(update) ? void (written = update) : helpers.setMessages(update)),
      regenerate: () => helpers.regenerate({ messageId: written.at(-1)?.id ?? "" }),
      async stop() {
        // assistant-ui copies an unanswered question into an empty composer, but the hub keeps that question.
        const wasEmpty = runtime.thread.composer.getState().isEmpty;
        await helpers.stop();
        if (wasEmpty) await runtime.thread.composer.reset();
      },
    },
    {
      adapters: { threadList },
      // Each of the hub's messages has its own versions, and the hub ends the calls that a new question overtakes.
      joinStrategy: "none",
      cancelPendingToolCallsOnSend: false,
      unstable_onBranchChange: ({ headId }) =>
        void transport.chooseVersion(headId ?? "").finally(() => showVersions(runtime.thread)),
    },
  );
  useEffect(() => showVersions(runtime.thread), [runtime, helpers.messages, helpers.status]);
  // This must end before assistant-ui switches to the empty composer of the next thread.
  useLayoutEffect(() => keepDraft(runtime.thread.composer, outbox.draft(id)), [runtime, outbox, id]);
  return runtime;
}
