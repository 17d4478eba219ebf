import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function IndexesPage(): VNode {
  return <Page title="Indexes" />;
}
