import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { op } from "../../../client/store/operations.ts";
import { KEEP_SECONDS, putPositionOf } from "../../../client/store/position-row.ts";
import type { Operation } from "../../../contract/operations.ts";
import { changeIf } from "../../cluster/change-if.ts";
import { useSave } from "../../cluster/save.ts";
import { draft } from "../../drafts.ts";
import { notify } from "../../parts/notices.tsx";
import { Note } from "../../parts/state.tsx";
import { ConfirmDialog } from "../../shared/saving.tsx";
import { formatKey } from "../../text/bytes.ts";
import { revisionOf, TargetField } from "./target.tsx";
import { effectOf, guarded, type History, type Watch } from "./watch.ts";

/** The open dialog: for the watch whose name is `id`, percent-encoded. Without a `target` it deletes. */
export const changing = draft<{ readonly id: string; readonly target?: string }>("change watch");

const CHANGED = "The watch has moved or changed hands meanwhile. Check what this dialog says now, then try again";

export function ChangeWatchDialog(props: { watch: Watch; history: History; reload: () => void }): VNode | null {
  const { history, reload } = props;
  const saving = useSave();
  // What the user decides about stands still, until a refusal has told them that it is out of date.
  const [opened, setOpened] = useState<Watch | undefined>(props.watch);
  const watch = opened ?? props.watch;
  const { row, position, holder } = watch;
  const form = changing.value;
  if (row === undefined || form === undefined) return null;
  const name = formatKey(watch.name);
  const save = async (change: Operation, text: string): Promise<void> => {
    const outcome = await saving.run((key) => changeIf(...guarded(watch, row, change), CHANGED, key));
    reload();
    if (outcome.state === "saved") {
      changing.clear();
      notify({ text });
    } else if (outcome.error.code === "CONCORD_CONDITION_FAILED") setOpened(undefined);
  };
  const common = { name, saving, onClose: changing.clear };
  const consumer =
    holder === undefined ? (
      <p class="quiet">No program holds it now.</p>
    ) : (
      <Note tone="warn">
        <span>
          <b>A program holds it, and may get further until you confirm.</b> Then it loses the watch: its next{" "}
          <code>done()</code> throws <code>CONCORD_CONDITION_FAILED</code>. One that waits, or calls{" "}
          <code>consume</code> again, takes over.
        </span>
      </Note>
    );
  if (form.target === undefined)
    return (
      <ConfirmDialog
        {...common}
        title="Delete this durable watch?"
        action="Delete watch"
        onSubmit={() => save(op.delete({ key: row.keyBytes }), `Deleted the durable watch ${name}.`)}
      >
        <p>
          Its position is lost, and the history that was kept for it can be compacted. The next program of this name
          begins with a resync, and creates it again.{" "}
          {position !== undefined &&
            `To continue where it stopped, create it again at revision ${position.revision} while that history is kept.`}
        </p>
        {consumer}
      </ConfirmDialog>
    );
  if (position === undefined) return null;
  const revision = revisionOf(form.target, history);
  const reset = async (): Promise<void> => {
    if (revision === undefined) return;
    // The row does not say how long its program keeps it, only how much of that is left.
    const keepMs = Math.max(row.ttlMs ?? 0, KEEP_SECONDS * 1000);
    await save(
      putPositionOf(row.keyBytes, { ...position, revision }, keepMs),
      `Reset ${name} to revision ${revision}.`,
    );
  };
  return (
    <ConfirmDialog
      {...common}
      title="Reset this durable watch?"
      action="Reset watch"
      done="reset"
      disabled={revision === undefined}
      onSubmit={reset}
    >
      <TargetField target={form.target} history={history} onChange={(target) => changing.set({ ...form, target })} />
      <p>
        It is done up to revision {position.revision}.{" "}
        {revision !== undefined && <b>{effectOf(position.revision, revision)}</b>}
      </p>
      {consumer}
    </ConfirmDialog>
  );
}
