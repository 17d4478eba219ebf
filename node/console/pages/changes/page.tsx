import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function ChangesPage(): VNode {
  return <Page title="Changes" />;
}
