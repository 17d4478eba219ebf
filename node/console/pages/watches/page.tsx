import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function WatchesPage(): VNode {
  return <Page title="Watches" />;
}
