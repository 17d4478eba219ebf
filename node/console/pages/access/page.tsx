import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function AccessPage(): VNode {
  return <Page title="Access" />;
}
