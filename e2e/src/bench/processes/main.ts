/**
 * Measures one cluster size: `main.ts SIZE BUNDLE [--quick]`. Must run as root in new network, mount and PID namespaces.
 * Prints benchmark rows as JSON lines.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median } from "@bulrush/testkit/bench";
import { ADMIN_TOKEN } from "../../harness/kube/kube-files.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { prepareLab } from "../../harness/lab/enter.ts";
import { mountTmpfs } from "../../harness/lab/posix.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { countBytesFrom, cpuMsOf, type Role, Stack } from "./stack.ts";
import { SIZES, Workload, type Write } from "./workload.ts";

const size = process.argv[2] as keyof typeof SIZES;
const bundle = process.argv[3] ?? "";
const quick = process.argv.includes("--quick");
const calico = process.env["BULRUSH_CALICO_BIN"];

const STARTS = quick ? 1 : 3;
const EVENTS_PER_SECOND = 50;
/** The churn deletes this many pods, recreates them, and continues with the next ones. */
const CHURN_GROUP = 25;
const CHURN_ROUNDS = quick ? 4 : 16;
const IDLE_SECONDS = quick ? 5 : 30;
/** Stays below etcd's default limits of 128 operations and 1.5 MB for a transaction. */
const WRITES_PER_TRANSACTION = 50;

/** The upper bounds on the ratio of Bulrush to Calico. */
const TARGETS: Readonly<Record<typeof size, Readonly<Record<string, number>>>> = {
  small: { "agent RSS": 1.15, "typha RSS": 1.4 },
  large: {
    "agent RSS": 0.8,
    "agent CPU per pod event": 0.4,
    "agent CPU per full event": 0.25,
    "snapshot bytes": 0.25,
    "bytes per full event": 0.06,
    "agent start CPU": 0.7,
    "typha RSS": 0.85,
    "typha start CPU": 1,
    "typha CPU per full event": 0.8,
    "typha idle CPU": 1.5,
    "API server CPU per typha start": 1,
    "API server bytes per typha start": 1.2,
  },
};

const progress = (text: string): boolean => process.stderr.write(`${size}: ${text}\n`);

