/**
 * Measures revocation with Typha and an agent as processes. The clock starts when the manifest is written and stops
 * when Typha has the agent's acknowledgment and no denied connection carries data.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { type BenchRow, median } from "@bulrush/testkit/bench";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../../harness/lab/enter.ts";
import { guardedResources, startGuardedLab } from "../../harness/lab/guarded-fixture.ts";
import type { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { calico } from "../../harness/resources.ts";
import { Connection } from "../../scenarios/revocation/connection.ts";
import { DatagramFlows } from "./datagram-flows.ts";
import { SERVER_PORTS } from "./track.ts";

const DENIED = 100_000;
const ALLOWED = 1000;
const LIMIT_MS = 1000;
const DEADLINE_MS = 60_000;
const SERVER = "10.65.1.10";
const FILE = join(WORK_DIR, "manifests", "world.json");

/** Both changes deny `friend-far`. */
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

/** Returns the milliseconds that one change takes, after checking that it stopped exactly the denied flows. */
async function measure(lab: Lab, flows: DatagramFlows, changed: readonly Resource[], port: number): Promise<number> {
  const [near, far] = [podOf(lab, "friend-near"), podOf(lab, "friend-far")];
  writeManifest(FILE, guardedResources());
  await lab.refresh();
  const ends = { client: far, server: podOf(lab, "server"), address: SERVER };
  const connection = await Connection.open({ ...ends, name: "a connection", protocol: "tcp", port, clientPort: port });
  assert.equal(flows.exchange(near, ALLOWED), ALLOWED);
  assert.equal(flows.exchange(far, DENIED), DENIED);
  const startMs = performance.now();
  writeManifest(FILE, changed);
  await lab.refresh();
  // The clock stops at the start of the first round of datagrams of which none arrives.
  let durationMs = performance.now() - startMs;
  while (flows.exchange(far, DENIED) > 0) {
    durationMs = performance.now() - startMs;
    assert.ok(durationMs < DEADLINE_MS, "Denied flows still carry data");
  }
  connection.send("client", 1);
  assert.equal(flows.exchange(near, ALLOWED), ALLOWED);
  assert.equal(connection.received("server"), 0);
  connection.close();
  return durationMs;
}

function podOf({ network }: Lab, name: string): NetNamespace {
  return must(network.pod(`world/${name}`), name).namespace;
}

async function main(rounds: number): Promise<void> {
  const lab = await startGuardedLab();
  try {
    const host = must(lab.network.host("host-a"), "host-a").namespace;
    for (const timeout of ["udp_timeout", "udp_timeout_stream"])
      host.run(() => writeFileSync(`/proc/sys/net/netfilter/nf_conntrack_${timeout}`, "3600"));
    const flows = new DatagramFlows(podOf(lab, "server"), SERVER);
    let port = 20_000;
    for (const [change, resources] of Object.entries(CHANGES)) {
      const durations: number[] = [];
      for (let round = 0; round < rounds; round++) durations.push(await measure(lab, flows, resources, port++));
      for (const [metric, ms] of Object.entries({ median: median(durations), maximum: Math.max(...durations) })) {
        const row: BenchRow = {
          bench: "revocation",
          case: { change, tracked: DENIED + ALLOWED, denied: DENIED, serverPorts: SERVER_PORTS },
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
