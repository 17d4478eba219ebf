import type { Browser, BrowserContext, BrowserContextOptions, Page } from "playwright-core";

/** This timeout only detects hangs. `CONCORD_TEST_WAIT_MS` shortens it during development. */
export const WAIT_MS = Number(process.env["CONCORD_TEST_WAIT_MS"] ?? 60_000);

/** A browser profile with its own storage. It records errors that must not occur on any page. */
export class Profile implements AsyncDisposable {
  readonly context: BrowserContext;
  /** Uncaught errors, violations of the content security policy, and `alert()`. */
  readonly pageErrors: string[] = [];

  private constructor(context: BrowserContext) {
    this.context = context;
    context.setDefaultTimeout(WAIT_MS);
    context.on("weberror", (error) => this.pageErrors.push(error.error().stack ?? error.error().message));
    context.on("console", (message) => {
      if (/Content Security Policy|Trusted(HTML|Script)/.test(message.text())) this.pageErrors.push(message.text());
    });
    context.on("dialog", (dialog) => {
      this.pageErrors.push(`${dialog.type()}: ${dialog.message()}`);
      void dialog.accept();
    });
  }

  static async open(browser: Browser, options: BrowserContextOptions = {}): Promise<Profile> {
    const usual = { viewport: { width: 1440, height: 900 }, timezoneId: "Europe/Berlin", locale: "en-GB" };
    return new Profile(await browser.newContext({ ...usual, ...options }));
  }

  /**
   * @param url - the URL of a member or a proxy
   * @param view - the URL fragment, such as `#/keys/config/`
   */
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

/** Navigates to another view without reloading the page. */
export async function goTo(page: Page, view: string): Promise<void> {
  await page.evaluate((hash) => void (location.hash = hash), view);
}
