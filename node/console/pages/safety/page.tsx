import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function SafetyPage(): VNode {
  return <Page title="Safety" />;
}
