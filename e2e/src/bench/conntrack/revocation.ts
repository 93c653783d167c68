/**
 * Measures revocation with Typha and an agent as processes. The clock starts when the manifest is written and stops
 * when Typha has the agent's acknowledgment and the denied connection is blocked.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { type ConntrackFlow, openConntrack } from "@bulrush/netlink";
import { type BenchRow, median } from "@bulrush/testkit/bench";
import { waitFor } from "@bulrush/testkit";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../../harness/lab/enter.ts";
import { guardedResources, startGuardedLab } from "../../harness/lab/guarded-fixture.ts";
import type { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { calico } from "../../harness/resources.ts";
import { Connection, isBlocked } from "../../scenarios/revocation/connection.ts";
import { SERVER_PORTS, track } from "./track.ts";

const TRACKED = 100_000;
const DENIED = 1000;
const LIMIT_MS = 1000;
/** After this pause, even a change of a remote pod starts a walk at once. */
const PAUSE_MS = 13_000;
const SERVER = "10.65.1.10";
const FILE = join(WORK_DIR, "manifests", "world.json");

/** Both changes deny `friend-far`. After the second, the agent must evaluate every tracked flow. */
const CHANGES: Readonly<Record<string, readonly Resource[]>> = {
  "label of a peer": guardedResources().map((resource) =>
    resource.metadata.name === "friend-far"
      ? { ...resource, metadata: { ...resource.metadata, labels: {} } }
      : resource,
  ),
  "policy of the server": [
    ...guardedResources(),
    calico("GlobalNetworkPolicy", "deny", {
      order: 1,
      selector: "role == 'server'",
      ingress: [{ action: "Deny", source: { nets: ["10.65.2.11/32"] } }],
    }),
  ],
};

/** Counts the flows that are not closed. */
function countFlows(host: NetNamespace): { readonly near: number; readonly far: number } {
  const conntrack = host.run(() => openConntrack());
  const counts = { near: 0, far: 0 };
  conntrack.forEachFlow(({ original, tcp }: ConntrackFlow) => {
    if (tcp?.isClosed === true) return;
    if (original.source === "10.65.1.11") counts.near++;
    else if (original.source === "10.65.2.11") counts.far++;
  });
  conntrack.close();
  return counts;
}

/** Returns the milliseconds that one change takes, after checking that it ended exactly the denied flows. */
async function measure(lab: Lab, changed: readonly Resource[], port: number): Promise<number> {
  const { network } = lab;
  const pod = (name: string): NetNamespace => must(network.pod(`world/${name}`), name).namespace;
  const host = must(network.host("host-a"), "host-a").namespace;
  writeManifest(FILE, guardedResources());
  await lab.refresh();
  await sleep(PAUSE_MS);
  track(pod("friend-far"), SERVER, DENIED);
  const ends = { client: pod("friend-far"), server: pod("server"), address: SERVER };
  const connection = await Connection.open({ ...ends, name: "a connection", protocol: "tcp", port, clientPort: port });
  assert.deepEqual(countFlows(host), { near: TRACKED - DENIED, far: DENIED + 1 });
  const startMs = performance.now();
  writeManifest(FILE, changed);
  await lab.refresh();
  // The acknowledgment does not wait for the flows of a remote pod.
  await waitFor("the connection is blocked", () => isBlocked(host, connection), { intervalMs: 10 });
  const durationMs = performance.now() - startMs;
  connection.send("client", 1);
  // The held TCP connection keeps its entry.
  assert.deepEqual(countFlows(host), { near: TRACKED - DENIED, far: 1 });
  assert.equal(connection.received("server"), 0);
  connection.close();
  return durationMs;
}

async function main(rounds: number): Promise<void> {
  const lab = await startGuardedLab();
  try {
    const { network } = lab;
    must(network.host("host-a"), "host-a").namespace.run(() =>
      writeFileSync("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", "3600"),
    );
    track(must(network.pod("world/friend-near"), "a pod").namespace, SERVER, TRACKED - DENIED);
    let port = 20_000;
    for (const [change, resources] of Object.entries(CHANGES)) {
      const durations: number[] = [];
      for (let round = 0; round < rounds; round++) durations.push(await measure(lab, resources, port++));
      for (const [metric, ms] of Object.entries({ median: median(durations), maximum: Math.max(...durations) })) {
        const row: BenchRow = {
          bench: "revocation",
          case: { change, tracked: TRACKED, denied: DENIED, serverPorts: SERVER_PORTS },
          metric: `${metric} time until denied connections have ended`,
          value: Math.round(ms),
          unit: "ms",
          limit: LIMIT_MS,
        };
        process.stdout.write(`${JSON.stringify(row)}\n`);
      }
    }
  } finally {
    await lab.stop();
  }
}

if (!isInsideLab()) process.exit(await runInsideLab());
prepareLab();
labSignal().addEventListener("abort", () => process.exit(1));
await main(process.argv.includes("--quick") ? 1 : 5);
process.exit(0);
