import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { parse } from "yaml";
import type { Page } from "puppeteer-core";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { type ConsoleFixture, startConsoleFixture } from "./fixture.ts";
import { appTraffic, connection, isolation, registryTraffic, scanTraffic, shopTraffic } from "./traffic.ts";

const skip = skipWithoutBrowser();

let fixture: ConsoleFixture;
let page: Page;
if (skip === false) {
  let faults: string[];
  before(async () => {
    fixture = await startConsoleFixture({ typhas: 2, nodes: 2 });
    page = await launchPage();
    await page.setViewport({ width: 1280, height: 1000 });
    faults = watchFaults(page);
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(async () => {
    await page.browser().close();
    await fixture.stop();
  });
}

async function open(route: string, flows: readonly RecordedFlow[]): Promise<void> {
  fixture.record(flows);
  await page.goto("about:blank");
  await page.goto(`${fixture.urls[0]}#/${route}`);
}

const shape = (id: string): string => `.drawing [data-id="${id}"] text`;
const click = (selector: string) => page.locator(selector).click();
const count = async (selector: string) => (await page.$$(selector)).length;

async function textOf(selector: string): Promise<string> {
  await page.waitForSelector(selector);
  return String(await page.evaluate(`document.querySelector(${JSON.stringify(selector)}).textContent`));
}

/** Measures the rendered map in screen pixels, independently of the layout's own coordinates. */
async function assertReadable(): Promise<void> {
  const faults = await page.evaluate(`(() => {
    const all = (selector) => [...document.querySelectorAll('.drawing ' + selector)].map((element) => (
      { element, id: element.parentNode.dataset.id, rect: element.getBoundingClientRect() }));
    const overlap = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
    const fits = (a, b) => a.left >= b.left && a.right <= b.right;
    const [texts, boxes, [frame]] = [all('text'), all('.box rect'), all('')];
    const faults = new Set();
    for (const { element, id, rect } of texts) {
      if (parseFloat(getComputedStyle(element).fontSize) * element.getScreenCTM().a < 11) faults.add(id + ' is too small');
      if (!fits(rect, frame.rect)) faults.add(id + ' is out of view');
      if (!fits(rect, element.parentNode.querySelector('rect').getBoundingClientRect())) faults.add(id + ' overflows');
      for (const other of [...texts, ...boxes.filter((box) => box.id !== id)])
        if (other.element !== element && overlap(rect, other.rect)) faults.add(id + ' overlaps ' + other.id);
    }
    for (const { element, id } of all('.route'))
      for (let at = 0, length = element.getTotalLength(); at < length; at += 4) {
        const { x, y } = element.getPointAtLength(at).matrixTransform(element.getScreenCTM());
        for (const other of [...boxes, ...texts])
          if (other.id !== id && overlap(new DOMRect(x, y), other.rect)) faults.add(id + ' crosses ' + other.id);
      }
    return [...faults];
  })()`);
  assert.deepEqual(faults, []);
}

test("the map of eight workloads has readable labels, and no edge crosses a box", { skip }, async () => {
  await open("map", registryTraffic());
  for (const [id, label] of [
    ["harbor/jobservice harbor/registry allowed", "5000, 8080"],
    ["harbor/portal harbor/postgresql denied", "✕ 5432"],
    ["harbor/trivy server:ghcr.io staged", "▲ 443"],
    ["monitoring/prometheus harbor/core unanswered", "? 8001"],
  ] as const)
    assert.equal(await textOf(shape(id)), label);
  assert.deepEqual([await count(".box[data-id^='harbor/']"), await count(".edge")], [8, 19]);
  await assertReadable();
  await waitForText(page, /DNS and probes \(16\)[\s\S]*Observed by 2 nodes.*coverage 99%/);
  await click("[name=routine]");
  assert.equal(await textOf(shape("harbor/core kube-system/coredns allowed")), "UDP 53");
});

test("the map follows new traffic, and keeps its layout and selection", { skip }, async () => {
  await open("map", shopTraffic());
  await click(shape("shop/web shop/db denied"));
  await waitForText(page, /add this rule/);
  const drawing = () => page.evaluate("document.querySelector('.drawing').innerHTML");
  const first = await drawing();
  const busier = shopTraffic().map((flow, i) => ({ ...flow, count: 7777, lastMs: flow.lastMs - 1000 - i }));
  fixture.record(busier);
  await waitForText(page, /7,777 sampled packets/);
  assert.equal(await drawing(), first);
  fixture.record([...busier, ...connection("shop/web", "shop/db", 5432)]);
  await page.waitForSelector('[data-id="shop/web shop/db allowed"][aria-current=true]');
});

test("permitted traffic is shown on request, unless it was used", { skip }, async () => {
  await open("map?namespace=shop", shopTraffic());
  await page.waitForSelector(".edge");
  assert.equal(await count(".edge.unused"), 0);
  await click("[name=unused]");
  await click(shape("shop/api shop/db unused"));
  assert.equal(await count(shape("shop/web shop/api unused")), 0);
  await click("aside a[href^='#/explain']");
  await waitForText(page, /allow\s+shop\/api → shop\/db\s+tcp 5432/);
});

test("50 and 500 workloads are grouped, and a denial among them is one click away", { skip }, async () => {
  await open(
    "map",
    appTraffic(10, (app, part) => `team-${app}/${part}`),
  );
  await page.waitForSelector(shape("namespace:team-9"));
  await assertReadable();
  for (const [route, group, nameOf] of [
    ["map", "namespace:team-99", (app: number, part: string) => `team-${app}/${part}`],
    ["map?namespace=prod", "app:release-99", (app: number, part: string) => `prod/release-${app}-${part}`],
    ["map?namespace=prod", "prod/db-99", (app: number, part: string) => `prod/${part}-${app}`],
  ] as const) {
    await open(route, appTraffic(100, nameOf));
    await page.waitForSelector(".edge.denied");
    await assertReadable();
    await click(shape(group));
    await page.waitForSelector(shape("others"), { hidden: true });
    await page.waitForSelector(shape(`${nameOf(99, "web")} ${nameOf(99, "db")} denied`));
  }
});

test("a port scan and an address scan each add one edge", { skip }, async () => {
  await open("map?namespace=harbor", [...registryTraffic(), ...scanTraffic()]);
  assert.equal(await textOf(shape("namespace:lab harbor/redis denied")), "✕ 1,000+ ports");
  assert.equal(await count(".edge"), 19 + 2);
  await assertReadable();
});

test("denials between all pairs of workloads give one edge per destination", { skip }, async () => {
  const names = ["a", "b", "c", "d", "e", "f"].map((name) => `mesh/${name}`);
  const denialsTo = (to: string) =>
    names.filter((from) => from !== to).flatMap((from) => connection(from, to, 80, { decision: isolation(to) }));
  await open("map", names.flatMap(denialsTo));
  await click(shape("denied:mesh/a"));
  await waitForText(page, /mesh\/b → mesh\/a[\s\S]*mesh\/f → mesh\/a/);
  assert.equal(await count(".edge"), names.length);
  await assertReadable();
});

test("the rule that is offered for a denied flow allows it", { skip }, async (t) => {
  await open("flows", shopTraffic());
  await waitForText(page, /203\.0\.113\.9/);
  await page.select("[aria-label=Verdict]", "denied");
  await page.locator("[type=search]").fill("web");
  await page.waitForFunction("document.querySelectorAll('tbody tr').length === 1");
  await click("tbody button");
  await waitForText(page, /add this rule to spec.ingress of NetworkPolicy shop\/default-deny/);
  const spec = { podSelector: {}, ingress: parse(await textOf(".rule")) };
  await click("dialog a[href^='#/explain']");
  await waitForText(page, /deny\s+shop\/web → shop\/db/);
  const metadata = { namespace: "shop", name: "offered" };
  fixture.write("offered", [{ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }]);
  t.after(() => fixture.write("offered", []));
  await waitForText(page, /allow\s+shop\/web → shop\/db[\s\S]*ingress rule 1 of NetworkPolicy shop\/offered/);
});

test("a rule is offered only where a NetworkPolicy can allow the flow", { skip }, async (t) => {
  const denyRule = (name: string, order: number) => ({
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name },
    spec: { order, selector: "has(none)", ingress: [{ action: "Deny" }] },
  });
  // Kubernetes NetworkPolicies have order 1000.
  fixture.write("deny", [denyRule("early", 10), denyRule("late", 2000)]);
  t.after(() => fixture.write("deny", []));
  const denial = isolation("shop/web");
  for (const [details, advice, rules] of [
    [{ decision: { ...denial, policy: "GlobalNetworkPolicy/late" } }, /add this rule/, 1],
    [{ decision: { ...denial, policy: "GlobalNetworkPolicy/early" } }, /will not help.*Narrow the Deny rule/, 0],
    [{ decision: { ...denial, tier: "platform" } }, /will not help, because tier platform/, 0],
    [{ decision: denial, direction: "egress" }, /spec.egress[\s\S]*spec.ingress/, 2],
  ] as const) {
    await open("flows", connection("shop/web", "shop/db", 22, details));
    await click("tbody button");
    await waitForText(page, advice);
    await page.waitForFunction(`document.querySelectorAll(".rule").length === ${rules}`);
  }
});

test("a node's page shows its agent, pods, flows and gaps, and its own problems only", { skip }, async () => {
  await open("clients", []);
  const gap = { kind: "lost-events", node: "elm", message: "<b>9 events</b> were lost" } as const;
  fixture.record(shopTraffic(), [{ ...gap, fromMs: Date.now(), toMs: Date.now() }]);
  fixture.write("node", [{ apiVersion: "v1", kind: "Node", metadata: { name: "ash" } }]);
  await click("a[href$='name=elm']");
  await waitForText(page, /Connected[\s\S]*typha-2[\s\S]*No problems[\s\S]*shop\/db\s+10\.65\.2\.11[\s\S]*<b>9 events/);
  assert.ok((await rowsOf(page, "Pods")).every(([pod]) => pod !== "shop/web"));
  assert.deepEqual(
    (await rowsOf(page, "Flows")).map((row) => row[6]),
    ["elm", "elm", "elm", "elm"],
  );
  await page.keyboard.press("1");
  await click("a[href$='name=ash']");
  await waitForText(page, /Node ash[\s\S]*AgentMissing/);
});
