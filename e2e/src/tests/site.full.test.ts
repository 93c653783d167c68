/** Builds the documentation site under a base path, and uses it in Chromium. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import type { Page } from "puppeteer-core";
import { REPOSITORY } from "../harness/paths.ts";
import { Program } from "../harness/program.ts";
import { read } from "../reference/page.ts";
import { launchPage, skipWithoutBrowser, waitForText, watchFaults } from "./console/browser.ts";

const BASE = "/some/base/";
const SITE = join(REPOSITORY, "site");
const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 375, height: 740 };
const FILES = globSync(["docs/**/*.md", "{DESIGN,SECURITY,CHANGELOG}.md"], { cwd: REPOSITORY });

const pathOf = (file: string): string => file.replace(/^docs\/(README\.md)?/, "").replace(/\.md$/, ".html");

describe("the documentation site", { skip: skipWithoutBrowser() }, () => {
  let page: Page;
  let server: Program | undefined;
  let faults: string[];
  let home: string;

  before(async () => {
    const env = { GITHUB_SERVER_URL: "https://git.example.com", GITHUB_REPOSITORY: "a/b", GITHUB_SHA: "c" };
    await execa({ cwd: REPOSITORY, env })`npm run docs -- --base ${BASE}`;
    const [port] = await freePorts(1);
    home = `http://localhost:${port}${BASE}`;
    server = new Program(join(SITE, "node_modules/.bin/vitepress"), {
      args: ["preview", SITE, `--port=${port}`, `--base=${BASE}`],
      logFile: join(tempDirectory(), "log"),
    });
    await waitFor(
      () =>
        fetch(home).then(
          ({ ok }) => ok,
          () => false,
        ),
      { timeoutMs: 120_000 },
    );
    page = await launchPage();
    faults = watchFaults(page);
  });
  after(async () => {
    await page?.browser().close();
    await server?.stop("SIGKILL");
  });

  async function open(path: string, viewport = DESKTOP): Promise<void> {
    await page.setViewport(viewport);
    await page.goto(home + path);
    await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
  }

  const propertyOf = (selector: string, property: string) =>
    page.evaluate(`[...document.querySelectorAll(${JSON.stringify(selector)})].map((it) => it.${property})`) as Promise<
      unknown[]
    >;

  test("the sidebar lists every page in six groups, and navigates on a phone", async () => {
    await open("", PHONE);
    assert.deepEqual(await propertyOf(".VPSidebar h2", "textContent"), [
      "Try",
      "Install",
      "Operate",
      "Write policy",
      "Reference",
      "Design",
    ]);
    assert.deepEqual(
      new Set([home, ...(await propertyOf(".VPSidebar a", "href"))]),
      new Set(FILES.map((file) => home + pathOf(file))),
    );
    await page.locator(".VPLocalNav .menu").click();
    await page.locator(".VPSidebar a[href$='local-demo.html']").click();
    await waitForText(page, /npm start/);
  });

  test("links lead to headings of other pages, and to the repository for other files", async () => {
    await open("how-to/pod-networking.html");
    await page.locator("main a[href$='troubleshooting.html#bgpsessiondown']").click();
    await waitForText(page, /^Troubleshooting[^]*BGPSessionDown/);
    await open("reference/helm-values.html");
    assert.ok(
      (await propertyOf("main a", "href")).includes("https://git.example.com/a/b/blob/c/deploy/helm/bulrush/README.md"),
    );
  });

  test("a link to a missing file or heading is an error", async () => {
    const script = `import { assertLinks, convertLink } from "./.vitepress/pages.mjs";
      for (const href of ["#install", "#gone", "gone.md", "../LICENSE", "../gone"]) convertLink("index.md", href);
      assertLinks("dist");`;
    await assert.rejects(
      execa({ cwd: SITE })`${process.execPath} --eval ${script}`,
      /Dead links:\n\S+ #gone\n\S+ gone.md\n\S+ \.\.\/gone\n/,
    );
  });

  for (const [query, target] of Object.entries({
    uninstall: "how-to/upgrade.html",
    FELIX_HEALTHPORT: "reference/agent-settings.html#healthport",
    AgentLagging: "reference/problem-codes.html#agentlagging",
  }))
    test(`a search for ${query} leads to ${target}`, async () => {
      await open("");
      // The site remembers the last query. `fill` clears it without an event, so a render could put it back.
      await page.evaluate("sessionStorage.clear()");
      await page.locator("#local-search button").click();
      await page.locator("#localsearch-input").fill(query);
      await page.locator(`.results li:nth-child(-n+3) a[href^='${BASE}${target}']`).click();
      await page.waitForFunction(`location.href.startsWith("${home}${target}")`);
    });

  test("a diagram is redrawn in other colors in dark mode", async () => {
    await open(pathOf("docs/design/architecture.md"));
    await page.waitForSelector(".diagram svg");
    const color = "getComputedStyle(document.querySelector('.diagram svg')).fill";
    const light = await page.evaluate(color);
    await page.locator(".VPNavBarAppearance button").click();
    await page.waitForFunction(`${color} !== ${JSON.stringify(light)}`);
  });

  test("every page shows its diagrams and images, and fits the width of a phone", async () => {
    for (const file of FILES) {
      await open(pathOf(file), PHONE);
      assert.equal((await propertyOf("main h1", "id")).length, 1, file);
      const diagrams = read(file).split("```mermaid").length - 1;
      await page.waitForFunction(`document.querySelectorAll(".diagram > svg").length === ${diagrams}`);
      await page.evaluate("Promise.all([...document.images].map((image) => image.decode()))");
      assert.deepEqual(await propertyOf("html", "scrollWidth"), [PHONE.width], file);
      assert.deepEqual(faults, [], file);
    }
  });
});
