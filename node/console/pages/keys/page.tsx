import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function KeysPage(): VNode {
  return <Page title="Keys" />;
}
