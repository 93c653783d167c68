import { existsSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { launch, type Page } from "puppeteer-core";

const TIMEOUT_MS = 120_000;

const executable = ["chromium", "chromium-browser", "google-chrome"]
  .flatMap((name) => (process.env["PATH"] ?? "").split(":").map((directory) => join(directory, name)))
  .find((path) => existsSync(path));

/** Returns the reason to skip browser tests, or false. With CI=true, a missing browser fails them instead. */
export function skipWithoutBrowser(): string | false {
  return process.env["CI"] !== "true" && executable === undefined && "no Chromium; apt-get install chromium";
}

/** Starts a headless Chromium and opens a page. The caller closes `page.browser()`. */
export async function launchPage(): Promise<Page> {
  // Disable Chromium's sandbox, which does not work as root. Control Chromium through a pipe, so that it exits even if
  // the test process is killed.
  const options = { args: ["--no-sandbox", "--disable-gpu"], pipe: true, timeout: TIMEOUT_MS };
  const browser = await launch({ executablePath: must(executable, "Chromium"), ...options });
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  return page;
}

/** Waits until the text of the page's main element matches `pattern`. A timeout error includes the text. */
export async function waitForText(page: Page, pattern: RegExp): Promise<void> {
  const text = "document.querySelector('main')?.innerText";
  await page.waitForFunction(`${pattern}.test(${text})`, { polling: 100 }).catch(async (cause: unknown) => {
    throw new Error(`The page does not match ${pattern}:\n${String(await page.evaluate(text))}`, { cause });
  });
}

/** Returns a list that collects the page's uncaught exceptions, dialogs and Content-Security-Policy violations. */
export function watchFaults(page: Page): string[] {
  const faults: string[] = [];
  page.on("pageerror", (error) => void faults.push(String(error)));
  page.on("dialog", (dialog) => {
    faults.push(`Dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => {
    if (/Content.Security.Policy/.test(message.text())) faults.push(message.text());
  });
  return faults;
}

/** Returns the first line of each cell of the table with this label. */
export function rowsOf(page: Page, label: string): Promise<string[][]> {
  return page.evaluate(
    `[...document.querySelectorAll('[aria-label="${label}"] tbody tr')].map((row) => [...row.cells].map((cell) => cell.innerText.split("\\n")[0].trim()))`,
  ) as Promise<string[][]>;
}
