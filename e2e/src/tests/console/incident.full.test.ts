/**
 * An incident, from real packets to the console's first page. To take the README's screenshot, which needs up to 13 minutes:
 *
 *     BULRUSH_REWRITE=1 npm run test:e2e -- console/incident
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { buildConsole } from "@bulrush/console";
import type { Resource } from "@bulrush/model";
import { BUCKET_MS, floorTo } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { fetchFlows } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { MANAGER_PORT, MANAGER_URL } from "../../harness/manager.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { runningPod } from "../../harness/resources.ts";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { STORE } from "./traffic.ts";

const TAKES_SCREENSHOT = process.env["BULRUSH_REWRITE"] === "1";
const MANIFEST_DIR = join(WORK_DIR, "manifests");
const NODES = ["oak", "elm"];
const CALLS = Object.entries(STORE).flatMap(([from, [, ...callees]]) => callees.map((to) => ({ from, to })));
const WORKLOADS = [...new Set(CALLS.flatMap(({ from, to }) => [from, to]))];

/** The application at one time. */
interface Stage {
  /** The workloads that the database's policy admits. */
  readonly databaseClients: readonly string[];
  /** Whether a new pod of checkout, with another `role` label, has replaced the first. */
  readonly isRolledOut: boolean;
}

const portOf = (workload: string): number => must(STORE[workload], workload)[0];

function podOf(app: string, { isRolledOut }: Stage): Resource {
  const isNew = isRolledOut && app === "checkout";
  const hash = isNew ? "6c8d7b9f45" : "7d9f8b6c54";
  const role = app === "checkout" && { role: isNew ? "ordering" : "orders" };
  const index = WORKLOADS.indexOf(app);
  const node = index % NODES.length;
  const pod = runningPod({
    namespace: "store",
    name: `${app}-${hash}-x7k2p`,
    labels: { app, ...role, "pod-template-hash": hash },
    node: must(NODES[node], "a node"),
    ips: [`10.65.${node}.${index + (isNew ? 100 : 10)}`],
    ports: [{ containerPort: portOf(app), protocol: "TCP" }],
  });
  return { ...pod, metadata: { ...pod.metadata, generateName: `${app}-${hash}-` } };
}

function writeStage(stage: Stage): void {
  const admit = (app: string, key: string, values: readonly string[]): Resource => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { namespace: "store", name: app },
    spec: {
      podSelector: { matchLabels: { app } },
      ingress: [{ from: [{ podSelector: { matchExpressions: [{ key, operator: "In", values }] } }] }],
    },
  });
  const nodes = NODES.map((name, i) => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name },
    status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
  }));
  writeManifest(join(MANIFEST_DIR, "store.json"), [
    ...nodes,
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "store" } },
    ...WORKLOADS.map((app) => podOf(app, stage)),
    admit("postgresql", "app", stage.databaseClients),
    admit("payment", "role", ["orders"]),
  ]);
}

/** Makes each call of the application once, and checks that only `broken` fails. */
async function makeCalls(lab: Lab, stage: Stage, broken: string): Promise<void> {
  const labPod = (app: string) => must(lab.network.pod(`store/${podOf(app, stage).metadata.name}`), app);
  const probes = CALLS.map(({ from, to }) => ({
    from: labPod(from).namespace,
    to: must(labPod(to).plan.addresses[0], "an address"),
    protocol: "TCP" as const,
    port: portOf(to),
    expect: `${from} → ${to}` !== broken,
  }));
  assert.deepEqual(
    await lab.prober.run(probes),
    probes.map(({ expect }) => expect),
  );
}

/** Applies a stage, and makes calls until the record has its outcome for each of them. `broken` is the one that fails. */
async function runStage(lab: Lab, stage: Stage, broken = ""): Promise<void> {
  writeStage(stage);
  const { appliedAtMs } = await lab.refresh();
  // In the screenshot, a whole bucket of the timeline separates the two denials.
  const screenshotEndMs = broken === "" ? floorTo(appliedAtMs, BUCKET_MS) + 2 * BUCKET_MS : appliedAtMs + 45_000;
  const endMs = TAKES_SCREENSHOT ? screenshotEndMs : 0;
  const isRecorded = async (): Promise<void> => {
    await makeCalls(lab, stage, broken);
    assert.ok(Date.now() >= endMs);
    const { flows } = await fetchFlows(MANAGER_PORT, { namespaces: ["store"] });
    const recorded = flows
      .filter(({ direction }) => direction === "ingress")
      .map(({ source, destination, decision }) => `${source.name} → ${destination.name}: ${decision.verdict}`);
    for (const call of CALLS.map(({ from, to }) => `${from} → ${to}`))
      assert.ok(
        recorded.includes(`${call}: ${call === broken ? "deny" : "allow"}`),
        `${call} is not in ${recorded.join()}`,
      );
  };
  const timeoutMs = 120_000 + (TAKES_SCREENSHOT ? 2 * BUCKET_MS : 0);
  const diagnostics = (): string => lab.logs();
  await waitFor("the record has every call", isRecorded, { intervalMs: 1000, timeoutMs, diagnostics });
}

