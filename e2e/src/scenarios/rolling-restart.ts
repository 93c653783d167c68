import assert from "node:assert/strict";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { FaultProxy, tempDirectory, waitFor } from "@bulrush/testkit";
import { SetFiles } from "../harness/fleet/set-files.ts";
import { TyphaProcesses } from "../harness/fleet/typha-processes.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { summarizeReports, type LoadSummary } from "../load/load-summary.ts";
import { verifyingPlan, splitPlan } from "../load/load-plan.ts";
import { WorkerProcess } from "../load/worker-process.ts";
import type { Scenario } from "./scenario.ts";
import { REPOSITORY } from "../harness/paths.ts";

const TYPHAS = [0, 1, 2] as const;
/** Timeout for each wait, long enough for a heavily loaded machine. */
const WAIT_MS = 3_600_000;
/** The fraction of the network sets that the node's policy selects. */
const SCOPE_RATIO = 0.01;
/** Maximum bytes per reconnect, including TLS overhead, as a fraction of the full snapshot. */
const MAX_TRANSFER_RATIO = 0.05;
const NODE = "node-a";
const POLL_INTERVAL_MS = 200;

/** Returns an endpoint and a policy that bring the first `count` network sets into the node's scope. */
function scopeResources(count: number): Resource[] {
  const versions = Array.from({ length: count }, (_, i) => `'v${i}'`);
  const ingress = [{ action: "Allow", source: { selector: `version in {${versions.join(",")}}` } }];
  return [
    { kind: "HostEndpoint", spec: { node: NODE, interfaceName: "eth0" } },
    { kind: "GlobalNetworkPolicy", spec: { selector: "all()", ingress } },
  ].map((resource) => ({ apiVersion: "projectcalico.org/v3", metadata: { name: "uplink" }, ...resource }) as Resource);
}

/**
 * ```
 *   manifests ─watch─> 3 bulrush-typha processes <─ byte-counting FaultProxy <─mTLS─ verifying client processes
 * ```
 */
export const rollingRestart: Scenario = {
  name: "rolling-restart",
  summary: "A rolling restart of Typha causes no client updates, and resends only the scope of each node",
  async run({ quick, progress }) {
    // Creating the test network brings up the loopback device, which is down in a new network namespace.
    new LabNetwork();
    const clients = quick ? 12 : 300;
    const keys = quick ? 6000 : 50_000;
    const workDir = tempDirectory();
    // Use long timeouts, because a process with 50 clients can stall for minutes on a loaded machine.
    const typhas = new TyphaProcesses(workDir, join(workDir, "manifests"), {
      TYPHA_SERVERHANDSHAKETIMEOUTSECS: "300",
      TYPHA_SERVERPONGTIMEOUTSECS: "900",
    });
    const proxies = await Promise.all(TYPHAS.map(() => FaultProxy.start()));
    const servedBytes = (): number => proxies.reduce((sum, { servedBytes: bytes }) => sum + bytes, 0);
    const servers = proxies.map(({ port }) => ({ host: "127.0.0.1", port }));
    const plan = {
      ...verifyingPlan({ servers, tls: typhas.tls, verifying: clients }),
      scopedNodes: [NODE],
      dialTimeoutMs: 120_000,
    };
    const workers: WorkerProcess[] = [];
    const figures = async (): Promise<LoadSummary> => {
      typhas.assertRunning();
      return summarizeReports(plan, await Promise.all(workers.map((worker) => worker.report())), 0);
    };
    const checkSynced = async (): Promise<LoadSummary | false> => {
      const current = await figures();
      assert.deepEqual(current.problems, []);
      return current.verifying.keys >= keys * SCOPE_RATIO && current;
    };
    const waitForSync = () =>
      waitFor("all clients have their scope", checkSynced, { timeoutMs: WAIT_MS, intervalMs: POLL_INTERVAL_MS });
    try {
      new SetFiles(join(workDir, "manifests")).setMany(keys);
      writeManifest(join(workDir, "manifests", "scope.json"), scopeResources(keys * SCOPE_RATIO));
      for (const [i, proxy] of proxies.entries()) {
        typhas.start(i);
        proxy.targetPort = typhas.address(i).port;
      }
      for (const i of TYPHAS) await typhas.readiness(i, true);
      const program = join(REPOSITORY, "e2e/src/load/main.ts");
      // Typha encodes a full snapshot, and reports its size, only when a client requests one.
      workers.push(new WorkerProcess(program, { ...plan, verifying: 1, scopedNodes: [] }));
      await waitForSync();
      await workers.pop()?.stop();
      for (const part of splitPlan(plan, quick ? 1 : 6)) {
        workers.push(new WorkerProcess(program, part));
      }
      const before = await waitForSync();
      const snapshotBytes = await typhas.snapshotBytes();
      progress(`${clients} clients have ${before.verifying.keys} keys; a full snapshot is ${snapshotBytes} bytes`);
      const startBytes = servedBytes();
      for (const i of TYPHAS) {
        const code = await typhas.stop(i, "SIGTERM");
        if (code !== 0) throw new Error(`Typha ${i} exited with code ${code} after SIGTERM`);
        typhas.start(i);
        // Like a Kubernetes rolling update, wait until this replica is ready before restarting the next.
        await typhas.readiness(i, true);
        await waitForSync();
        progress(`Typha ${i} was restarted; ${servedBytes() - startBytes} bytes so far`);
      }
      const after = await waitForSync();
      const moved = servedBytes() - startBytes;
      const updates = after.verifying.updates - before.verifying.updates;
      const connects = after.verifying.connects - before.verifying.connects;
      const share = moved / (connects * snapshotBytes);
      assert.ok(connects >= clients, "Every client reconnects");
      if (updates > 0) throw new Error(`${updates} updates reached the agents' graphs`);
      if (after.verifying.state !== before.verifying.state)
        throw new Error("The clients' state changed during the rolling restart");
      if (share >= MAX_TRANSFER_RATIO)
        throw new Error(
          `The restarts transferred too much data: ${moved} bytes (${share} of full snapshots), ${connects} connections`,
        );
      return {
        clients,
        keys,
        moved,
        snapshotBytes,
        share: Math.round(share * 1e5) / 1e5,
        updates,
        connects,
      };
    } finally {
      await Promise.all(workers.map((worker) => worker.stop()));
      await typhas.stopAll();
      for (const proxy of proxies) proxy.close();
    }
  },
};
