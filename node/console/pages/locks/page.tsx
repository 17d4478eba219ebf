import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function LocksPage(): VNode {
  return <Page title="Locks" />;
}
