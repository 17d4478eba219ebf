// The same backend with assistant-ui. `useHubRuntime` is the part to copy, and the page below it is the smallest one.
import { useChat } from "@ai-sdk/react";
import { useAISDKRuntime } from "@assistant-ui/ai-sdk";
import {
  ActionBarPrimitive as ActionBar,
  type AssistantRuntime,
  AssistantRuntimeProvider,
  ComposerPrimitive as Composer,
  MessagePrimitive as Message,
  type RemoteThreadListAdapter,
  ThreadListItemPrimitive as Item,
  ThreadListPrimitive as ThreadList,
  ThreadPrimitive as Thread,
  useAuiState,
  useRemoteThreadListRuntime,
} from "@assistant-ui/react";
import { HubChatTransport } from "concord-kv/chat";
import type { ConversationInfo, ConversationPatch } from "concord-kv/hub";
import { type ReactNode, useEffect, useMemo } from "react";
import { createRoot } from "react-dom/client";
import { openSession, type Session } from "./session.ts";
import { SignIn } from "./sign-in.tsx";

function threadListOf({ hub, person }: Session): RemoteThreadListAdapter {
  const update = async (name: string, patch: ConversationPatch): Promise<void> => {
    await hub.updateConversation(person, name, patch);
  };
  const threadOf = ({ name, title, archived }: Omit<ConversationInfo, "changed">) =>
    ({ remoteId: name, title, status: archived === true ? "archived" : "regular" }) as const;
  return {
    async list({ after } = {}) {
      const { items, cursor } = await hub.conversations(person, { brief: true, cursor: after });
      return { threads: items.map(threadOf), nextCursor: cursor };
    },
    fetch: async (name) => threadOf(await hub.getConversation(person, name)),
    // A conversation begins with its first message, so it can keep the id that the page has given it.
    initialize: (remoteId) => Promise.resolve({ remoteId }),
    rename: (name, title) => update(name, { title }),
    archive: (name) => update(name, { archived: true }),
    unarchive: (name) => update(name, { archived: false }),
    delete: (name) => hub.deleteConversation(person, name),
    // The bot sets the title.
    async generateTitle(name) {
      const { title: textDelta } = await hub.getConversation(person, name);
      return new ReadableStream({
        start(stream) {
          if (textDelta !== undefined) {
            stream.enqueue({ type: "part-start", path: [], part: { type: "text" } });
            stream.enqueue({ type: "text-delta", path: [0], textDelta });
          }
          stream.close();
        },
      });
    },
  };
}

function useHubRuntime(session: Session): AssistantRuntime {
  return useRemoteThreadListRuntime({
    adapter: useMemo(() => threadListOf(session), [session]),
    runtimeHook: function useThread() {
      const id = useAuiState(({ threadListItem }) => threadListItem.remoteId ?? threadListItem.id);
      const transport = useMemo(() => new HubChatTransport(session.hub, id, session.outbox), [id]);
      const helpers = useChat({ id, transport });
      useEffect(() => transport.attach(helpers), [transport]);
      return useAISDKRuntime(helpers);
    },
  });
}

const ListItem = (): ReactNode => (
  <Item.Root className="row">
    <Item.Trigger>
      <Item.Title fallback="New chat" />
    </Item.Trigger>
    <Item.Archive>Archive</Item.Archive>
    <Item.Delete>Delete</Item.Delete>
  </Item.Root>
);

const Bubble = (): ReactNode => (
  <article>
    <div className="parts">
      <Message.Parts />
    </div>
    <ActionBar.Reload>Regenerate</ActionBar.Reload>
  </article>
);

const App = ({ session }: { session: Session }): ReactNode => (
  <AssistantRuntimeProvider runtime={useHubRuntime(session)}>
    <div className="app">
      <nav aria-label="Chats">
        <ThreadList.New>New chat</ThreadList.New>
        <ThreadList.Items>{() => <ListItem />}</ThreadList.Items>
      </nav>
      <main className="thread">
        <Thread.Viewport role="log">
          <Thread.Messages>{() => <Bubble />}</Thread.Messages>
        </Thread.Viewport>
        <Composer.Root>
          <Composer.Input aria-label="Message" />
          <Composer.Cancel>Stop</Composer.Cancel>
        </Composer.Root>
      </main>
    </div>
  </AssistantRuntimeProvider>
);

const session = await openSession();
createRoot(document.querySelector("#root") as Element).render(session ? <App session={session} /> : <SignIn />);
