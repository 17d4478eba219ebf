import type { ComponentChildren, VNode } from "preact";

interface Heading {
  title: string;
  /** Quiet text beside the title. */
  detail?: ComponentChildren;
  /** Buttons and filters, at the other end of the line. */
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

/** The title of a page, and its parts one below the other. */
export function Page({ title, detail, actions, children }: Heading): VNode {
  return (
    <div class="stack">
      <div class="row wrap page-title">
        <h1>{title}</h1>
        {detail !== undefined && <span class="quiet">{detail}</span>}
        {actions !== undefined && <div class="row wrap end">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

export function Panel({ title, detail, actions, children }: Heading): VNode {
  return (
    <section class="panel" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {detail !== undefined && <span class="quiet small">{detail}</span>}
        {actions !== undefined && <div class="row wrap end">{actions}</div>}
      </header>
      {children}
    </section>
  );
}

/** In place of a list without entries: it says why, and what to try first. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }): VNode {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

export type Detail = readonly [name: string, value: ComponentChildren, detail?: ComponentChildren];

export function Details({ facts }: { facts: readonly Detail[] }): VNode {
  return (
    <dl class="facts">
      {facts.map(([name, value, detail]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>
            {value}
            {detail !== undefined && <small>{detail}</small>}
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** Each tab has an address, so they are links. */
export function Tabs(props: {
  label: string;
  tabs: readonly { name: string; href: string; isCurrent: boolean }[];
}): VNode {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.tabs.map(({ name, href, isCurrent }) => (
        <a key={href} href={href} aria-current={isCurrent ? "page" : undefined}>
          {name}
        </a>
      ))}
    </nav>
  );
}
