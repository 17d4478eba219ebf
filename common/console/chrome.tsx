// The hub's console shares these parts of the frame.
import type { RenderableProps, VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { lostAt } from "./requests/connection.ts";
import { Select } from "./parts/form.tsx";
import { Icon, type IconName } from "./parts/icon.tsx";
import { Note } from "./parts/state.tsx";
import { theme, zone, ZONES } from "./preferences.ts";
import { route } from "./route.ts";
import { AsOf } from "./loading.tsx";
import { link } from "./text/address.ts";

const THEMES = [
  ["system", "System"],
  ["light", "Light"],
  ["dark", "Dark"],
] as const;

export function SkipLink(): VNode {
  // A plain link would replace the URL fragment, which selects the view.
  const skip = (event: Event): void => {
    event.preventDefault();
    document.getElementById("main")?.focus();
  };
  return (
    <a class="skip" href="#main" onClick={skip}>
      Skip to content
    </a>
  );
}

export function PageLink(
  props: RenderableProps<{ id: string; name: string; icon: IconName; isCurrent?: boolean }>,
): VNode {
  const { id, name, icon, isCurrent = route.value.page === id } = props;
  return (
    <a href={link(id)} aria-current={isCurrent ? "page" : undefined}>
      <Icon name={icon} />
      {name}
      {props.children}
    </a>
  );
}

/** Moves the focus when another page opens, so that screen readers announce it and keyboards start there. */
export function useFocusOnNavigation(page: string): void {
  const isFirst = useRef(true);
  useEffect(() => {
    if (!isFirst.current) {
      document.getElementById("main")?.focus({ preventScroll: true });
      scrollTo(0, 0);
    }
    isFirst.current = false;
  }, [page]);
}

export function LostConnection(): VNode | null {
  if (lostAt.value === undefined) return null;
  return (
    <Note tone="warn">
      <span>
        <b>
          <AsOf ms={lostAt.value} />
        </b>{" "}
        The connection to {location.host} was lost, so this page may be out of date. Reconnecting automatically.
      </span>
    </Note>
  );
}

export function TimeZone(): VNode {
  return <span class="time-zone">Times in {zone.value}</span>;
}

export function PreferenceFields(): VNode {
  return (
    <>
      <Select
        label="Time zone"
        value={zone.value}
        choices={ZONES.map((each) => [each, each])}
        onChange={(each) => (zone.value = each)}
      />
      <Select label="Theme" value={theme.value} choices={THEMES} onChange={(each) => (theme.value = each)} />
    </>
  );
}
