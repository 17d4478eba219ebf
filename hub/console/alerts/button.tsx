import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Dialog } from "../../../common/console/parts/dialog.tsx";
import { Checkbox } from "../../../common/console/parts/form.tsx";
import { Icon } from "../../../common/console/parts/icon.tsx";
import { Note } from "../../../common/console/parts/state.tsx";
import { token } from "../../../common/console/requests/token.ts";
import { visibility } from "../../../common/console/requests/visibility.ts";
import { BOT_MS } from "./needs.ts";
import { chime, notifications, permission, sound } from "./raise.ts";
import { keepAwake, watch } from "./watch.ts";

function useTask(task: (signal: AbortSignal) => Promise<void>, isActive = true): void {
  useEffect(() => {
    const stop = new AbortController();
    if (isActive) void task(stop.signal);
    return () => stop.abort();
  }, [token.value, isActive]);
}

/** Runs the alerts, and opens their settings. */
export function AlertsButton(): VNode {
  useTask(watch);
  useTask(keepAwake, visibility.value !== "visible");
  const [isOpen, setOpen] = useState(false);
  const [, redraw] = useState({});
  const isNotifying = notifications.value === "on" && permission() === "granted";
  const label = isNotifying || notifications.value === "off" ? "Alerts" : "Set up alerts";
  const setNotifying = (isOn: boolean): void => {
    notifications.value = isOn ? "on" : "off";
    if (permission() === "default") void Notification.requestPermission().then(() => redraw({}));
    else redraw({});
  };
  const setSound = (isOn: boolean): void => {
    sound.value = isOn ? "on" : "off";
    if (isOn) chime();
  };
  return (
    <>
      <button class="plain alerts" aria-label={label} aria-haspopup="dialog" onClick={() => setOpen(true)}>
        <Icon name="bell" />
        <span>{label}</span>
      </button>
      {isOpen && (
        <Dialog title="Alerts" onClose={() => setOpen(false)}>
          <p>
            The console alerts you when a customer is handed over, writes to a human, or has had no answer for{" "}
            {BOT_MS / 1000} seconds. Keep one of its tabs open.
          </p>
          <div>
            <Checkbox label="Play a sound" checked={sound.value === "on"} onChange={setSound} />
            <Checkbox label="Show a notification" checked={isNotifying} onChange={setNotifying} />
          </div>
          {permission() === "denied" && (
            <Note>The browser blocks notifications. Open the console over HTTPS, and allow them for this site.</Note>
          )}
          <button class="primary end" onClick={() => setOpen(false)} children="Done" />
        </Dialog>
      )}
    </>
  );
}
