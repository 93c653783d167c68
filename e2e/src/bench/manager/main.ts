/**
 * Measures the manager under a simulated fleet: `main.ts SIZE BUNDLE MIX [--quick] [--database=NAME]`. Must run as root
 * in new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must, seededRandom } from "@bulrush/base";
import { type FlowRecord, localEnd } from "@bulrush/proto/flows";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import pMap from "p-map";
import { BUNDLE_VARIABLE } from "../../harness/bundle.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ManagerProcess, managerEnv } from "../../harness/manager.ts";
import { PostgresServer } from "../../harness/postgres-server.ts";
import { Program } from "../../harness/program.ts";
import { issueSyncTls, typhaTlsEnv } from "../../harness/tls.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { cpuMsOf } from "../processes/stack.ts";
import { paced } from "../processes/testbed.ts";
import { AGENT_ACCOUNT } from "../processes/token.ts";
import { admit, ingressPolicy, type SizeName, SIZES } from "../processes/workload.ts";
import { DATABASES } from "../row.ts";
import { Agents, FLOW_AGE_MS } from "./agents.ts";
import { CONNECTIONS_PER_POD, Fleet } from "./fleet.ts";

const size = process.argv[2] as SizeName;
const quick = process.argv.includes("--quick");
const selected = DATABASES.filter((name) => process.argv.includes(`--database=${name}`));
process.env[BUNDLE_VARIABLE] = must(process.argv[3], "the bundle");

/** The short form reports more often, because its few nodes would otherwise report nothing. */
const REPORT_SECONDS = quick ? 10 : 600;
const EMPTY_UPLOAD_SECONDS = 55;
/** Each of the two windows has one empty upload of every node. */
const WINDOW_SECONDS = quick ? 5 : EMPTY_UPLOAD_SECONDS;
/** One user alternates queries and replays, and pauses after each. */
const SAMPLES = 100;
const PAUSE_MS = 250;
const FILL_CONCURRENCY = 24;
const MONTH_MS = 30 * 86_400_000;
const START_TIMEOUT_MS = 600_000;

const fleet = new Fleet(SIZES[size]);
const { nodes, namespaces } = fleet.size;
const connections = fleet.pods * CONNECTIONS_PER_POD;
const random = seededRandom(1);
const anyNamespace = (): string => `team-${Math.floor(random() * namespaces)}`;
const progress = (text: string): unknown =>
  process.stderr.write(`${size}, ${process.uptime().toFixed(0)} s: ${text}\n`);

execFileSync("ip", ["link", "set", "lo", "up"]);
const tls = issueSyncTls();
progress(`starting a Typha with ${fleet.pods} pods`);
const typha = new Program(process.execPath, {
  args: [...process.execArgv, join(import.meta.dirname, "typha.ts"), size],
  env: typhaTlsEnv(tls.server),
  logFile: join(tempDirectory(), "typha.log"),
});
// The API server holds no workload. It only has the keys of the agents' tokens, and authorizes each replay.
await using kube = await KubeServer.start();
const typhaPort = await waitFor("Typha listens", () => Number(must(typha.log()[0], "its port")["port"]), {
  ...typha.whileRunning,
  timeoutMs: START_TIMEOUT_MS,
});
const webhook = await prepareWebhook(5475);

/** Returns the milliseconds that `action` takes. */
async function timed(action: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await action();
  return performance.now() - startMs;
}

/** Starts `action` at an even pace for one window, without waiting for earlier calls, and returns their durations. */
async function repeat(perSecond: number, action: (number: number) => Promise<unknown>): Promise<number[]> {
  const calls = [];
  for await (const number of paced(Math.ceil(perSecond * WINDOW_SECONDS), perSecond))
    calls.push(timed(() => action(number)));
  return Promise.all(calls);
}

/** Asserts that an answer has every connection of the namespace's pods, each with both names. */
function expectComplete(namespace: string, { flows }: FlowRecord): void {
  const own = flows.filter((flow) => localEnd(flow).namespace === namespace && !flow.unverified);
  const named = own.filter(({ source, destination }) => source.kind === "workload" && destination.kind === "workload");
  assert.equal(named.length, connections / namespaces, `The record of ${namespace} has ${own.length} flows`);
}

/** Reviews the removal of a policy's only rule, which breaks a recorded connection. */
async function replay(namespace: string): Promise<void> {
  const policyWith = (rules: readonly object[]) =>
    ingressPolicy(namespace, "from-app-0", { matchLabels: { app: "app-1" } }, rules)[1];
  const request = {
    uid: "1",
    operation: "UPDATE",
    namespace,
    userInfo: { username: "admin", groups: ["system:masters"] },
    oldObject: policyWith(admit({ podSelector: { matchLabels: { app: "app-0" } } }, 8080)),
    object: policyWith([]),
  };
  const token = readFileSync(join(webhook.directory, "manager", "token"), "utf8");
  const { body } = await webhook.post(JSON.stringify({ request }), `/advise/${token}`);
  assert.ok(body.includes(`breaks ${namespace}/app-0 -> ${namespace}/app-1`), body);
}

