import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, test } from "node:test";
import { bgpReport, SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { Page } from "puppeteer-core";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { type ConsoleFixture, startConsoleFixture } from "./fixture.ts";

const CLIENTS = 2;
const HOSTILE = "<img src=x onerror=alert(1)>";
const skip = skipWithoutBrowser();

let fixture: ConsoleFixture;
let page: Page;
/** Uncaught exceptions, dialogs and Content-Security-Policy violations. */
let faults: string[];
if (skip === false) {
  before(async () => {
    fixture = await startConsoleFixture({ typhas: 2, nodes: CLIENTS });
    page = await launchPage();
    faults = watchFaults(page);
  });
  beforeEach(() => page.setViewport({ width: 1280, height: 900 }));
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(async () => {
    await page.browser().close();
    await fixture.stop();
  });
}

const text = (): Promise<string> => page.evaluate("document.querySelector('main').innerText").then(String);

async function openPage(hash: string, typha = 0): Promise<void> {
  // Navigate away first, because changing only the URL hash would not reload the page.
  await page.goto("about:blank");
  await page.goto(`${fixture.urls[typha]}${hash}`);
  await page.waitForSelector("main h1");
}

/** Waits until the chart at `index` has pixels in the color of a CSS variable. */
async function waitForColor(index: number, variable: string): Promise<void> {
  await page.waitForFunction(
    `(() => {
    const canvas = document.querySelectorAll('.chart canvas')[${index}];
    const swatch = document.querySelector('.swatch[style*="${variable}"]');
    if (!canvas?.width || !swatch) return false;
    const color = getComputedStyle(swatch).color.match(/\\d+/g).map(Number);
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return data.some((_, i) => i % 4 === 0 && color.every((value, channel) => Math.abs(data[i + channel] - value) < 3));
  })()`,
    { polling: 200 },
  );
}

test("the fleet page of either Typha shows both, with their limits, latency and limit changes", { skip }, async () => {
  for (const typha of [0, 1]) {
    await openPage("#/fleet", typha);
    await waitForText(page, /Healthy[\s\S]*Ready Typhas\s+2 of 2\s+Connected agents\s+2 of 2/);
    await waitForText(page, /typha-1[^a-z]+ready\s+1\s+3\b[\s\S]*typha-2[^a-z]+ready\s+1\s+3\b/);
    // A replica that counts the nodes before their streams first allows for all four types of stream.
    assert.match(await text(), /Limit changes\s+Limit changed from (10000 to 3 |12 to 3 [^]*from 10000 to 12 )/);
  }
  await waitForColor(0, "--series-0");
  fixture.write("change", [{ apiVersion: "v1", kind: "Namespace", metadata: { name: "change" } }]);
  await waitForText(page, /From Typha reading a change/);
});

test("the fleet page names a missing agent with a remedy until it connects", { skip }, async () => {
  await openPage("#/fleet");
  fixture.write("node", [{ apiVersion: "v1", kind: "Node", metadata: { name: "ash" } }]);
  await waitForText(page, /Fleet\s+1 problem[\s\S]*2 of 3[\s\S]*AgentMissing ash/);
  assert.notEqual(await page.evaluate("document.querySelector('[aria-label=Problems] li .dim').innerText"), "");
  const client = fixture.connect("ash", "bulrush-agent");
  await waitForText(page, /3 of 3[\s\S]*No problems found/);
  await client.stop();
  fixture.write("node", []);
  await waitForText(page, /Connected agents\s+2 of 2/);
});

test("the client list covers both Typhas, and can be filtered with the keyboard", { skip }, async () => {
  await openPage("#/fleet");
  await page.waitForFunction(`document.querySelectorAll('[aria-label=Clients] tbody tr').length === ${CLIENTS}`);
  assert.deepEqual((await rowsOf(page, "Clients")).map((row) => row.slice(0, 4).join(" ")).sort(), [
    "elm typha-2 felix 0.1.0",
    "oak typha-1 felix 0.1.0",
  ]);
  await page.focus("[type=search]");
  await page.keyboard.sendCharacter("typha-2");
  await waitForText(page, /1 of 2[\s\S]*elm/);
  assert.equal((await rowsOf(page, "Clients")).length, 1);
  await waitForText(page, /felix\s+in-sync/);
});

test("a pending change of several policies is one item, and the fleet is then not called healthy", {
  skip,
}, async (t) => {
  await openPage("#/fleet");
  const annotations = { "bulrush.io/confirm-by": new Date(Date.now() + 3_600_000).toISOString() };
  const policy = (name: string) => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: "shop", annotations },
    spec: { podSelector: { matchLabels: { app: name } } },
  });
  fixture.write("pending", ["a", "b", "c"].map(policy));
  t.after(() => fixture.write("pending", []));
  await waitForText(page, /Fleet\s+1 pending change[\s\S]*ChangePending 3 policies/);
  assert.equal((await page.$$("[aria-label=Problems] li")).length, 1);
  assert.doesNotMatch(String(await page.evaluate("document.body.innerText")), /Healthy/);
});

