import type { Browser, BrowserContext, BrowserContextOptions, Page } from "playwright-core";

/** For what hangs. How fast the page is, is for the benchmark. `CONCORD_WAIT_MS` shortens it while a journey is written. */
export const WAIT_MS = Number(process.env["CONCORD_WAIT_MS"] ?? 60_000);

/** One person's browser, with storage of its own. It collects what no page may do. */
export class Profile implements AsyncDisposable {
  readonly context: BrowserContext;
  /** Uncaught errors, violations of the content security policy, and `alert()`. */
  readonly mishaps: string[] = [];

  private constructor(context: BrowserContext) {
    this.context = context;
    context.setDefaultTimeout(WAIT_MS);
    context.on("weberror", (error) => this.mishaps.push(error.error().stack ?? error.error().message));
    context.on("console", (message) => {
      if (/Content Security Policy|Trusted(HTML|Script)/.test(message.text())) this.mishaps.push(message.text());
    });
    context.on("dialog", (dialog) => {
      this.mishaps.push(`${dialog.type()}: ${dialog.message()}`);
      void dialog.accept();
    });
  }

  static async open(browser: Browser, options: BrowserContextOptions = {}): Promise<Profile> {
    const usual = { viewport: { width: 1440, height: 900 }, timezoneId: "Europe/Berlin", locale: "en-GB" };
    return new Profile(await browser.newContext({ ...usual, ...options }));
  }

  /** @param url - of a member or a proxy. @param view - such as `#/keys/config/` */
  async tab(url: string, view = ""): Promise<Page> {
    const page = await this.context.newPage();
    await page.goto(`${url}/console/${view}`);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.context.close();
  }
}

export async function signIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel("User", { exact: true }).fill(user);
  await page.getByLabel("Password", { exact: true }).fill(password);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await page.getByLabel("Password", { exact: true }).waitFor({ state: "detached" });
}

/** Goes to another view without loading the page again. */
export async function goTo(page: Page, view: string): Promise<void> {
  await page.evaluate((hash) => void (location.hash = hash), view);
}
