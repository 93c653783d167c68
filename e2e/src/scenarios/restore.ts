import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { EtcdServer } from "../harness/kube/etcd-server.ts";
import { probesFor, waitForVerdicts } from "../harness/lab/cells.ts";
import { ADMIN_URL, LabCluster, SYNC_PORT } from "../harness/lab/cluster.ts";
import { EtcdStore } from "../harness/lab/etcd-store.ts";
import { guardedResources, WORK_DIR } from "../harness/lab/guarded-fixture.ts";
import { FABRIC_ADDRESS } from "../harness/lab/network.ts";
import type { Env } from "../harness/program.ts";
import { runningPod } from "../harness/resources.ts";
import { openDirectCluster } from "./direct.ts";
import type { Scenario, ScenarioOptions } from "./scenario.ts";

/** The documented maximum time for agents to enforce a restored datastore's policy once it is reachable again. */
const CONVERGENCE_MS = 60_000;
const WAIT = { timeoutMs: 240_000 };
const [TYPHA_HOST, DIRECT_HOST] = ["host-a", "host-b"];
const HOSTS = [TYPHA_HOST, DIRECT_HOST];
const PORTS = [8001, 8002, 8003];

/** A cluster in which one agent uses Typha and the other reads the datastore. */
interface Fixture {
  readonly name: string;
  readonly cluster: LabCluster;
  readonly etcd: EtcdServer;
  readonly directEnv: Env;
  /** Restores the datastore from `backup`, or empties it if `backup` is undefined. The datastore keeps its address. */
  replace(backup: string | undefined): Promise<void>;
}

export const restore: Scenario = {
  name: "restore",
  summary: "Typha and direct agents converge after the datastore is restored from a backup or rebuilt",
  needsKube: true,
  async run(options) {
    const figures: Record<string, number> = {};
    for (const open of [openEtcd, openKubernetes]) {
      const fixture = await open();
      try {
        await runRestores(fixture, options, figures);
        if (open === openEtcd) await runStateFaults(fixture.cluster, options);
      } catch (cause) {
        throw new Error(`${fixture.cluster.logs()}\n${(cause as Error).message}`, { cause });
      } finally {
        signalAll(fixture.cluster, "SIGCONT");
        await fixture.cluster.stop();
      }
    }
    return { ...figures, worstMs: Math.max(...Object.values(figures)) };
  },
};

const STATE_DIR = join(WORK_DIR, "etcd", `state-${TYPHA_HOST}`);

async function openEtcd(): Promise<Fixture> {
  const workDir = join(WORK_DIR, "etcd");
  mkdirSync(STATE_DIR, { recursive: true });
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", STATE_DIR]);
  const cluster = await LabCluster.create({ workDir, manifestDir: workDir, openStore: () => EtcdStore.start() });
  const etcd = (cluster.store as EtcdStore).server;
  // Relay connections to etcd, because the simulated hosts cannot reach its loopback address.
  const relay = createServer((socket) => pipeline(socket, connect(etcd.port, "127.0.0.1"), socket, () => {}));
  await once(relay.listen(etcd.port, FABRIC_ADDRESS).unref(), "listening");
  return {
    name: "etcd",
    cluster,
    etcd,
    directEnv: {
      FELIX_TYPHAADDR: "",
      // Disable the agent's status reports, because writing them would make etcd's revisions unpredictable.
      FELIX_REPORTINGINTERVALSECS: "0",
      DATASTORE_TYPE: "etcdv3",
      ETCD_ENDPOINTS: `http://${FABRIC_ADDRESS}:${etcd.port}`,
    },
    async replace(backup) {
      await etcd.restore(backup);
      if (backup === undefined)
        await waitFor(
          "Typha initializes the datastore",
          async () => (await etcd.ctl("get", "--prefix", "--keys-only", "/")).includes("clusterinformations"),
          WAIT,
        );
    },
  };
}

async function openKubernetes(): Promise<Fixture> {
  const { cluster, store } = await openDirectCluster(join(WORK_DIR, "kubernetes"));
  const { apiserver, etcd } = store.server;
  return {
    name: "kubernetes",
    cluster,
    etcd,
    directEnv: {},
    async replace(backup) {
      await apiserver.kill();
      await etcd.restore(backup);
      await apiserver.restart();
      if (backup === undefined) await store.initialize();
    },
  };
}

async function runRestores(
  fixture: Fixture,
  { quick, progress }: ScenarioOptions,
  figures: Record<string, number>,
): Promise<void> {
  const { cluster, etcd, name } = fixture;
  const converge = async (step: string, port: number): Promise<void> => {
    const startMs = performance.now();
    await expectOpen(cluster, port, HOSTS, CONVERGENCE_MS);
    const elapsedMs = Math.round(performance.now() - startMs);
    figures[`${name}${step}Ms`] = elapsedMs;
    progress(`${name}, ${step}: enforced after ${elapsedMs} ms`);
    for (const host of HOSTS) cluster.agent(host).assertRunning();
  };
  await allowOnly(cluster, 8001);
  cluster.startTypha();
  startTyphaAgent(cluster);
  cluster.startAgent(DIRECT_HOST, fixture.directEnv);
  await expectOpen(cluster, 8001);
  const backup = etcd.backUp();

  // Freeze the Bulrush processes until the restored datastore's revision exceeds the last revision that they saw. With
  // the etcd datastore, also write a different policy at the revision that the policy had before the restore.
  if (name === "etcd" || !quick) {
    await allowOnly(cluster, 8002);
    await expectOpen(cluster, 8002);
    const lostRevision = await etcd.revision();
    signalAll(cluster, "SIGSTOP");
    await fixture.replace(backup);
    await allowOnly(cluster, 8003);
    if (name === "etcd") assert.equal(await etcd.revision(), lostRevision);
    await advanceRevision(etcd, 100);
    signalAll(cluster, "SIGCONT");
    await converge("Overtaken", 8003);
  }

  await advanceRevision(etcd, 300);
  await allowOnly(cluster, 8002);
  await expectOpen(cluster, 8002);
  await fixture.replace(backup);
  await converge("Restored", 8001);

  // The agent's saved state has a revision that a new Typha has never seen.
  if (name === "etcd" || !quick) {
    await advanceRevision(etcd, 300);
    await allowOnly(cluster, 8003);
    await expectOpen(cluster, 8003);
    await Promise.all([cluster.agent(TYPHA_HOST).stop(), cluster.typha.stop("SIGKILL")]);
    await fixture.replace(backup);
    cluster.startTypha();
    startTyphaAgent(cluster);
    // Exclude process startup time from the deadline for converging after a datastore restore.
    await waitFor("Typha listens", () => fetch(ADMIN_URL).then(() => true), WAIT);
    await converge("AgentAhead", 8001);
  }

  await fixture.replace(undefined);
  await allowOnly(cluster, 8002);
  await converge("Rebuilt", 8002);
}

