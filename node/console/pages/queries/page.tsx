import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function QueriesPage(): VNode {
  return <Page title="Queries" />;
}
