import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Where } from "../../../client/store/where.ts";
import { useChanges } from "../../cluster/live.ts";
import { may } from "../../cluster/may.ts";
import { textOf } from "../../text/bytes.ts";
import { announceChange } from "./own-changes.ts";
import type { OpenFolder } from "./tree-rows.ts";
import type { TreeState } from "./tree-state.ts";

/** Besides the root: those that were opened last. It leaves watches for the rest of the tab. */
const FOLDERS_MAX = 4;
/** A mark says that there is something to see. In a busy folder the watch ends once it has said so. */
export const NEWS_MAX = 100;
/** They keep the filter within what members accept. */
const EXCLUDED_MAX = 30;
const EXCLUDED_BYTES_MAX = 80;

/** Draws nothing: it tells the tree of entries that others create in its open folders. */
export function TreeNews({ tree }: { tree: TreeState }): VNode {
  const folders = [...tree.folders.value]
    .filter(([id], at, all) => id === "" || at >= all.length - FOLDERS_MAX)
    .filter(([, { prefix, pages }]) => pages.length > 0 && may("read", { prefix }));
  return (
    <>
      {folders.map(([id, folder]) => (
        <FolderNews key={`${tree.round.value}:${id}`} tree={tree} folder={folder} />
      ))}
    </>
  );
}

function FolderNews({ tree, folder }: { tree: TreeState; folder: OpenFolder }): null {
  const { prefix, pages } = folder;
  const heard = useRef(0);
  const [isFull, setFull] = useState(false);
  // An empty tree has no rows that could move.
  const isEmpty = prefix.length === 0 && pages[0]?.entries.length === 0;
  const lookForFirstKey = async (): Promise<void> => {
    if (!isEmpty) return;
    await tree.load(prefix, prefix);
    if (tree.rows.peek().length > 0) announceChange();
  };
  useChanges(
    isFull ? undefined : { prefix },
    { only: "put", valueBytesMax: 0, where: newEntries(folder) },
    {
      started: () => void lookForFirstKey(),
      change({ keyBytes, value }) {
        heard.current += 1;
        if (heard.current > NEWS_MAX) setFull(true);
        else if (isEmpty && heard.current === 1) void lookForFirstKey();
        else if (value?.version === 1) tree.noteCreated(prefix, keyBytes);
      },
    },
  );
  return null;
}

/** The member leaves out overwrites, and all that happens within the largest sub-folders, which have a row already. */
function newEntries({ pages }: OpenFolder): Where {
  const known = (pages[0]?.entries ?? [])
    .filter(({ keys, path }) => keys !== undefined && path.length <= EXCLUDED_BYTES_MAX)
    .sort((a, b) => (b.keys ?? 0) - (a.keys ?? 0))
    .flatMap(({ path }) => textOf(path) ?? [])
    .slice(0, EXCLUDED_MAX)
    .sort()
    .map((startsWith) => ({ key: { startsWith } }));
  return known.length === 0 ? { version: 1 } : { version: 1, not: { or: known } };
}