function defineTests(): void {
  const skip = skipWithoutBrowser();
  test("the first page shows the call that a rollout broke as current, and not a fixed denial", { skip }, async (t) => {
    const site = join(WORK_DIR, "site");
    await buildConsole(site);
    const installed = { databaseClients: ["checkout"], isRolledOut: false };
    writeStage(installed);
    const lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFEST_DIR });
    t.after(() => lab.stop());
    await lab.startManager({ MANAGER_CONSOLEDIR: site });

    await runStage(lab, installed, "backup → postgresql");
    const repaired = { ...installed, databaseClients: ["checkout", "backup"] };
    const repairMs = Date.now();
    await runStage(lab, repaired);
    await runStage(lab, { ...repaired, isRolledOut: true }, "checkout → payment");
    const recordedMs = Date.now();

    const page = await launchPage();
    t.after(() => page.browser().close());
    const faults = watchFaults(page);
    await page.setViewport({ width: 1440, height: 800 });
    await page.goto(MANAGER_URL);
    await page.waitForSelector("body:has(header .tag) .drawing g[transform] .edge");
    if (TAKES_SCREENSHOT) {
      // The header's version would be out of date after the next release.
      await page.evaluate(`document.querySelector("header .grow ~ .dim").style.visibility = "hidden"`);
      await page.screenshot({ path: join(REPOSITORY, "docs/images/console.png") });
    }
    const read = (selector: string, field = "innerText") =>
      page.evaluate(`[...document.querySelectorAll("${selector}")].map((each) => each.${field})`) as Promise<string[]>;

    const current = "[aria-label='Denied now']";
    assert.deepEqual(await read(`${current} a`), ["checkout → payment"]);
    assert.deepEqual(await read(".edge.denied", "dataset.id"), ["store/checkout store/payment denied"]);
    assert.deepEqual(await read("[aria-label=Fixed] a"), ["backup → postgresql"]);
    const [start = ""] = await read(`${current} time`, "dateTime");
    const startMs = Date.parse(start);
    // A flow starts at the agent's previous poll, which can precede the rollout, but not the repaired stage's calls.
    assert.ok(repairMs <= startMs && startMs <= recordedMs, `${startMs} is not from ${repairMs} to ${recordedMs}`);
    assert.match(String(await read(current)), /Since [\s\S]*Today's policy still denies it/);
    const changes = await read(`${current} .change`);
    assert.equal(changes.length, 1, String(changes));
    for (const word of [/checkout/, /role/, /orders/, /ordering/]) assert.match(String(changes), word);
    assert.deepEqual(await read("main .notice"), [], "a new install has no gaps");
    await waitForText(page, /denied \(top bar: [\s\S]*The flow record covers only/);

    await page.click(`${current} a`);
    await waitForText(page, /add this rule[\s\S]*Source pod: checkout-6c8d7b9f45-x7k2p/);
    assert.deepEqual(await read("[aria-label='Source labels'] li"), ["app=checkout", "role=ordering"]);

    await page.goto(`${MANAGER_URL}/#/flows`);
    await page.waitForSelector("tbody");
    const offers = (await rowsOf(page, "Flows")).filter((row) => row.includes("How to allow"));
    assert.deepEqual(
      offers.map(([from, to]) => `${from} → ${to}`),
      ["store/checkout → store/payment"],
    );

    // The record began in the middle of a bucket.
    const { buckets = [], recordStartMs = 0 } = await fetchFlows(MANAGER_PORT, { timeline: true });
    await page.hover(`#bucket-${buckets.findLastIndex((startMs) => startMs <= recordStartMs)}`);
    await page.mouse.down();
    await page.hover(".buckets > :last-child");
    await page.mouse.up();
    await page.waitForSelector("main:has(.tag.filter) tbody");
    await waitForText(page, /store\/backup/);
    assert.deepEqual(await read("main .notice"), [], "the recorded buckets have no gaps");
    assert.deepEqual(faults, []);
  });
}

// Chromium reads its own processes in /proc.
labTests(import.meta.filename, defineTests, { mountProc: true });
