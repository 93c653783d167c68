import { cpSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, systemClock } from "@bulrush/base";
import { buildConsole } from "@bulrush/console";
import { openDatastore } from "@bulrush/datastore";
import { startTestManager } from "@bulrush/manager/testing";
import { type FlowQuery, type RecordedFlow } from "@bulrush/proto/flows";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory, testRandom, waitFor } from "@bulrush/testkit";
import { startTestTypha, type TestTypha } from "@bulrush/typha/testing";
import { testReport } from "@bulrush/proto/testing";
import { REPOSITORY } from "../../harness/paths.ts";
import { verifyingPlan } from "../../load/load-plan.ts";
import { LoadWorker } from "../../load/load-worker.ts";
import { largeCluster } from "./large-cluster.ts";
import { answerQuery, type RecordOptions } from "./record.ts";
import { shopTraffic } from "./traffic.ts";

const DEMO_MANIFESTS = join(REPOSITORY, "e2e/demo");
const DEMO_NODES = ["oak", "elm"];

/** Typhas that serve the demo manifests, each with a manager that serves the console, and with a sync client for each node. */
export interface ConsoleFixture {
  /** The base URL of each manager's console. */
  readonly urls: readonly string[];
  /** Adds objects to the datastore, replacing those that were last written under `name`. */
  write(name: string, objects: readonly object[]): void;
  /** Connects a client to the last Typha. It stops with the fixture at the latest. */
  connect(hostname: string, info: string, syncer?: "felix" | "bgp"): SyncClient;
  /** Replaces the flows with which the managers answer queries. At first they have `shopTraffic`. */
  record(flows: readonly RecordedFlow[], options?: RecordOptions): void;
  /** Stops the last Typha and its manager, and removes it from the Service. */
  removeLastTypha(): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts the fixture, and resolves once all clients are in sync. The demo has two nodes. For more, the cluster also has
 * the objects of `largeCluster`, and the load generator simulates the other agents.
 */
export async function startConsoleFixture({
  typhas: count,
  nodes,
}: {
  typhas: number;
  nodes: number;
}): Promise<ConsoleFixture> {
  const workDir = tempDirectory();
  const directory = join(workDir, "manifests");
  const site = join(workDir, "site");
  const write = (target: string, name: string, objects: readonly object[]): void => {
    writeFileSync(join(workDir, name), objects.map((object) => JSON.stringify(object)).join("\n---\n"));
    renameSync(join(workDir, name), join(target, `${name}.yaml`));
  };
  cpSync(DEMO_MANIFESTS, directory, { recursive: true });
  const light = nodes - DEMO_NODES.length;
  if (light > 0) write(directory, "large", largeCluster(light));
  await buildConsole(site);
  const typhas: TestTypha[] = [];
  const listed = Promise.withResolvers<void>();
  const clock = systemClock({ keepAlive: true });
  const dependencies: Parameters<typeof startTestTypha>[0] = {
    openDatastore: (onProblems) =>
      openDatastore({ type: "file", directory, debounceMs: 1, rescanIntervalMs: 1000 }, { clock, onProblems }),
    openServices: async () => ({
      fetch: () => listed.promise.then(() => ({ items: typhas.map(endpointSlice) })),
      close() {},
    }),
  };
  const env = {
    TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes",
    TYPHA_K8SSERVICEPOLLINTERVALSECS: "1",
  };
  for (let i = 1; i <= count; i++)
    typhas.push(await startTestTypha({ ...dependencies, serverName: `typha-${i}` }, env));
  listed.resolve();
  await waitFor("the Typhas are ready", () => typhas.every(({ health }) => health.summary().ready), {
    timeoutMs: 600_000,
  });

  const servers = typhas.map(({ port }) => ({ host: "127.0.0.1", port }));
  let recorded: { flows: readonly RecordedFlow[]; options: RecordOptions } = { flows: shopTraffic(), options: {} };
  const clients = DEMO_NODES.map((hostname, i) =>
    startTestClient({
      servers: [must(servers[i % count], "a Typha")],
      hostname,
      info: "bulrush-agent",
      programVersion: "0.1.0",
    }),
  );
  const stops: (() => Promise<void>)[] = [];
  const managers = servers.map(({ host, port }) =>
    startTestManager(
      { after: (stop) => void stops.push(stop) },
      {},
      { MANAGER_TYPHAADDR: `${host}:${port}`, MANAGER_CONSOLEDIR: site },
    ),
  );
  // These tests draw flows of workloads that the cluster does not have, and take flows back.
  const query = async (asked: FlowQuery) => answerQuery(asked, recorded.flows, recorded.options);
  for (const { record } of managers) Object.assign(record, { query });
  await waitFor("the managers are in sync", () => managers.every(({ state }) => state.status === "in-sync"), {
    timeoutMs: 600_000,
  });
  for (const client of clients) client.report(testReport({ flowLogs: true }));
  const load = new LoadWorker(
    {
      ...verifyingPlan({ servers, tls: {}, verifying: 0 }),
      namePrefix: "node",
      light,
      dialRate: 200,
      ackEveryMs: 1000,
    },
    undefined,
    testRandom,
  );
  await waitFor("the simulated agents are in sync", () => load.report().inSync === light, {
    timeoutMs: 600_000,
    intervalMs: 500,
  });
  return {
    urls: await Promise.all(
      managers.map(async ({ apiListening }) => `http://localhost:${(await apiListening)?.port}/`),
    ),
    write: (name, objects) => write(directory, name, objects),
    connect(hostname, info, syncer = "felix") {
      const client = startTestClient({ servers: servers.slice(-1), hostname, info, syncer });
      clients.push(client);
      return client;
    },
    record: (flows, options = {}) => void (recorded = { flows, options }),
    async removeLastTypha() {
      await stops.pop()?.();
      await typhas.pop()?.typha.stop();
    },
    async stop() {
      await Promise.all([load, ...clients].map((client) => client.stop()));
      await Promise.all(stops.map((stop) => stop()));
      await Promise.all(typhas.map(({ typha }) => typha.stop()));
    },
  };
}

/** Returns a Typha's entry in its Service. Each needs its own slice, because their ports differ. */
function endpointSlice({ port }: TestTypha, index: number): object {
  const name = `typha-${index + 1}`;
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace: "kube-system", labels: { "kubernetes.io/service-name": "calico-typha" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["127.0.0.1"], targetRef: { kind: "Pod", namespace: "kube-system", name } }],
    ports: [{ name: "calico-typha", port }],
  };
}