test("number keys switch pages unless an input has focus", { skip }, async () => {
  await openPage("#/policies");
  await page.keyboard.press("5");
  await page.waitForSelector("[aria-label=Clients]");
  await page.keyboard.press("/");
  await page.keyboard.press("3");
  assert.equal(await page.evaluate("location.hash"), "#/fleet?search=3");
  await page.evaluate("document.activeElement.blur()");
  await page.keyboard.press("3");
  await page.waitForSelector(".policies");
});

test("the Explain form follows links and the browser's history", { skip }, async () => {
  const expectFlow = async (from: string, port: string, verdict: string): Promise<void> => {
    await waitForText(page, new RegExp(`${verdict}\\s+${from} → shop/db\\s+tcp ${port}`));
    const form = await page.evaluate("[...document.querySelectorAll('form input')].map(({ value }) => value)");
    assert.deepEqual(form, [from, "shop/db", "tcp", port]);
  };
  await openPage("#/explain?from=shop/web&to=shop/db&port=80");
  await expectFlow("shop/web", "80", "deny");
  await page.evaluate("location.hash = '#/explain?from=shop/api&to=shop/db&port=5432'");
  await expectFlow("shop/api", "5432", "allow");
  await page.evaluate("history.back()");
  await expectFlow("shop/web", "80", "deny");
  await page.evaluate("history.forward()");
  await expectFlow("shop/api", "5432", "allow");
});

test("markup in names and URLs is shown as text", { skip }, async (t) => {
  const client = fixture.connect(HOSTILE, HOSTILE);
  t.after(() => client.stop());
  fixture.write("hostile", [
    { apiVersion: "projectcalico.org/v3", kind: "GlobalNetworkSet", metadata: { name: HOSTILE } },
  ]);
  t.after(() => fixture.write("hostile", []));
  const name = encodeURIComponent(HOSTILE);
  for (const route of [
    "fleet",
    `map?workload=${name}`,
    `node?name=${name}`,
    `explain?from=${name}&to=${name}&port=1`,
  ]) {
    await openPage(`#/${route}`);
    await waitForText(page, /<img src=x onerror=alert\(1\)>/);
    assert.equal(await page.$("img"), null, route);
  }
});

test("the node page shows the BGP sessions and problems that another Typha received", { skip }, async (t) => {
  const client = fixture.connect("elm", "bulrush-bgp", "bgp");
  t.after(() => client.stop());
  const sessions = [
    { address: "fd00::2", source: "mesh", state: "Established", error: "" },
    { address: "192.0.2.1", source: "BGPPeer rack-1", state: "Active", error: HOSTILE },
  ];
  client.report({ bgp: bgpReport({ sessions, problems: ["BGPPeer rack-2: Secret bgp does not exist"] }) });
  await openPage("#/node?name=elm");
  await waitForText(page, /Secret bgp does not exist[\s\S]*BGP sessions \(1 of 2 established\)/);
  assert.deepEqual(await rowsOf(page, "BGP sessions"), sessions.toReversed().map(Object.values));
});

test("the node page does not report the lag of a shadow agent, which acknowledges nothing", { skip }, async (t) => {
  const client = fixture.connect("yew", SHADOW_AGENT_INFO);
  t.after(() => client.stop());
  await openPage("#/node?name=yew");
  await waitForText(page, /Shadow mode[\s\S]*Not enforced/);
});

