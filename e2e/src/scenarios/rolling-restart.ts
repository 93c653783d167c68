import assert from "node:assert/strict";
import { join } from "node:path";
import { FaultProxy, tempDirectory, waitFor } from "@bulrush/testkit";
import { SetFiles } from "../harness/fleet/set-files.ts";
import { TyphaProcesses } from "../harness/fleet/typha-processes.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import { summarizeReports, type LoadSummary } from "../load/load-summary.ts";
import { verifyingPlan, splitPlan } from "../load/load-plan.ts";
import { WorkerProcess } from "../load/worker-process.ts";
import type { Scenario } from "./scenario.ts";
import { REPOSITORY } from "../harness/paths.ts";

const TYPHAS = [0, 1, 2] as const;
/** Timeout for each wait, long enough for a heavily loaded machine. */
const WAIT_MS = 3_600_000;
/** Maximum bytes sent during the restarts, including TLS overhead, as a fraction of one full snapshot per client. */
const MAX_TRANSFER_RATIO = 0.03;
const POLL_INTERVAL_MS = 200;

/**
 * ```
 *   manifests ─watch─> 3 bulrush-typha processes <─ byte-counting FaultProxy <─mTLS─ verifying client processes
 * ```
 */
export const rollingRestart: Scenario = {
  name: "rolling-restart",
  summary: "A rolling restart of Typha transfers under 3% of the snapshot bytes and causes no client updates",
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
    const plan = { ...verifyingPlan({ servers, tls: typhas.tls, verifying: clients }), dialTimeoutMs: 120_000 };
    const workers: WorkerProcess[] = [];
    const figures = async (): Promise<LoadSummary> => {
      typhas.assertRunning();
      return summarizeReports(plan, await Promise.all(workers.map((worker) => worker.report())), 0);
    };
    const checkSynced = async (): Promise<LoadSummary | false> => {
      const current = await figures();
      assert.deepEqual(current.problems, []);
      return current.verifying.keys >= keys && current;
    };
    const waitForSync = () =>
      waitFor("all clients have every key", checkSynced, { timeoutMs: WAIT_MS, intervalMs: POLL_INTERVAL_MS });
    try {
      new SetFiles(join(workDir, "manifests")).setMany(keys);
      for (const [i, proxy] of proxies.entries()) {
        typhas.start(i);
        proxy.targetPort = typhas.address(i).port;
      }
      for (const i of TYPHAS) await typhas.readiness(i, true);
      for (const part of splitPlan(plan, quick ? 1 : 6)) {
        workers.push(new WorkerProcess(join(REPOSITORY, "e2e/src/load/main.ts"), part));
      }
      const before = await waitForSync();
      const snapshotBytes = await typhas.snapshotBytes();
      progress(`${clients} clients have ${keys} keys; a snapshot is ${snapshotBytes} bytes`);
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
      const share = moved / (clients * snapshotBytes);
      const updates = after.verifying.updates - before.verifying.updates;
      const connects = after.verifying.connects - before.verifying.connects;
      const bucketResumes = after.verifying.bucketResumes - before.verifying.bucketResumes;
      const snapshots = after.verifying.snapshots - before.verifying.snapshots;
      if (updates > 0) throw new Error(`${updates} updates reached the agents' graphs`);
      if (after.verifying.state !== before.verifying.state)
        throw new Error("The clients' state changed during the rolling restart");
      if (share >= MAX_TRANSFER_RATIO)
        throw new Error(
          `The restarts transferred too much data: ${moved} bytes (${share} of full snapshots), ${connects} connections, ${bucketResumes} bucket resumes, ${snapshots} snapshots`,
        );
      return {
        clients,
        keys,
        moved,
        snapshotBytes,
        share: Math.round(share * 1e5) / 1e5,
        updates,
        connects,
        bucketResumes,
        snapshots,
      };
    } finally {
      await Promise.all(workers.map((worker) => worker.stop()));
      await typhas.stopAll();
      for (const proxy of proxies) proxy.close();
    }
  },
};
