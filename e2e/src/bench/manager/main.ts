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
import {
  BUCKET_MS,
  floorTo,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  MAX_REPEAT_DELAY_MS,
} from "@bulrush/proto/flows";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import pMap from "p-map";
import { BUNDLE_VARIABLE } from "../../harness/bundle.ts";
import { EARLIER, earlierBundle } from "../../harness/earlier-release.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ManagerProcess, managerEnv } from "../../harness/manager.ts";
import { PostgresServer } from "../../harness/postgres-server.ts";
import { Program } from "../../harness/program.ts";
import { issueSyncTls, typhaTlsEnv } from "../../harness/tls.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { cpuMsOf } from "../processes/stack.ts";
import { paced } from "../processes/testbed.ts";
import { AGENT_ACCOUNT } from "../processes/token.ts";
import { admit, ingressPolicy, nodeName, type SizeName, SIZES } from "../processes/workload.ts";
import { DATABASES } from "../row.ts";
import { Agents, FLOW_AGE_MS, RAMP_UP_MS, RECUR_MS } from "./agents.ts";
import { CONNECTIONS_PER_POD, SimulatedFleet } from "./fleet.ts";

const size = process.argv[2] as SizeName;
const quick = process.argv.includes("--quick");
const selected = DATABASES.filter((name) => process.argv.includes(`--database=${name}`));
const currentBundle = must(process.argv[3], "the bundle");

/** The window has one heartbeat of every node. */
const WINDOW_MS = quick ? 5000 : RAMP_UP_MS;
/** The cost of a repeat is measured on this many nodes, at the rate at which 5,000 nodes report. */
const REPEATS = { nodes: 200, perSecond: 5000 / 300 } as const;
/** One user alternates queries and replays, and pauses after each. */
const SAMPLES = quick ? 5 : 20;
const HOUR_MS = 3_600_000;
/** The targets for the CPU time of a query apply to 150,000 connections. */
const QUERY_LIMIT_MS = size === "tenth" ? 300 : undefined;
const MEMORY_LIMIT_MIB = 1312;
const PAUSE_MS = 250;
const FILL_CONCURRENCY = 24;
const MONTH_MS = 30 * 86_400_000;
const START_TIMEOUT_MS = 600_000;

const fleet = new SimulatedFleet(SIZES[size]);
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

