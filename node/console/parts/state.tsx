import type { ComponentChildren, VNode } from "preact";

export type Tone = "good" | "warn" | "bad" | "idle";

/** Each tone has its own shape, and the word says it too, so nobody depends on the colour. */
export function State({ tone, children }: { tone: Tone; children: ComponentChildren }): VNode {
  return <span class={`state ${tone}`}>{children}</span>;
}

export function Tag({ tone = "idle", children }: { tone?: Tone | "accent"; children: ComponentChildren }): VNode {
  return <span class={`tag ${tone}`}>{children}</span>;
}

/** Stands beside the numbers that it pictures. */
export function Meter({ used, limit }: { used: number; limit: number }): VNode {
  const share = Math.min(1, used / Math.max(1, limit));
  return (
    <span class={share > 0.8 ? "meter warn" : "meter"} aria-hidden="true">
      <span style={{ width: `${share * 100}%` }} />
    </span>
  );
}

/** A message within a page. Screen readers read one that warns as soon as it appears. */
export function Note({ tone = "idle", children }: { tone?: Tone; children: ComponentChildren }): VNode {
  return (
    <div class={`note ${tone}`} role={tone === "warn" || tone === "bad" ? "alert" : undefined}>
      {children}
    </div>
  );
}