async function runStateFaults(cluster: LabCluster, { progress }: ScenarioOptions): Promise<void> {
  const has = (name: string): boolean => existsSync(join(STATE_DIR, name));
  await cluster.agent(TYPHA_HOST).stop();
  assert.throws(() => writeFileSync(join(STATE_DIR, "filler"), Buffer.alloc(2 ** 20)), { code: "ENOSPC" });
  startTyphaAgent(cluster);
  await waitFor("saving fails", () => !has("base"), WAIT);
  assert.throws(() => writeFileSync(join(STATE_DIR, "filler"), Buffer.alloc(2 ** 20)), { code: "ENOSPC" });
  await allowOnly(cluster, 8003);
  await expectOpen(cluster, 8003);
  rmSync(join(STATE_DIR, "filler"));
  await waitFor("saving resumes", () => has("base"), WAIT);
  await allowOnly(cluster, 8001);
  await expectOpen(cluster, 8001);
  progress("saving resumed after a full disk");

  await Promise.all([cluster.agent(TYPHA_HOST).stop(), cluster.typha.stop("SIGKILL")]);
  // Create the marker file that an agent leaves behind if it is killed while starting from its saved state.
  writeFileSync(join(STATE_DIR, "starting"), "");
  must(cluster.network.host(TYPHA_HOST), TYPHA_HOST).namespace.run(() => execFileSync("nft", ["flush", "ruleset"]));
  startTyphaAgent(cluster);
  await waitFor("the state is set aside", () => has("rejected.base"), WAIT);
  await expectOpen(cluster, undefined, [TYPHA_HOST]);
  cluster.startTypha();
  await expectOpen(cluster, 8001);
  progress("after a failed start, workloads were blocked until Typha returned");
}

function startTyphaAgent(cluster: LabCluster): void {
  cluster.startAgent(TYPHA_HOST, { FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${SYNC_PORT}` });
}

function signalAll(cluster: LabCluster, signal: NodeJS.Signals): void {
  if (!cluster.hasAgent(DIRECT_HOST)) return;
  for (const { child } of [cluster.typha, ...HOSTS.map((host) => cluster.agent(host))]) child.kill(signal);
}

async function advanceRevision({ endpoint }: EtcdServer, writes: number): Promise<void> {
  const body = JSON.stringify({ key: btoa("/unrelated") });
  for (let i = 0; i < writes; i++) {
    const response = await fetch(`${endpoint}/v3/kv/put`, { method: "POST", body });
    assert.ok(response.ok, await response.text());
  }
}

/** Writes a client pod and a server pod per host to the datastore, with a policy that allows only `port`. */
async function allowOnly(cluster: LabCluster, port: number): Promise<void> {
  const ports = PORTS.map((containerPort) => ({ containerPort, protocol: "TCP" }));
  const resources: Resource[] = [
    ...guardedResources().filter(({ kind }) => kind === "Node" || kind === "Namespace"),
    ...HOSTS.flatMap((node, i) =>
      ["client", "server"].map((role, j) =>
        runningPod({
          namespace: "world",
          name: `${role}-${node}`,
          labels: { role },
          node,
          ips: [`10.65.${i + 1}.${j + 10}`],
          ports,
        }),
      ),
    ),
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "one-port", namespace: "world" },
      spec: { podSelector: {}, policyTypes: ["Ingress"], ingress: [{ ports: [{ protocol: "TCP", port }] }] },
    },
  ];
  // A restarted server accepts connections before it can store objects.
  const write = async (): Promise<void> => {
    const { problems, updates } = await cluster.store.sync(resources);
    assert.deepEqual(problems, []);
    cluster.reconcile(resources, updates);
  };
  await waitFor("the datastore accepts the resources", write, WAIT);
}

/** Waits until `open` is the only port on which packets reach the servers. */
function expectOpen(
  cluster: LabCluster,
  open: number | undefined,
  hosts = HOSTS,
  timeoutMs = WAIT.timeoutMs,
): Promise<void> {
  const cells = hosts.flatMap((host) =>
    PORTS.map((port) => ({
      from: `world/client-${host}`,
      to: `world/server-${host}`,
      protocol: "TCP" as const,
      port,
      connects: port === open,
    })),
  );
  return waitForVerdicts(`open port: ${open ?? "none"}`, cluster.prober, probesFor(cluster.network, cells), {
    timeoutMs,
  });
}