test("the fleet page explains the limit, what moves clients, and whether a replica can fail", { skip }, async () => {
  await openPage("#/fleet");
  await waitForText(
    page,
    /per Typha: .*1 \+ floor\(1\.2 \* 2 nodes \/ \(2 replicas - 1\)\)[\s\S]*Moving: nothing[\s\S]*Failover: survives the loss of a replica/,
  );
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

test("shows the isolated workloads of each namespace, also of one without a policy", { skip }, async () => {
  await openPage("#/policies");
  await waitForText(
    page,
    /infra\s+2\s+0\s+0\s+Ingress: dns, prometheus\s+Egress: dns, prometheus\s+lab\s+1\s+0\s+1\s+Ingress: intern\s+shop\s+3\s+3\s+0\s+Egress: api, db, web/,
  );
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
  assert.match(await text(), /NetworkPolicy\/shop\/backend-to-db ingress\[0\][\s\S]*not-matched/);
  assert.equal(await page.evaluate("new URLSearchParams(location.hash.split('?')[1]).get('to')"), "shop/db");
  fixture.write("open", [
    {
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata: { name: "open", namespace: "shop" },
      spec: { order: 1, selector: "app == 'db'", types: ["Ingress"], ingress: [{ action: "Allow" }] },
    },
  ]);
  await waitForText(page, /allow\s+shop\/web → shop\/db[\s\S]*by Calico NetworkPolicy\/shop\/open ingress\[0\]/);
});

test("shows an error when asked to explain an unknown pod", { skip }, async () => {
  await openPage("#/explain?from=shop%2Fnobody&to=shop%2Fdb&protocol=tcp&port=1");
  await page.waitForFunction("document.body.innerText.includes('Unknown pod \"shop/nobody\"')");
});

test("follows the system color scheme until the theme button overrides it", { skip }, async () => {
  await openPage("#/flows");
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
  for (const [hash, selector] of [
    ["#/fleet", "main:has(canvas[width]) [aria-label=Clients] td"],
    ["#/map?namespace=shop", ".edge"],
    ["#/flows", "tbody"],
    ["#/node?name=elm", "main:has([aria-label=Pods]) [aria-label=Flows]"],
    ["#/policies", ".policies"],
    ["#/explain?from=lab/intern&to=shop/db&port=80", ".steps"],
  ] as const) {
    await openPage(hash);
    await page.waitForSelector(selector);
    const width = Number(await page.evaluate("document.documentElement.scrollWidth"));
    assert.ok(width <= 360, `${hash} is ${width} px wide`);
  }
});

test("Explain follows a change that expires without a datastore update", { skip }, async (t) => {
  await openPage("#/explain?from=shop/web&to=shop/api&port=1");
  const annotations = { "bulrush.io/confirm-by": new Date(Date.now() + 3_600_000).toISOString() };
  const metadata = { name: "trial", namespace: "shop", annotations };
  const spec = { podSelector: {}, ingress: [{}] };
  fixture.write("trial", [{ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }]);
  t.after(() => fixture.write("trial", []));
  await waitForText(page, /allow\s+shop\/web → shop\/api/);
  await page.workers().at(-1)?.evaluate("{ const { now } = Date; Date.now = () => now() + 7_200_000; }");
  await waitForText(page, /deny\s+shop\/web → shop\/api/);
});

// This test is last, because it stops a Typha.
test("a stopped manager gives no verdict, and a stopped Typha keeps its name and chart on the others", {
  skip,
}, async () => {
  await openPage("#/fleet");
  await waitForText(page, /Ready Typhas\s+2 of 2/);
  await openPage("#/explain?from=shop/web&to=shop/api&port=9000", 1);
  await page.waitForSelector(".steps");
  await fixture.removeLastTypha();
  await page.waitForSelector(".steps", { hidden: true });
  await waitForText(page, /Cannot reach the manager/);
  await openPage("#/fleet");
  await waitForText(page, /typha-2[^a-z]+stopped last seen at/);
  await waitForColor(0, "--series-1");
});
