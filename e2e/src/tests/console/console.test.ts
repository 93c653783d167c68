import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Page } from "puppeteer-core";
import { launchPage, skipWithoutBrowser } from "./browser.ts";
import { type ConsoleWorld, startConsoleWorld } from "./fixture.ts";

const CLIENTS = 5;
const skip = skipWithoutBrowser();

let world: ConsoleWorld;
let page: Page;
if (skip === false) {
  before(async () => {
    world = await startConsoleWorld(CLIENTS);
    page = await launchPage();
    await page.setViewport({ width: 1280, height: 900 });
  });
  after(async () => {
    await page.browser().close();
    await world.stop();
  });
}

const text = (): Promise<string> => page.evaluate("document.querySelector('main').innerText").then(String);

async function openPage(hash: string): Promise<void> {
  // Another address first: a change of the hash alone would not load the page anew.
  await page.goto("about:blank");
  await page.goto(`${world.url}${hash}`);
  await page.waitForSelector("main h1");
}

test("the clients are listed with their place, found and ordered by keyboard alone", { skip }, async () => {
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

test("the number keys go to the pages, but not while somebody types", { skip }, async () => {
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

test("what if: the limit is the one that the server works out", { skip }, async () => {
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
  // 4 * (1 + floor(1.2 * 1000 / 6)) is 804.
  await page.waitForFunction("/Limit would be\\s+804/.test(document.body.innerText)");
  await page.evaluate("document.querySelector('[name=nodes]').select()");
  await page.keyboard.sendCharacter("1000x");
  await page.waitForFunction("document.body.innerText.includes('nodes: must be an integer')");
});

test("policies stand in the order of evaluation, with what they apply to", { skip }, async () => {
  await openPage("#/policies");
  await page.waitForSelector(".policies");
  const all = await text();
  assert.ok(all.indexOf("Tier platform") < all.indexOf("Tier default"), all);
  assert.match(all, /NetworkPolicy\/shop\/backend-to-db order 100\s+applies to 1\b/);
  await openPage("#/policies?policy=NetworkPolicy%2Fshop%2Fbackend-to-db");
  await page.waitForSelector("details[open]");
  assert.match(await text(), /Selects .*\n[\s\S]*Ingress[\s\S]*allow tcp from/);
});

test("a blocked connection is explained on the live snapshot, and again after a change", { skip }, async () => {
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
    join(world.directory, "99-open.yaml"),
    JSON.stringify({
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata: { name: "open", namespace: "shop" },
      spec: { order: 1, selector: "app == 'db'", types: ["Ingress"], ingress: [{ action: "Allow" }] },
    }),
  );
  // The server sees the file in its own time: the page is asked until it has it.
  await page.waitForFunction(`(() => {
    if (document.querySelector('main h2 .tag')?.innerText === 'allow') return true;
    const again = document.querySelector('.bar button');
    if (!again.disabled) again.click();
    return false;
  })()`);
  assert.match(await text(), /by NetworkPolicy\/shop\/open, rule 0/);
});

test("what cannot be asked is said", { skip }, async () => {
  await openPage("#/explain?from=shop%2Fnobody&to=shop%2Fdb&protocol=tcp&port=1");
  await page.waitForFunction("document.body.innerText.includes('Unknown pod \"shop/nobody\"')");
});

test("light and dark follow the system until the button says otherwise", { skip }, async () => {
  await openPage("#/streams");
  const back = (): Promise<string> =>
    page.evaluate("getComputedStyle(document.documentElement).backgroundColor").then(String);
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "light" }]);
  const light = await back();
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "dark" }]);
  const dark = await back();
  assert.notEqual(light, dark);
  await page.evaluate("document.querySelector('header button').click()");
  await page.waitForFunction(`getComputedStyle(document.documentElement).backgroundColor === ${JSON.stringify(light)}`);
  await page.evaluate("localStorage.clear()");
});

test("nothing is wider than a narrow window", { skip }, async () => {
  await page.setViewport({ width: 360, height: 740 });
  for (const hash of ["#/clients", "#/limit", "#/streams", "#/policies"]) {
    await openPage(hash);
    await page.waitForSelector("main dl, main ol, main table, main .bar");
    const wide = Number(await page.evaluate("document.documentElement.scrollWidth"));
    assert.ok(wide <= 360, `${hash} is ${wide} wide`);
  }
});