/** Prints one row. `values` has Bulrush's result, and then Calico's if it runs. */
function report(metric: string, unit: string, [value = Number.NaN, reference]: readonly number[]): void {
  const limit = TARGETS[size][metric];
  const comparison = reference !== undefined && {
    reference: digits(reference),
    ratio: digits(value / reference),
    ...(limit && { limit }),
  };
  const row: BenchRow = { bench: "processes", case: { size }, metric, value: digits(value), unit, ...comparison };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

/** Writes objects straight to etcd, which spares the API server's write path and the two cores that it shares. */
async function write(writes: Iterable<Write>): Promise<void> {
  const base64 = (text: string): string => Buffer.from(text).toString("base64");
  const operations = [...writes].map(([key, object]) =>
    object === undefined
      ? { requestDeleteRange: { key: base64(key) } }
      : { requestPut: { key: base64(key), value: base64(JSON.stringify(object)) } },
  );
  while (operations.length > 0) {
    const body = JSON.stringify({ success: operations.splice(0, WRITES_PER_TRANSACTION) });
    const response = await fetch(`${kube.etcd.endpoint}/v3/kv/txn`, { method: "POST", body });
    const text = await response.text();
    if (!response.ok) throw new Error(`Failed to write to etcd: ${text}`);
  }
}

/** Starts a process of each stack in turn. Reports the median of its CPU time and of the growth of each counter. */
async function measureStart(
  role: Role,
  counters: Record<string, readonly [unit: string, read: (stack: Stack) => number]>,
): Promise<void> {
  const rows = Object.entries(counters);
  const samples = new Map(stacks.map((stack) => [stack, [] as number[][]]));
  for (let round = 1; round <= STARTS; round++)
    for (const [stack, rounds] of samples) {
      progress(`starting ${stack.name}'s ${role} (${round} of ${STARTS})`);
      const before = rows.map(([, [, read]]) => read(stack));
      await stack.start(role);
      rounds.push([stack.cpuMs(role), ...rows.map(([, [, read]], i) => read(stack) - (before[i] ?? 0))]);
    }
  const column = (index: number): number[] =>
    [...samples.values()].map((rounds) => median(rounds.map((sample) => sample[index] ?? 0)));
  report(`${role} start CPU`, "ms", column(0));
  for (const [i, [metric, [unit]]] of rows.entries()) report(metric, unit, column(i + 1));
}

/** Runs `action` once for all stacks, and returns each stack's use of CPU time and bytes, divided by its result. */
async function measure(action: () => Promise<number>): Promise<Record<Role | "bytes", number[]>> {
  const read = () =>
    stacks.map((stack) => ({ typha: stack.cpuMs("typha"), agent: stack.cpuMs("agent"), bytes: stack.syncBytes() }));
  const before = read();
  const count = await action();
  const after = read();
  const usage = (key: Role | "bytes"): number[] =>
    after.map((sample, i) => (sample[key] - (before[i]?.[key] ?? 0)) / count);
  return { typha: usage("typha"), agent: usage("agent"), bytes: usage("bytes") };
}

/** Deletes and recreates a pod that the measured node admits, and waits until every kernel has followed. */
async function waitForKernels(): Promise<void> {
  for (const isPresent of [false, true]) {
    await write(workload.toggle(witness).slice(0, 1));
    for (const stack of stacks)
      await waitFor(`${stack.name} has followed the churn`, () => stack.hasInSet(witness.address) === isPresent, {
        timeoutMs: 120_000,
        intervalMs: 200,
      });
  }
}

let nextGroup = 0;
/** Deletes and recreates remote pods at an even pace. A full event also rewrites the EndpointSlice and the IPAM block. */
async function churn(kind: "pod" | "full"): Promise<number> {
  progress(`${kind} events`);
  const startMs = performance.now();
  let events = 0;
  for (let round = 0; round < CHURN_ROUNDS; round++) {
    const first = (nextGroup++ * CHURN_GROUP) % (churned.length - CHURN_GROUP);
    const group = churned.slice(first, first + CHURN_GROUP);
    for (const pod of [...group, ...group]) {
      await sleep(Math.max(0, startMs + (events++ * 1000) / EVENTS_PER_SECOND - performance.now()));
      await write(workload.toggle(pod).slice(0, kind === "pod" ? 1 : undefined));
    }
  }
  await waitForKernels();
  return events;
}

prepareLab();
// Both agents write their MTU file here.
mountTmpfs("/var/lib");
execFileSync("ip", ["link", "set", "lo", "up"]);
await using kube = await KubeServer.start({ extraArgs: ["--bind-address=0.0.0.0"] });
// Both Typhas authenticate as they do in a pod.
const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
mkdirSync(SERVICE_ACCOUNT, { recursive: true });
writeFileSync(join(SERVICE_ACCOUNT, "token"), ADMIN_TOKEN);
writeFileSync(join(SERVICE_ACCOUNT, "ca.crt"), kube.files.caPem);
for (const group of ["crd.projectcalico.org", "policy.networking.k8s.io"])
  await kube.admin.installCrds(join(REPOSITORY, "deploy/crds", group));
execFileSync(join(bundle, "bin/bulrushctl"), ["initialize"], {
  env: { ...process.env, DATASTORE_TYPE: "kubernetes", KUBECONFIG: kube.kubeconfig },
});

const workload = new Workload(SIZES[size]);
progress(`writing ${workload.pods.length} pods`);
await write(workload.all());
// A consistent list waits until the API server's watch cache has all pods.
await waitFor(
  "the API server has all pods",
  async () => (await kube.admin.request("GET", "/api/v1/pods?labelSelector=none")).status === 200,
  { timeoutMs: 300_000 },
);
const remote = workload.pods.filter(({ node }) => node !== 0);
const witness = must(
  remote.find(({ namespace }) => namespace === "team-0"),
  "a remote pod in the first namespace",
);
const churned = remote.filter((pod) => pod !== witness);
const local = workload.pods.filter(({ node }) => node === 0);
const programs = (directory: string, typha: string, agent: string) => ({
  typha: join(directory, typha),
  agent: join(directory, agent),
});
const stacks = [
  new Stack("bulrush", 0, programs(join(bundle, "bin"), "bulrush-typha", "bulrush-agent"), kube, local),
  ...(calico ? [new Stack("calico", 1, programs(calico, "calico-typha", "calico-felix"), kube, local)] : []),
];

try {
  const apiBytes = countBytesFrom(kube.port);
  await measureStart("typha", {
    "API server CPU per typha start": ["ms", () => cpuMsOf(kube.apiserver.pid)],
    "API server bytes per typha start": ["B", apiBytes],
  });
  await measureStart("agent", { "snapshot bytes": ["B", (stack) => stack.syncBytes()] });
  progress("warming up");
  await churn("full");
  for (const kind of ["pod", "full"] as const) {
    const { typha, agent, bytes } = await measure(() => churn(kind));
    report(`typha CPU per ${kind} event`, "ms", typha);
    report(`agent CPU per ${kind} event`, "ms", agent);
    report(`bytes per ${kind} event`, "B", bytes);
  }
  progress("idle");
  const idle = await measure(() => sleep(IDLE_SECONDS * 1000, IDLE_SECONDS));
  for (const role of ["typha", "agent"] as const) {
    report(`${role} idle CPU`, "ms/s", idle[role]);
    report(
      `${role} RSS`,
      "MiB",
      stacks.map((stack) => stack.residentMiB(role)),
    );
  }
} finally {
  await Promise.all(stacks.map((stack) => stack.stop()));
}
