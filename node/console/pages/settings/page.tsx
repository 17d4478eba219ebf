import type { VNode } from "preact";
import { Page } from "../../parts/layout.tsx";

export default function SettingsPage(): VNode {
  return <Page title="Settings" />;
}
