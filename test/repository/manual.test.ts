import { expect, test } from "vitest";
import { DOCUMENTS, FILES, headings, textOf } from "./documents.ts";

// These tests keep the pages and sections that errors, alerts and charts point to.

const RELEASED_ALERTS = `accountneedsattention accountpaused apiversionending auditdropped deliveryfailing down
  endpointdown eventssetaside filesdamaged flushfailing hooksrejected messagesfailing notregistered partitionfailed
  partitionsunowned peersunreachable requestsfailing requestsslow`.split(/\s+/);

/** Installed releases print these references, so their targets must stay even if today's code drops them. */
const RELEASED = [
  "docs/operate/kubernetes.md",
  "docs/operate/troubleshooting.md#majority-lost",
  "docs/secure/users.md",
  "docs/hub/backups.md",
  "docs/hub/kafka.md#retention",
  "docs/hub/kubernetes.md#move-the-history",
  "docs/hub/scaling.md",
  "docs/hub/storage.md#damaged-files",
  "node/api/ws/PROTOCOL.md",
  "operator/README.md",
  ...RELEASED_ALERTS.map((name) => `docs/hub/runbooks.md#concordhub${name}`),
];

/** Returns the references of a file to the manual, written as `page#anchor` or as `"Title" in page`. */
function referencesIn(path: string): string[] {
  const found = textOf(path).matchAll(/(?:"([A-Z][\w ]+)\\?" in )?(docs\/[a-z/-]+\.md)(?:#([a-z-]+))?/g);
  return [...found].map(([, title, page = "", anchor = title?.toLowerCase().replaceAll(" ", "-")]) =>
    anchor === undefined ? page : `${page}#${anchor}`,
  );
}

function isBroken(reference: string): boolean {
  const [page = "", anchor] = reference.split("#");
  return !DOCUMENTS.includes(page) || (anchor !== undefined && !headings(page).includes(anchor));
}

test("the references of releases lead to their page and section", () => {
  expect(RELEASED.filter(isBroken)).toEqual([]);
});

test("the references in code and charts lead to their page and section", () => {
  const code = FILES.filter((path) => /^(?!test\/).*\.(tsx?|js|ya?ml|tpl|txt)$/.test(path));
  const references = code.flatMap(referencesIn);
  expect(references).toContain("docs/hub/kubernetes.md#move-the-history");
  expect(references.filter(isBroken)).toEqual([]);
});
