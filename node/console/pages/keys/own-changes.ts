/** Changes by others are only flagged. This tab's own changes and explicit refreshes reload the whole view at once. */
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
