import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Page } from "puppeteer-core";
import { launchPage, skipWithoutBrowser } from "./browser.ts";
import { type ConsoleFixture, startConsoleFixture } from "./fixture.ts";

const CLIENTS = 5;
const skip = skipWithoutBrowser();

let fixture: ConsoleFixture;
let page: Page;
if (skip === false) {
  before(async () => {
    fixture = await startConsoleFixture(CLIENTS);
    page = await launchPage();
    await page.setViewport({ width: 1280, height: 900 });
  });
  after(async () => {
    await page.browser().close();
    await fixture.stop();
  });
}

const text = (): Promise<string> => page.evaluate("document.querySelector('main').innerText").then(String);

async function openPage(hash: string): Promise<void> {
  // Navigate away first, because changing only the URL hash would not reload the page.
  await page.goto("about:blank");
  await page.goto(`${fixture.url}${hash}`);
  await page.waitForSelector("main h1");
}

test("the client list can be filtered and sorted with the keyboard", { skip }, async () => {
  await openPage("#/clients");
  await page.waitForFunction(`document.querySelectorAll('main tbody tr').length === ${CLIENTS}`);
  assert.match(await text(), /node-0003[\s\S]*felix[\s\S]*bulrush-agent 0\.1\.0/);
  await page.keyboard.press("/");
  await page.keyboard.sendCharacter("node-0002");
  await page.waitForFunction("document.querySelectorAll('main tbody tr').length === 1");
  assert.match(await text(), /1 of 5/);
  await page.evaluate("document.querySelector('main input').select()");
  await page.keyboard.sendCharacter("node");
  await page.waitForFunction(`document.querySelectorAll('main tbody tr').length === ${CLIENTS}`);
  await page.focus("th button");
  await page.keyboard.press("Enter");
  await page.waitForFunction("document.querySelector('th').getAttribute('aria-sort') === 'ascending'");
  await page.keyboard.press("Enter");
  await page.waitForFunction("document.querySelector('tbody td').innerText.startsWith('node-0005')");
});

test("number keys switch pages unless an input has focus", { skip }, async () => {
  await openPage("");
  await page.keyboard.press("2");
  await page.waitForFunction("location.hash === '#/limit' && document.querySelector('h1').innerText === 'Limit'");
  await page.waitForSelector("[name=typhas]");
  await page.keyboard.press("/");
  await page.keyboard.press("3");
  assert.equal(await page.evaluate("location.hash"), "#/limit");
  await page.evaluate("document.activeElement.blur()");
  await page.keyboard.press("3");
  await page.waitForFunction("document.querySelector('h1').innerText === 'Streams'");
  await page.waitForFunction("document.body.innerText.includes('GlobalNetworkPolicy')");
  assert.match(await text(), /felix in-sync/);
});

test("the limit calculator shows the server's projected limit and rejects invalid input", { skip }, async () => {
  await openPage("#/limit");
  await page.waitForSelector("[name=typhas]");
  for (const [name, value] of [
    ["typhas", "7"],
    ["nodes", "1000"],
  ] as const) {
    await page.focus(`[name=${name}]`);
    await page.evaluate(`document.querySelector('[name=${name}]').select()`);
    await page.keyboard.sendCharacter(value);
  }
  // The connection limit for 1000 nodes and 7 replicas is 4 * (1 + floor(1.2 * 1000 / 6)) = 804.
  await page.waitForFunction("/Projected limit\\s+804/.test(document.body.innerText)");
  await page.evaluate("document.querySelector('[name=nodes]').select()");
  await page.keyboard.sendCharacter("1000x");
  await page.waitForFunction("document.body.innerText.includes('nodes: must be an integer')");
});

test("lists policies in evaluation order with their matching endpoints", { skip }, async () => {
  await openPage("#/policies");
  await page.waitForSelector(".policies");
  const pageText = await text();
  assert.ok(pageText.indexOf("Tier platform") < pageText.indexOf("Tier default"), pageText);
  assert.match(pageText, /NetworkPolicy\/shop\/backend-to-db order 100\s+matching endpoints: 1\b/);
  await openPage("#/policies?policy=NetworkPolicy%2Fshop%2Fbackend-to-db");
  await page.waitForSelector("details[open]");
  assert.match(await text(), /Selects .*\n[\s\S]*Ingress[\s\S]*allow tcp from/);
});

test("explains a denied connection and updates the verdict after a policy change", { skip }, async () => {
  await openPage("#/explain");
  await page.waitForSelector("[name=from]");
  for (const [name, value] of [
    ["from", "shop/web"],
    ["to", "shop/db"],
    ["port", "5432"],
  ] as const) {
    await page.focus(`[name=${name}]`);
    await page.keyboard.sendCharacter(value);
  }
  await page.keyboard.press("Enter");
  await page.waitForSelector(".steps");
  assert.match(await text(), /deny\s+shop\/web → shop\/db\s+tcp 5432/);
  assert.match(await text(), /NetworkPolicy\/shop\/backend-to-db, rule 0[\s\S]*not-matched/);
  assert.equal(await page.evaluate("new URLSearchParams(location.hash.split('?')[1]).get('to')"), "shop/db");
  writeFileSync(
    join(fixture.directory, "99-open.yaml"),
    JSON.stringify({
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata: { name: "open", namespace: "shop" },
      spec: { order: 1, selector: "app == 'db'", types: ["Ingress"], ingress: [{ action: "Allow" }] },
    }),
  );
  // Typha reads the file asynchronously, so click Refresh until the verdict changes.
  await page.waitForFunction(`(() => {
    if (document.querySelector('main h2 .tag')?.innerText === 'allow') return true;
    const refresh = document.querySelector('.bar button');
    if (!refresh.disabled) refresh.click();
    return false;
  })()`);
  assert.match(await text(), /by NetworkPolicy\/shop\/open, rule 0/);
});

test("shows an error when asked to explain an unknown pod", { skip }, async () => {
  await openPage("#/explain?from=shop%2Fnobody&to=shop%2Fdb&protocol=tcp&port=1");
  await page.waitForFunction("document.body.innerText.includes('Unknown pod \"shop/nobody\"')");
});

test("follows the system color scheme until the theme button overrides it", { skip }, async () => {
  await openPage("#/streams");
  const backgroundColor = (): Promise<string> =>
    page.evaluate("getComputedStyle(document.documentElement).backgroundColor").then(String);
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "light" }]);
  const light = await backgroundColor();
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "dark" }]);
  const dark = await backgroundColor();
  assert.notEqual(light, dark);
  await page.evaluate("document.querySelector('header button').click()");
  await page.waitForFunction(`getComputedStyle(document.documentElement).backgroundColor === ${JSON.stringify(light)}`);
  await page.evaluate("localStorage.clear()");
});

test("no page overflows a narrow viewport", { skip }, async () => {
  await page.setViewport({ width: 360, height: 740 });
  for (const hash of ["#/clients", "#/limit", "#/streams", "#/policies"]) {
    await openPage(hash);
    await page.waitForSelector("main dl, main ol, main table, main .bar");
    const width = Number(await page.evaluate("document.documentElement.scrollWidth"));
    assert.ok(width <= 360, `${hash} is ${width} px wide`);
  }
});