/** Asserts that an answer has every connection of the namespace's pods, each with both names. */
function expectComplete(namespace: string, { flows }: FlowRecord): void {
  const own = flows.filter((flow) => localEnd(flow).namespace === namespace && flow.answered > 0 && !flow.unverified);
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

type Report = (metric: string, unit: string, value: number, limit?: number) => void;

/** A manager with an empty record, and its agents. */
interface Subject extends AsyncDisposable {
  readonly manager: ManagerProcess;
  readonly agents: Agents;
  readonly server: PostgresServer | undefined;
}

async function startSubject(database: string, bundle: string): Promise<Subject> {
  const server = database === "postgres" ? await PostgresServer.start() : undefined;
  process.env[BUNDLE_VARIABLE] = bundle;
  const manager = await ManagerProcess.start({
    ...managerEnv({ host: "127.0.0.1", port: typhaPort }, tls),
    ...webhook.managerEnv,
    ...(server && { MANAGER_DATABASEURL: await server.createDatabase("record") }),
    MANAGER_AGENTSERVICEACCOUNT: AGENT_ACCOUNT,
    DATASTORE_TYPE: "kubernetes",
    KUBECONFIG: kube.kubeconfig,
  });
  await manager.waitUntilReady(START_TIMEOUT_MS);
  const agents = new Agents(fleet, manager.ports.uploads, tls.client, kube.files, Date.now());
  // The first upload waits until the record has the cluster's snapshot.
  await agents.upload(0, false);
  await sleep(FLOW_AGE_MS);
  const stop = async (): Promise<void> => {
    agents.close();
    await manager.stop("SIGKILL");
    await server?.stop();
  };
  return { manager, agents, server, [Symbol.asyncDispose]: stop };
}

/** Returns the milliseconds of CPU that the manager and its database server use during `action`. */
async function cpuOf(
  { manager, server }: Subject,
  action: () => Promise<unknown>,
): Promise<{ managerMs: number; serverMs: number }> {
  const serverCpuMs = (): number => (server ? postgresCpuMs(server) : 0);
  const before = { managerMs: cpuMsOf(manager.program.pid), serverMs: serverCpuMs() };
  await action();
  return { managerMs: cpuMsOf(manager.program.pid) - before.managerMs, serverMs: serverCpuMs() - before.serverMs };
}

/** Uploads the flows of the first nodes, and returns the manager's microseconds of CPU for each. */
async function uploadFlows(subject: Subject, nodeCount: number, perSecond: number): Promise<number> {
  const upload = (i: number): Promise<void> => {
    if (i > 0 && i % 500 === 0) progress(`uploaded the flows of ${i} of ${nodeCount} nodes`);
    return subject.agents.upload(fleet.scatteredNode(i), true);
  };
  const { managerMs } = await cpuOf(subject, () =>
    pMap(paced(nodeCount, perSecond), upload, { concurrency: FILL_CONCURRENCY }),
  );
  return (1000 * managerMs) / ((nodeCount * connections) / nodes);
}

/** Fills the record, and returns the cost of a new and of a repeated flow. */
async function measureFlows(subject: Subject, filledNodes: number): Promise<{ newUs: number; repeatUs: number }> {
  const repeatingNodes = Math.min(nodes, REPEATS.nodes);
  const newUs = await uploadFlows(subject, filledNodes, Infinity);
  // The first round opens the connections again, and lets V8 compile the path of a repeat.
  await uploadFlows(subject, repeatingNodes, Infinity);
  return { newUs, repeatUs: await uploadFlows(subject, repeatingNodes, REPEATS.perSecond) };
}

/** Measures the earlier release, with only the repeating nodes in its record. */
async function measureEarlierFlows(database: string): Promise<{ newUs: number; repeatUs: number }> {
  progress(`measuring release ${EARLIER.version} on ${database}`);
  await using subject = await startSubject(database, await earlierBundle());
  return await measureFlows(subject, REPEATS.nodes);
}

async function measureFleet(subject: Subject, report: Report): Promise<void> {
  const { agents, server } = subject;
  // Real agents never pause for as long as the fill takes, so their connections stay open.
  const reconnect = (i: number): Promise<void> => agents.upload(fleet.scatteredNode(i), false);
  await pMap(paced(nodes, Infinity), reconnect, { concurrency: 4 * FILL_CONCURRENCY });
  const stop = new AbortController();
  const running = agents.run(quick ? 2 * WINDOW_MS : MAX_REPEAT_DELAY_MS, stop.signal);
  await sleep(WINDOW_MS);
  agents.repeatDurations.length = 0;
  const errorsBefore = agents.errors;
  const { managerMs, serverMs } = await cpuOf(subject, () => sleep(WINDOW_MS));
  stop.abort();
  await running;
  report("manager CPU", "cores", managerMs / WINDOW_MS, 1);
  if (server) report("database server CPU", "cores", serverMs / WINDOW_MS);
  report("uploads of a node's repeats", "per second", (1000 * agents.repeatDurations.length) / WINDOW_MS);
  report("upload of a node's repeats, p99", "ms", quantile(agents.repeatDurations, 0.99));
  report("failed uploads", "", agents.errors - errorsBefore);
}

/** Runs while no agent uploads, so that all CPU time is that of the queries. It includes the database server's. */
async function measureQueries(subject: Subject, report: Report): Promise<void> {
  const { manager } = subject;
  const costOf = async (queries: readonly FlowQuery[]): Promise<number> => {
    const costs: number[] = [];
    for (let sample = 0; sample < 3; sample++) {
      const { managerMs, serverMs } = await cpuOf(subject, () =>
        pMap(queries, (query) => manager.flows(query), { concurrency: 1 }),
      );
      costs.push(managerMs + serverMs);
    }
    progress(`${costs.join(", ")} ms of CPU for ${JSON.stringify(queries)}`);
    return median(costs);
  };
  const queries: number[] = [];
  const replays: number[] = [];
  report("first webhook replay", "ms", await timed(() => replay(anyNamespace())));
  while (replays.length < SAMPLES) {
    const namespace = anyNamespace();
    const query = { namespaces: [namespace], sinceMs: Date.now() - MONTH_MS };
    queries.push(await timed(async () => expectComplete(namespace, await manager.flows(query))));
    replays.push(await timed(() => replay(anyNamespace())));
    await sleep(PAUSE_MS);
  }
  report("30-day query of a namespace, median", "ms", median(queries));
  report("webhook replay, median", "ms", median(replays));
  report("webhook replay, slowest", "ms", Math.max(...replays));

  const sinceMs = Date.now() - HOUR_MS;
  const filters: FlowQuery[] = [
    {},
    { verdict: "allow" },
    { verdict: "deny" },
    { verdict: "staged-deny" },
    { workload: "app-1" },
    { policy: "metrics" },
    { node: nodeName(1) },
    { untilMs: floorTo(Date.now(), BUCKET_MS) },
  ];
  const costs = await pMap(filters, (filter) => costOf([{ sinceMs, limit: 100, ...filter }]), { concurrency: 1 });
  report("CPU for 100 flows of the cluster, median of 8 filters", "ms", median(costs), QUERY_LIMIT_MS);
  report("CPU for 100 flows of the cluster, costliest filter", "ms", Math.max(...costs), QUERY_LIMIT_MS);
  const firstPage: FlowQuery[] = [
    { sinceMs, verdict: "deny", limit: 100 },
    { sinceMs, namespaces: ["team-0"], timeline: true },
  ];
  report("CPU for the console's first page", "ms", await costOf(firstPage), QUERY_LIMIT_MS);
}

async function measureSize({ manager, server }: Subject, report: Report): Promise<void> {
  const status = readFileSync(`/proc/${manager.program.pid}/status`, "utf8");
  const mebibytes = (field: string): number => Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1]) / 1024;
  report("manager RSS", "MiB", mebibytes("VmRSS"), MEMORY_LIMIT_MIB);
  report("manager peak RSS, including the start and the fill", "MiB", mebibytes("VmHWM"), MEMORY_LIMIT_MIB);
  const bytes = server
    ? Number(await server.query("SELECT pg_database_size('record')"))
    : globSync(join(manager.stateDir, "**/*")).reduce((sum, file) => sum + statSync(file).size, 0);
  report("disk use of a new record", "B", bytes);
}