/** Returns the CPU time of all PostgreSQL processes, in milliseconds. */
function postgresCpuMs({ pid }: PostgresServer): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean);
  return [pid, ...children.map(Number)].reduce((sum, each) => sum + cpuMsOf(each), 0);
}

async function measure(database: (typeof DATABASES)[number]): Promise<void> {
  const report = (metric: string, unit: string, value: number, limit?: number): void => {
    const parameters = { size, database, nodes, pods: fleet.pods, connections, reportSeconds: REPORT_SECONDS };
    const row: BenchRow = { bench: "manager", case: parameters, metric, value: digits(value), unit };
    process.stdout.write(`${JSON.stringify({ ...row, ...(limit && { limit }) })}\n`);
  };
  await using server = database === "postgres" ? await PostgresServer.start() : undefined;
  progress(`starting the manager on ${database}`);
  const manager = await ManagerProcess.start({
    ...managerEnv({ host: "127.0.0.1", port: typhaPort }, tls),
    ...webhook.managerEnv,
    ...(server && { MANAGER_DATABASEURL: await server.createDatabase("record") }),
    MANAGER_AGENTSERVICEACCOUNT: AGENT_ACCOUNT,
    DATASTORE_TYPE: "kubernetes",
    KUBECONFIG: kube.kubeconfig,
  });
  await manager.waitUntilReady(START_TIMEOUT_MS);
  const { pid } = manager.program;
  const agents = new Agents(fleet, manager.ports.uploads, tls.client, kube.files, Date.now());
  await sleep(FLOW_AGE_MS);

  progress(`filling the record with ${connections} connections`);
  const numbers = Array.from({ length: nodes }, (_, number) => number);
  await pMap(numbers, (node) => agents.upload(node, true), { concurrency: FILL_CONCURRENCY });
  // Real agents never pause for as long as the fill takes, so their connections stay open.
  await pMap(numbers, (node) => agents.upload(node, false), { concurrency: 4 * FILL_CONCURRENCY });

  let nextNode = 0;
  const runFleet = async (): Promise<number[]> => {
    const [durations] = await Promise.all([
      repeat(nodes / REPORT_SECONDS, () => agents.upload(nextNode++ % nodes, true)),
      repeat(nodes / EMPTY_UPLOAD_SECONDS, (node) => agents.upload(node % nodes, false)),
      sleep(1000 * WINDOW_SECONDS),
    ]);
    return durations;
  };
  progress("running the fleet");
  const [managerMs, serverMs] = [cpuMsOf(pid), server ? postgresCpuMs(server) : 0];
  let uploads: number[] = [];
  const windowMs = await timed(async () => (uploads = await runFleet()));
  report("manager CPU", "cores", (cpuMsOf(pid) - managerMs) / windowMs, 1);
  if (server) report("database server CPU", "cores", (postgresCpuMs(server) - serverMs) / windowMs);
  report("upload of a node's flows, p99", "ms", quantile(uploads, 0.99));

  progress("running the fleet, queries and replays");
  const query = async (namespace: string): Promise<void> =>
    expectComplete(namespace, await manager.flows({ namespaces: [namespace], sinceMs: Date.now() - MONTH_MS }));
  report("first webhook replay", "ms", await timed(() => replay(anyNamespace())));
  const [queries, replays]: [number[], number[]] = [[], []];
  const samples = quick ? 10 : SAMPLES;
  const ask = async (): Promise<void> => {
    while (replays.length < samples) {
      queries.push(await timed(() => query(anyNamespace())));
      await sleep(PAUSE_MS);
      replays.push(await timed(() => replay(anyNamespace())));
      await sleep(PAUSE_MS);
    }
  };
  const keepFleetRunning = async (): Promise<void> => {
    while (replays.length < samples) await runFleet();
  };
  await Promise.all([ask(), keepFleetRunning()]);
  report("30-day query of a namespace, median", "ms", median(queries));
  report("30-day query of a namespace, p99", "ms", quantile(queries, 0.99), 1000);
  report("webhook replay, median", "ms", median(replays));
  report("webhook replay, p99", "ms", quantile(replays, 0.99), 250);

  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const mebibytes = (field: string): number => Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1]) / 1024;
  report("manager RSS", "MiB", mebibytes("VmRSS"), 1024);
  report("manager peak RSS, including the start and the fill", "MiB", mebibytes("VmHWM"), 1024);
  const bytes = server
    ? Number(await server.query("SELECT pg_database_size('record')"))
    : globSync(join(manager.stateDir, "**/*")).reduce((sum, file) => sum + statSync(file).size, 0);
  report("disk use", "B", bytes);
  report("disk use per connection", "B", bytes / connections);
  agents.close();
  await manager.stop("SIGKILL");
}

for (const database of selected.length > 0 ? selected : DATABASES) await measure(database);
await typha.stop("SIGKILL");
