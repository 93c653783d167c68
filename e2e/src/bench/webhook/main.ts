/**
 * Measures both webhooks: `main.ts SIZE BUNDLE [--quick]`. Must run as root in new network, mount and PID
 * namespaces. Prints benchmark rows as JSON lines.
 */
import assert from "node:assert/strict";
import { must, seededRandom } from "@bulrush/base";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { managerEnv, ManagerProcess } from "../../harness/manager.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { cpuMsOf } from "../processes/stack.ts";
import { churnOrder, paced, BenchTestbed } from "../processes/testbed.ts";
import { admit, countsOf, ingressPolicy, type SizeName, SIZES, stored, type Write } from "../processes/workload.ts";

const size = process.argv[2] as SizeName;
const quick = process.argv.includes("--quick");

const REVIEWS_PER_SECOND = 25;
const POD_EVENTS_PER_SECOND = 50;
const REVIEWS = quick ? 100 : 1000;
const WARM_UP_REVIEWS = 20;
const STORED_GLOBAL_POLICIES = 50;
/** One review in this many is of a global policy. */
const GLOBAL_SHARE = 5;
const LIMIT_MS = 100;

function report(metric: string, unit: string, value: number, limit?: number): void {
  const load = { reviewsPerSecond: REVIEWS_PER_SECOND, podEventsPerSecond: POD_EVENTS_PER_SECOND };
  const parameters = { size, ...countsOf(SIZES[size]), ...load };
  const row: BenchRow = {
    bench: "webhook",
    case: parameters,
    metric,
    value: digits(value),
    unit,
    ...(limit && { limit }),
  };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

/** Returns a policy that admits two apps and `peer` to a third. */
function globalPolicy(number: number, peer: string): Write {
  const ingress = ["app-1", "app-2", peer].map((app) => ({
    action: "Allow",
    protocol: "TCP",
    source: { selector: `app == '${app}'` },
    destination: { ports: [8080] },
  }));
  const spec = { order: number, selector: `app == 'app-${number % 5}'`, types: ["Ingress"], ingress };
  const metadata = { name: `global-${number}` };
  return stored(
    "crd.projectcalico.org/globalnetworkpolicies",
    "crd.projectcalico.org/v1",
    "GlobalNetworkPolicy",
    metadata,
    { spec },
  );
}

function namespacedPolicy(team: number, peer: string): Write {
  const ingress = ["app-1", "app-2", peer].flatMap((app) => admit({ podSelector: { matchLabels: { app } } }, 8080));
  return ingressPolicy(`team-${team}`, "new", { matchLabels: { app: "app-0" } }, ingress);
}

await using testbed = await BenchTestbed.start(size, must(process.argv[3], "the bundle"));
const [stack] = testbed.stacks;
await testbed.write(Array.from({ length: STORED_GLOBAL_POLICIES }, (_, number) => globalPolicy(number, "app-3")));
await stack.start("typha");
report("typha RSS without the webhook", "MB", stack.residentBytes("typha") / 1e6);
const webhook = await prepareWebhook(5475);
await stack.start("typha", webhook.env);
report("typha RSS with the webhook", "MB", stack.residentBytes("typha") / 1e6);
const manager = await ManagerProcess.start({
  ...managerEnv({ host: "127.0.0.1", port: stack.syncPort }, stack.tls),
  ...webhook.managerEnv,
});
await manager.waitUntilReady();

async function churn(): Promise<void> {
  const pods = churnOrder(testbed.workload.pods);
  for await (const _ of paced((REVIEWS / REVIEWS_PER_SECOND) * POD_EVENTS_PER_SECOND, POD_EVENTS_PER_SECOND))
    await testbed.write(testbed.workload.toggle(pods.next().value));
}

const random = seededRandom(1);

/** Returns the time to review a policy with a misspelled peer, whose warning shows that the webhook read the pods. */
async function measure(number: number): Promise<{ readonly scope: string; readonly ms: number }> {
  const isGlobal = number % GLOBAL_SHARE === 0;
  // The churn may delete all pods of an app in the smallest cluster, so other warnings are possible.
  const [, object] = isGlobal
    ? globalPolicy(number, "ap-3")
    : namespacedPolicy(Math.floor(random() * SIZES[size].namespaces), "ap-3");
  const startMs = performance.now();
  // An API server calls both at once.
  const [{ allowed }, { warnings }] = await Promise.all([
    webhook.review(object as KubeObject),
    webhook.review(object as KubeObject, "advise"),
  ]);
  const ms = performance.now() - startMs;
  assert.ok(allowed && warnings.some((warning) => /ingress\[2\].*matches nothing/.test(warning)), warnings.join());
  return { scope: isGlobal ? "global" : "namespaced", ms };
}

report("first review", "ms", (await measure(0)).ms);
for (let number = 1; number < WARM_UP_REVIEWS; number++) await measure(number);
testbed.progress(`sending ${REVIEWS} reviews`);
const [startCpuMs, managerStartCpuMs] = [stack.cpuMs("typha"), cpuMsOf(manager.program.pid)];
const churning = churn();
const reviews = [];
// Requests do not wait for earlier responses, so the times include queuing.
for await (const number of paced(REVIEWS, REVIEWS_PER_SECOND)) reviews.push(measure(number));
const results = await Promise.all(reviews);
await churning;
for (const [scope, group] of [...Map.groupBy(results, (result) => result.scope), ["all", results] as const]) {
  const times = group.map(({ ms }) => ms);
  report(`${scope} policies, median`, "ms", median(times));
  report(`${scope} policies, p99`, "ms", quantile(times, 0.99), scope === "all" ? LIMIT_MS : undefined);
}
report("typha CPU time per review, including the churn", "ms", (stack.cpuMs("typha") - startCpuMs) / REVIEWS);
const managerCpuMs = cpuMsOf(manager.program.pid) - managerStartCpuMs;
report("manager CPU time per review, including the churn", "ms", managerCpuMs / REVIEWS);
await manager.stop();
