/** What others change is only marked. What this tab has changed, or was asked to show, appears at once in all parts of the page. */
import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";

const announced = signal(0);

export function announceChange(): void {
  announced.value = announced.peek() + 1;
}

export function useAnnouncedChange(reload: () => unknown): void {
  const count = announced.value;
  const first = useRef(count);
  useEffect(() => {
    if (count !== first.current) reload();
  }, [count]);
}
