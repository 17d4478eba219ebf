import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function OverviewPage(): VNode {
  return <Page title="Overview" />;
}
