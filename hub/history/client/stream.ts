import { invalidArgument } from "../../../common/errors.ts";
import type { Backend } from "../model/backend.ts";
import { ignore } from "../../../common/concurrency.ts";
import type { Message, NewMessage } from "../model/schema.ts";

/**
 * Adds an open message and extends it with each chunk. Chunks that arrive during a write share the next delta, so
 * the history never slows the source down.
 */
export async function streamMessage(
  backend: Backend,
  person: string,
  start: NewMessage,
  chunks: AsyncIterable<string> | Iterable<string>,
): Promise<Message> {
  if (!(Symbol.asyncIterator in Object(chunks) || Symbol.iterator in Object(chunks)))
    throw invalidArgument("chunks is not iterable. Pass a stream of text, and await it first if it is a promise");
  const { messages, added } = await backend.append(person, [{ ...start, status: "open" }]);
  const [message] = messages as [Message];
  // The id belongs to an earlier streamed message. Appending to it would mix two responses.
  if (added === 0 && (message.status !== "open" || message.changed !== message.position))
    throw invalidArgument(`The id "${message.id}" belongs to a message that was already streamed. Use a new id`);

  const { id } = message;
  const state = { offset: Buffer.byteLength(message.text ?? ""), text: "", failure: undefined as Error | undefined };
  let writing: Promise<void> | undefined;
  /** A chunk may end in the first half of a surrogate pair, which must wait for the second. */
  const sendable = (): string => (/[\ud800-\udbff]/.test(state.text.slice(-1)) ? state.text.slice(0, -1) : state.text);
  const write = async (): Promise<void> => {
    try {
      for (let delta = sendable(); delta !== ""; delta = sendable()) {
        state.text = state.text.slice(delta.length);
        delta = delta.toWellFormed();
        await backend.update(person, id, { delta, offset: state.offset }, { isMinimal: true });
        state.offset += Buffer.byteLength(delta);
      }
      writing = undefined;
    } catch (error) {
      state.failure = error as Error;
    }
  };
  try {
    for await (const chunk of chunks) {
      if (typeof chunk !== "string")
        throw invalidArgument("A chunk is not a string. Pass a stream of text, such as textStream");
      if (state.failure !== undefined) break;
      state.text += chunk;
      if (sendable() !== "") writing ??= write();
    }
    await writing;
    if (state.failure !== undefined) throw state.failure;
    // The source was cut in the middle of a character.
    if (state.text !== "") await backend.update(person, id, { delta: "\ufffd", offset: state.offset });
    return await backend.update(person, id, { status: "complete" });
  } catch (error) {
    await writing;
    // If this fails too, the message is interrupted when it has been idle long enough.
    await backend.update(person, id, { status: "interrupted" }).catch(ignore);
    throw error;
  }
}
