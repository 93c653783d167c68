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
