import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Browser, chromium } from "playwright-core";

/** A third-party host name, which the test browser resolves to loopback. */
export const OTHER_SITE = "other-site.example";

/** The headless shell comes first. It renders like Chromium, and uses less processor time without the browser's UI. */
const NAMES = ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];
const ON_MACOS = "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome";

/** Returns `CONCORD_TEST_BROWSER`, or Chromium or Chrome from the PATH. */
export function browserPath(): string | undefined {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const candidates = [...NAMES.flatMap((name) => folders.map((folder) => join(folder, name))), ON_MACOS];
  return process.env["CONCORD_TEST_BROWSER"] ?? candidates.find((path) => existsSync(path));
}

/** Launches the browser of `browserPath`. It never downloads one. */
export async function launchBrowser(): Promise<Browser> {
  const executablePath = browserPath();
  if (executablePath === undefined)
    throw new Error(
      "This needs Chromium or Chrome. Install one (apt-get install chromium-headless-shell), or set CONCORD_TEST_BROWSER",
    );
  return chromium.launch({
    executablePath,
    args: ["--disable-gpu", "--disable-quic", `--host-resolver-rules=MAP ${OTHER_SITE} 127.0.0.1`],
  });
}
