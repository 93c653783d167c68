import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { BUCKET_MS, floorTo, type FlowDenial, type FlowQuery, type RecordedFlow } from "@bulrush/proto/flows";
import { parse } from "yaml";
import type { Page } from "puppeteer-core";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { type ConsoleFixture, startConsoleFixture } from "./fixture.ts";
import type { RecordOptions } from "./record.ts";
import {
  appTraffic,
  connection,
  isolation,
  meshTraffic,
  registryTraffic,
  scanTraffic,
  shopTraffic,
  STORE,
  storeTraffic,
} from "./traffic.ts";

const skip = skipWithoutBrowser();

let fixture: ConsoleFixture;
let page: Page;
/** The flow queries since the page was opened. */
let queries: FlowQuery[] = [];
if (skip === false) {
  let faults: string[];
  before(async () => {
    fixture = await startConsoleFixture({ typhas: 2, nodes: 2 });
    page = await launchPage();
    await page.setViewport({ width: 1440, height: 900 });
    faults = watchFaults(page);
    page.on("request", (request) => {
      if (request.url().endsWith("/api/v1/flows")) queries.push(JSON.parse(request.postData() ?? ""));
    });
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(async () => {
    await page.browser().close();
    await fixture.stop();
  });
}

async function open(route: string, flows: readonly RecordedFlow[], options?: RecordOptions): Promise<void> {
  fixture.record(flows, options);
  await page.goto("about:blank");
  queries = [];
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
  await page.waitForSelector(".drawing g[transform]");
  const faults = await page.evaluate(`(() => {
    const all = (selector) => [...document.querySelectorAll('.drawing ' + selector)].map((element) => (
      { element, id: element.parentNode.dataset.id, rect: element.getBoundingClientRect() }));
    const overlap = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
    const fits = (a, b) => a.left >= b.left && a.right <= b.right && a.top >= b.top - 1 && a.bottom <= b.bottom + 1;
    const [texts, boxes, [frame]] = [all('text'), all('.box rect'), all('svg')];
    const faults = new Set();
    for (const { element, id, rect } of texts) {
      if (element.matches('.box text:not(.dim)') && parseFloat(getComputedStyle(element).fontSize) * element.getScreenCTM().a < 11) faults.add(id + ' is too small');
      if (!fits(rect, frame.rect) || !fits(rect, new DOMRect(0, 0, innerWidth, innerHeight))) faults.add(id + ' is out of view');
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

const scale = async () => Number(await page.evaluate("document.querySelector('.drawing g').getCTM().a"));

for (const prefix of ["", "my-release-"])
  test(`the console opens on the denial and all 16 workloads of a release, named "${prefix}NAME"`, {
    skip,
  }, async () => {
    // The other namespace has more traffic, but no denial.
    const busier = appTraffic(20, (app, part) => `busy/${part}-${app}`).filter(
      ({ decision }) => decision.verdict === "allow",
    );
    await open("", [...busier, ...storeTraffic(prefix)]);
    assert.equal(await textOf(shape(`store/${prefix}checkout store/${prefix}shipping denied`)), "✕ 50051");
    for (const name of Object.keys(STORE)) assert.equal(await textOf(shape(`store/${prefix}${name}`)), prefix + name);
    await assertReadable();
    await waitForText(page, /Denied now\s+\S*checkout → \S*shipping ✕ 50051\s+NetworkPolicy store/);
    const routine = ".box:is([data-id='monitoring/prometheus'], [data-id='kube-system/coredns'], [data-id=node])";
    assert.deepEqual([await count(routine), await count(".box[data-id='ingress-nginx/controller']")], [0, 1]);
    await click("[name=routine]");
    await page.waitForSelector(routine);
    assert.equal(await count(routine), 3);
  });

test("the release stays readable with a scan of every workload, host traffic and more denials", { skip }, async () => {
  const decision = isolation("store/default-deny");
  await open("", [
    ...storeTraffic(),
    ...Object.keys(STORE).flatMap((name) => connection("lab/scanner", `store/${name}`, 22, { answered: 0 })),
    ...connection("lab/scanner", "store/redis-cart", 6379),
    ...connection("203.0.113.9", "store/order-webhook", 9443),
    ...connection("store/frontend", "node:elm", 8126),
    ...connection("node:oak", "store/frontend", 8080, { decision }),
    ...connection("store/frontend", "monitoring/statsd", 8125, { decision, protocol: "udp" }),
  ]);
  await page.waitForSelector(".edge.denied");
  await assertReadable();
});

test("denied scrapes, probes and DNS queries are shown, and so is a workload without flows", { skip }, async () => {
  const decision = isolation("shop/web");
  await open("", [
    ...connection("monitoring/prometheus", "shop/web", 9090, { decision }),
    ...connection("node:elm", "shop/web", 8081, { decision }),
    ...connection("shop/web", "kube-system/coredns", 53, { decision, protocol: "udp", direction: "egress" }),
    ...connection("shop/web", "lab/intern", 22, { decision }),
  ]);
  await page.waitForSelector(shape("shop/db"));
  assert.equal(await count(".edge.denied"), 4);
  await waitForText(page, /Denied elsewhere\s+lab/);
});

/** Returns a connection that the destination has denied for ten minutes. */
function deniedCall(from: string, to: string, state: FlowDenial["state"]): RecordedFlow[] {
  const times = { startMs: Date.now() - 600_000, lastMs: Date.now() };
  const policyVerdict = state === "fixed" ? "allow" : "deny";
  const changes = [{ kind: "policy", message: `NetworkPolicy/${to} was updated` }] as const;
  const denial = { state, ...times, perMinute: 40, policyVerdict, changes } as const;
  return connection(from, to, 80, { decision: isolation(to), denial });
}

/** Returns the page's queries without their repetitions, and with only the presence of `sinceMs`. */
function distinctQueries(): unknown[] {
  const texts = queries.map((query) => JSON.stringify({ ...query, sinceMs: query.sinceMs !== undefined }));
  return Array.from(new Set(texts), (text) => JSON.parse(text));
}

const pastDenials = (): RecordedFlow[] =>
  ["a", "b"].flatMap((name) => [
    ...deniedCall("old/job", `old/${name}`, "idle"),
    ...deniedCall("mended/job", `mended/${name}`, "fixed"),
  ]);

test("the console opens on the current denial with two queries, and lists past ones apart", { skip }, async () => {
  await open("", [
    ...pastDenials(),
    ...deniedCall("pay/web", "pay/ledger", "ongoing"),
    ...deniedCall("pay/job", "pay/ledger", "idle"),
    ...deniedCall("pay/web", "pay/cache", "fixed"),
  ]);
  assert.match(
    await textOf("[aria-label='Denied now'] ul"),
    /^web → ledger[^→]*Since [^→]*40 packets\/min.*still denies it.Calico NetworkPolicy\/pay\/ledger was updated$/,
  );
  await waitForText(page, /Denied earlier\s+job → ledger[\s\S]*earlier elsewhere\s+old\s+Fixed\s+web → cache/);
  assert.equal(await count("[aria-label='Denied elsewhere']"), 0);
  assert.deepEqual(distinctQueries(), [
    { verdict: "deny", sinceMs: true, limit: 100 },
    { namespaces: ["pay"], sinceMs: true, timeline: true },
  ]);
  // The namespace shop has pods, but no flows.
  assert.match(await textOf("[aria-label=Namespace]"), /shop/);
});

test("without a current denial, the console opens on recent traffic", { skip }, async () => {
  await open("", [...pastDenials(), ...connection("pay/web", "pay/ledger", 80)]);
  await waitForText(page, /no current denials/);
  assert.deepEqual(distinctQueries(), [
    { verdict: "deny", sinceMs: true, limit: 100 },
    { sinceMs: true, limit: 100 },
    { namespaces: ["pay"], sinceMs: true, timeline: true },
  ]);
});

test("a fixed denial offers no rule, and an idle one does", { skip }, async () => {
  await open("flows?search=/a", pastDenials());
  await page.waitForSelector("tbody");
  const offers = (await rowsOf(page, "Flows")).map((row) => `${row[3]}: ${row[7]}`);
  assert.deepEqual(offers.sort(), ["denied earlier: How to allow", "fixed: Details"]);
  await click("tr:has(.good) button");
  await waitForText(page, /Today's policy allows it/);
  assert.doesNotMatch(await textOf("dialog"), /To allow it/);
});

test("the default period starts with a young record, and a chosen period does not", { skip }, async () => {
  await open("flows", shopTraffic(), { recordStartMs: Date.now() - 600_000 });
  await waitForText(page, /The flow record covers only \d+ minutes/);
  assert.deepEqual(queries.at(-1), { timeline: true });
  await open("flows?since=24h", shopTraffic(), { recordStartMs: Date.now() - 600_000 });
  await page.waitForSelector("tbody");
  assert.deepEqual(distinctQueries(), [{ timeline: true, sinceMs: true }]);
});

test("the timeline shows rates, and selects a period by mouse, keyboard and URL", { skip }, async () => {
  const startMs = floorTo(Date.now() - 6 * 3_600_000, 3_600_000);
  const buckets = [startMs, ...[0, 1, 2].map((i) => startMs + 3_600_000 + i * BUCKET_MS)];
  const inBucket = (i: number) => ({ count: 600, firstMs: Number(buckets[i]) + 1, lastMs: Number(buckets[i]) + 1 });
  const flows = [
    ...connection("pay/a", "pay/db", 80, inBucket(0)),
    ...connection("pay/b", "pay/db", 80, inBucket(1)),
    ...connection("pay/c", "pay/db", 80, { ...inBucket(2), decision: isolation("pay/db") }),
  ];
  const expectSources = (names: string) =>
    page.waitForFunction(
      `[...document.querySelectorAll("td:first-child")].map((cell) => cell.innerText.at(-1)).join("") === "${names}"`,
    );
  await open("flows?since=24h", flows, { buckets });
  await expectSources("cba");
  assert.deepEqual(
    await page.evaluate("[...document.querySelectorAll('.buckets > *')].map(({ title }) => title.split(': ')[1])"),
    [
      "10 connections/min allowed, 0 packets/min denied",
      "120 connections/min allowed, 0 packets/min denied",
      "0 connections/min allowed, 120 packets/min denied",
      "0 connections/min allowed, 0 packets/min denied",
    ],
  );
  await page.hover("#bucket-2");
  await page.mouse.down();
  await page.hover("#bucket-1");
  await page.mouse.up();
  await expectSources("cb");
  await page.reload();
  await expectSources("cb");
  await click("#bucket-1");
  await expectSources("b");
  await page.keyboard.press("ArrowLeft");
  await expectSources("a");
  await page.keyboard.down("Shift");
  await page.keyboard.press("ArrowRight");
  await page.keyboard.up("Shift");
  await expectSources("ba");
  await page.keyboard.press("Escape");
  await expectSources("cba");
});

test("the API server is named on the map and in the details", { skip }, async () => {
  const destination = { kind: "external", name: "192.0.2.9", address: "192.0.2.9", isApiServer: true } as const;
  await open("", connection("pay/operator", destination.address, 6443, { destination }));
  assert.equal(await textOf(shape("api")), "API server");
  await click(shape("api"));
  await waitForText(page, /pay\/operator → 192\.0\.2\.9 \(API server\)/);
});

test("the map of a host without pods shows its denials", { skip }, async () => {
  await open("", connection("node:oak", "198.51.100.7", 25, { decision: isolation("host") }));
  assert.equal(await textOf(shape("node server:198.51.100.7 denied")), "✕ 25");
});

test("the list names no node in a total that covers each pod's own node", { skip }, async () => {
  await open("flows", [...connection("node:elm", "shop/web", 8081), ...connection("node:oak", "shop/web", 8082)]);
  await click("[name=routine]");
  await waitForText(page, /\(own node\)\s+shop\/web\s+\D*8081/);
  await waitForText(page, /node:oak\s+shop\/web\s+\D*8082/);
});

test("a user who may query only flows gets the map", { skip }, async (t) => {
  const tenant = await page.browser().newPage();
  t.after(() => tenant.close());
  await tenant.setRequestInterception(true);
  tenant.on("request", (request) => {
    void (/\/api\/v1\/(?!flows)/.test(request.url()) ? request.respond({ status: 403 }) : request.continue());
  });
  fixture.record(shopTraffic());
  await tenant.goto(fixture.urls[0] ?? "");
  await tenant.waitForSelector(".edge.denied");
  assert.equal(await tenant.evaluate("document.querySelector('nav').textContent"), "MapFlowsPolicies");
});

test("a namespace of 200 workloads is drawn whole, and can be zoomed, panned and searched", { skip }, async (t) => {
  const startMs = performance.now();
  await open("", meshTraffic());
  await page.waitForSelector(".drawing g[transform] .edge.denied");
  t.diagnostic(`Drawn after ${Math.round(performance.now() - startMs)} ms`);
  assert.equal(await count(".box"), 200);
  assert.ok((await count(".edge")) > 570);
  const whole = await scale();
  await click("[aria-label='Zoom in']");
  assert.ok((await scale()) > whole);
  const left = async () => Number(await page.evaluate("document.querySelector('.drawing g').getCTM().e"));
  const before = await left();
  await page.mouse.move(800, 500);
  await page.mouse.down();
  await page.mouse.move(900, 500);
  await page.mouse.up();
  assert.equal(Math.round((await left()) - before), 100);
  // The keyboard's focus brings a box into view at a readable size.
  await page.keyboard.press("Tab");
  await page.evaluate(`document.querySelector("[data-id='mesh/service-199']").focus()`);
  assert.equal(await scale(), 1);
  assert.ok(await (await page.$(shape("mesh/service-199")))?.isIntersectingViewport());
  await page.focus("[type=search]");
  await page.keyboard.sendCharacter("service-150");
  await page.waitForFunction("document.querySelectorAll('.box').length < 20");
  await page.waitForSelector(shape("mesh/service-7 mesh/service-150 denied"));
  await assertReadable();
});

test("the map of eight workloads has readable labels, and no edge crosses a box", { skip }, async () => {
  await open("map", registryTraffic());
  for (const [id, label] of [
    ["harbor/portal harbor/postgresql denied", "✕ 5432"],
    ["harbor/trivy server:ghcr.io staged", "▲ 443"],
    ["monitoring/prometheus harbor/core unanswered", "? 8001"],
  ] as const)
    assert.equal(await textOf(shape(id)), label);
  assert.equal(await textOf(`${shape("harbor/registry")}.dim`), "5000, 8080");
  assert.deepEqual([await count(".box[data-id^='harbor/']"), await count(".edge")], [8, 19]);
  await assertReadable();
  await waitForText(page, /probes and DNS \(16\)[\s\S]*Observed by 2 nodes.*coverage 99%/);
  await click("[name=routine]");
  assert.match(await textOf('[data-id="harbor/core kube-system/coredns allowed"] title'), /UDP 53/);
});

test("the map follows new traffic, and keeps its layout and selection", { skip }, async () => {
  await open("map", shopTraffic());
  await click(shape("shop/web shop/db denied"));
  await waitForText(page, /add this rule/);
  const drawing = () => page.evaluate("document.querySelector('.drawing g').innerHTML");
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

test("the map of all namespaces shows a denial within one, whose workloads are one click away", { skip }, async () => {
  await open(
    "map?namespace=*",
    appTraffic(10, (app, part) => `team-${app}/${part}`),
  );
  await page.waitForSelector(shape("namespace:team-9 namespace:team-9 denied"));
  await assertReadable();
  await click(shape("namespace:team-9"));
  await page.waitForSelector(shape("team-9/web team-9/db denied"));
});

test("a port scan and an address scan each add one edge", { skip }, async () => {
  await open("map?namespace=harbor", [...registryTraffic(), ...scanTraffic()]);
  assert.equal(await textOf(shape("lab/intern harbor/redis denied")), "✕ 1,000+ ports");
  assert.equal(await count(".edge"), 19 + 2);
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
  await waitForText(page, /allow\s+shop\/web → shop\/db[\s\S]*NetworkPolicy shop\/offered ingress\[0\]/);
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
  await open("fleet", []);
  const gap = { kind: "lost-events", node: "elm", message: "<b>9 events</b> were lost" } as const;
  fixture.record(shopTraffic(), { gaps: [{ ...gap, fromMs: Date.now(), toMs: Date.now() }] });
  fixture.write("node", [{ apiVersion: "v1", kind: "Node", metadata: { name: "ash" } }]);
  await click("a[href$='name=elm']");
  await waitForText(page, /Connected[\s\S]*typha-2[\s\S]*No problems[\s\S]*shop\/db\s+10\.65\.2\.11[\s\S]*<b>9 events/);
  assert.ok((await rowsOf(page, "Pods")).every(([pod]) => pod !== "shop/web"));
  assert.deepEqual(
    (await rowsOf(page, "Flows")).map((row) => row[6]),
    // An allowed call from oak names its source's node, as on the Flows page.
    ["elm", "elm", "oak", "elm"],
  );
  await page.keyboard.press("5");
  await click("a[href$='name=ash']");
  await waitForText(page, /Node ash[\s\S]*AgentMissing/);
});