async function measure(database: (typeof DATABASES)[number]): Promise<void> {
  const report: Report = (metric, unit, value, limit) => {
    const parameters = { size, database, nodes, pods: fleet.pods, connections, recurSeconds: RECUR_MS / 1000 };
    const row: BenchRow = { bench: "manager", case: parameters, metric, value: digits(value), unit };
    process.stdout.write(`${JSON.stringify({ ...row, ...(limit && { limit }) })}\n`);
  };
  const earlier = size === "tenth" && !quick ? await measureEarlierFlows(database) : undefined;
  progress(`starting the manager on ${database}`);
  await using subject = await startSubject(database, currentBundle);
  progress(`filling the record with ${connections} connections`);
  const { newUs, repeatUs } = await measureFlows(subject, nodes);
  report("manager CPU for a new flow", "µs", newUs);
  report("manager CPU for a repeated flow", "µs", repeatUs);
  if (earlier !== undefined) {
    report(`new flow, compared with ${EARLIER.version}`, "%", (100 * newUs) / earlier.newUs);
    report(`repeated flow, compared with ${EARLIER.version}`, "%", (100 * repeatUs) / earlier.repeatUs);
  }
  progress("running the fleet");
  await measureFleet(subject, report);
  progress("running queries and replays");
  await measureQueries(subject, report);
  await measureSize(subject, report);
}

for (const database of selected.length > 0 ? selected : DATABASES) await measure(database);
await typha.stop("SIGKILL");
