import {
  type Digest,
  type Fields,
  fieldsOf,
  isFields,
  type Item,
  listOf,
  messageOf,
  skip,
  textOf,
  titleOf,
} from "./draft.ts";
import { isoOf, NO_TIME_NOTE, readTime } from "./time.ts";

/** Reads one entry of ChatGPT's conversations.json. It is a tree, of which the user sees one path. */
export function* readChatGpt(entry: unknown, where: string, digest: Digest): Generator<Item, void, undefined> {
  const { mapping, title, current_node: current, create_time: created, conversation_id: key, id } = fieldsOf(entry);
  if (!isFields(mapping)) return yield skip(where, 'the conversation has no "mapping" with its messages');
  const nodes = new Map(Object.entries(mapping).map(([name, node]) => [name, fieldsOf(node)]));
  const path = new Map<string, Fields>();
  let name = textOf(current);
  if (name === undefined || !nodes.has(name)) {
    name = newestLeaf(nodes);
    yield skip(where, 'the conversation has no valid "current_node", so its newest branch was read', 0);
  }
  for (; name !== undefined && !path.has(name); name = textOf(nodes.get(name)?.["parent"])) {
    path.set(name, nodes.get(name) ?? {});
  }
  const others = [...nodes].filter(([other, { message }]) => !path.has(other) && isFields(message)).length;
  if (others > 0) yield skip(where, "edited questions and regenerated answers are not on the visible path", others);

  const conversation = `chatgpt-${digest(key ?? id ?? [created, [...path.keys()].at(-1)])}`;
  let time = readTime(created) ?? [...path.values()].map(createdAt).findLast((each) => each !== undefined);
  for (const [node, { message }] of [...path].reverse()) {
    if (message === null || message === undefined) continue;
    const at = `${where}, message ${node}`;
    const { author, content, metadata, recipient, create_time: written } = fieldsOf(message);
    const { is_visually_hidden_from_conversation: hidden, model_slug: model, attachments } = fieldsOf(metadata);
    const { parts, text: body, content_type: type, ...rest } = isFields(content) ? content : { text: content };
    const all = [parts ?? [], textOf(body) ?? []].flat();
    const objects = all.filter(isFields);
    const text = all.flatMap((part) => textOf(isFields(part) ? part["text"] : part) ?? []).join("\n");
    if (
      hidden === true ||
      (text === "" && objects.length + listOf(attachments).length + Object.keys(rest).length === 0)
    ) {
      yield skip(at, hidden === true ? "ChatGPT hides this message" : "the message is empty");
      continue;
    }
    time = readTime(written) ?? time;
    if (time === undefined) yield NO_TIME_NOTE;
    else if (readTime(written) === undefined)
      yield skip(at, "it has no readable time, so the time of its neighbor was used", 0);
    const assets = new Map<string, string | undefined>();
    for (const { asset_pointer: pointer, id: file, name: fileName } of [
      ...objects,
      ...listOf(attachments).map(fieldsOf),
    ]) {
      const asset = textOf(pointer ?? file)?.replace(/^.*\/\//, "");
      if (asset !== undefined) assets.set(asset, textOf(fileName));
    }
    yield {
      where: at,
      paths: [...assets.keys()],
      message: messageOf({
        id: `chatgpt-${digest(conversation, node)}`,
        conversation,
        time: isoOf(time),
        role: textOf(fieldsOf(author)["role"]),
        sender: textOf(fieldsOf(author)["name"]),
        text: textOf(text),
        content: { ...rest, title: titleOf(title), type, model, recipient, attachments, parts: objects[0] && objects },
        files: [...assets.values()].map((fileName) => ({ name: fileName })),
      }),
    };
  }
}

const createdAt = (node?: Fields): number | undefined => readTime(fieldsOf(node?.["message"])["create_time"]);

function newestLeaf(nodes: ReadonlyMap<string, Fields>): string | undefined {
  const parents = new Set([...nodes.values()].map((node) => node["parent"]));
  const timeOf = (name: string): number =>
    createdAt(nodes.get(name)) ?? createdAt(nodes.get(textOf(nodes.get(name)?.["parent"]) ?? "")) ?? 0;
  const leaves = [...nodes.keys()].filter((name) => !parents.has(name));
  return leaves.sort((a, b) => timeOf(a) - timeOf(b)).at(-1);
}
