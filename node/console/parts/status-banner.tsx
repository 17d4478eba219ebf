import type { ComponentChildren, VNode } from "preact";
import { Icon } from "./icon.tsx";
import type { Tone } from "./state.tsx";

export interface StatusBannerProps {
  label: string;
  tone: Tone;
  /** Screen readers read it when it changes, so nothing in it may tick. */
  title: string;
  text: ComponentChildren;
  /** Below a line: what to do. */
  children?: ComponentChildren;
}

/** The one sentence with which a page begins. */
export function StatusBanner({ label, tone, title, text, children }: StatusBannerProps): VNode {
  return (
    <section class={`panel verdict ${tone}`} aria-label={label}>
      <Icon name={tone} />
      <div>
        <div role="status">
          <h2>{title}</h2>
        </div>
        <p>{text}</p>
      </div>
      <div class="verdict-more stack">{children}</div>
    </section>
  );
}
