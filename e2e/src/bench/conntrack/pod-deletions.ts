/**
 * Measures what remote pod deletions cost a node, with Typha and the agent as processes. Times start when a manifest is
 * deleted or written, so they include Typha's scan of the directory.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { hasErrno, NETLINK_NETFILTER, NetlinkSocket, openConntrack, writeNfgen } from "@bulrush/netlink";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../../harness/lab/enter.ts";
import { startGuardedLab } from "../../harness/lab/guarded-fixture.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { bindAny, closeSocket, openSocket, receiveFrom, sendTo } from "../../harness/lab/posix.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { calico, runningPod } from "../../harness/resources.ts";
import { cpuMsOf } from "../processes/stack.ts";
import { FIRST_PORTS, track } from "./track.ts";

const DELETIONS_PER_SECOND = 100;
/** The flows that stay. Each deleted pod has {@link FLOWS_PER_POD} more. */
const TRACKED = 100_000;
const FLOWS_PER_POD = 5;
const SERVER = "10.65.1.10";
const CLIENT = "10.65.1.11";
const POLL_MS = 5;
const DEADLINE_MS = 120_000;
const MANIFESTS = join(WORK_DIR, "manifests");

const addressOf = (pod: number): string => `10.66.${pod >> 8}.${pod & 255}`;
const fileOf = (pod: number): string => join(MANIFESTS, `pod-${pod}.json`);

/** Returns the milliseconds from `startMs` until `isDone` returns true. */
async function timeUntil(isDone: () => boolean, startMs: number): Promise<number> {
  while (!isDone()) {
    assert.ok(performance.now() - startMs < DEADLINE_MS, "The agent did not apply a change");
    await sleep(POLL_MS);
  }
  return performance.now() - startMs;
}

/** Looks up the client's first flow to a pod, which unlike a listing costs no time (linux/netfilter/nfnetlink_conntrack.h). */
function isTracked(socket: NetlinkSocket, pod: number): boolean {
  try {
    socket.request("Get flow", 0x101, 0, (writer) => {
      writeNfgen(writer, 2);
      const tuple = writer.nest(1);
      const ip = writer.nest(1);
      for (const [i, text] of [CLIENT, addressOf(pod)].entries())
        writer.attrBytes(i + 1, addressBytes(must(parseAddress(text), text)));
      writer.endNest(ip);
      const protocol = writer.nest(2);
      writer.attrU8(1, 17);
      writer.attrU16be(2, FIRST_PORTS.client);
      writer.attrU16be(3, FIRST_PORTS.server);
      writer.endNest(protocol);
      writer.endNest(tuple);
    });
    return true;
  } catch (error) {
    if (hasErrno(error, "ENOENT")) return false;
    throw error;
  }
}

/** Opens a port of the server by policy, and returns the milliseconds until a datagram of `client` arrives there. */
async function timePolicyChange(client: NetNamespace, server: NetNamespace, port: number): Promise<number> {
  const [from = 0, to = 0] = [client, server].map((namespace) => namespace.run(() => openSocket(4, "datagram")));
  bindAny(to, 4, port);
  const startMs = performance.now();
  const ingress = [{ action: "Allow", protocol: "UDP", destination: { ports: [port] } }];
  writeManifest(join(MANIFESTS, "port.json"), [
    calico("GlobalNetworkPolicy", "port", { selector: "role == 'server'", ingress }),
  ]);
  const durationMs = await timeUntil(() => {
    sendTo(from, Buffer.of(0), must(parseAddress(SERVER), SERVER), port);
    return receiveFrom(to) !== undefined;
  }, startMs);
  for (const fd of [from, to]) closeSocket(fd);
  return durationMs;
}

function print(metric: string, value: number, unit: string, floor?: number): void {
  const row: BenchRow = {
    bench: "pod-deletions",
    case: { deletionsPerSecond: DELETIONS_PER_SECOND, tracked: TRACKED, flowsPerPod: FLOWS_PER_POD },
    metric,
    value: digits(value),
    unit,
    ...(floor !== undefined && { floor: digits(floor), ratio: digits(value / floor) }),
  };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

async function main(seconds: number): Promise<void> {
  // With revocation, the deletion of a remote pod deletes no flow.
  const lab = await startGuardedLab({ FELIX_TERMINATEDENIEDCONNECTIONS: "false" });
  try {
    const pod = (name: string): NetNamespace => must(lab.network.pod(`world/${name}`), name).namespace;
    const host = must(lab.network.host("host-a"), "host-a").namespace;
    const socket = host.run(() => NetlinkSocket.open(NETLINK_NETFILTER));
    const pods = Array.from({ length: seconds * DELETIONS_PER_SECOND }, (_, i) => i);
    await lab.agent("host-b").stop();
    host.run(() => writeFileSync("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", "3600"));
    track(pod("friend-near"), SERVER, TRACKED);
    for (const i of pods) {
      // The server's policy selects these pods, so each deletion also changes an IP set.
      const options = { namespace: "world", name: `pod-${i}`, labels: { role: "friend" }, node: "host-b" };
      writeManifest(fileOf(i), [runningPod({ ...options, ips: [addressOf(i)] })]);
      track(pod("friend-near"), addressOf(i), FLOWS_PER_POD);
    }
    assert.ok(pods.every((i) => isTracked(socket, i)));
    let port = 20_000;
    const changePolicy = async (): Promise<number> => {
      await sleep(300);
      return timePolicyChange(pod("stranger-near"), pod("server"), port++);
    };
    // The first change also waits for the agent to receive the pods.
    await changePolicy();
    const idleDelays: number[] = [];
    for (let i = 0; i < 5; i++) idleDelays.push(await changePolicy());

    const { pid } = lab.agent("host-a");
    const [startMs, startCpuMs] = [performance.now(), cpuMsOf(pid)];
    const isDeleting = (): boolean => performance.now() - startMs < seconds * 1000;
    const delays: number[] = [];
    const changing = (async () => {
      while (isDeleting()) delays.push(await changePolicy());
    })();
    const deletions: Promise<number>[] = [];
    for (const i of pods) {
      await sleep(Math.max(0, startMs + (i * 1000) / DELETIONS_PER_SECOND - performance.now()));
      const deletedAtMs = performance.now();
      rmSync(fileOf(i));
      // Only the oldest deletion is polled, so each time is an upper bound.
      deletions.push(Promise.resolve(deletions.at(-1)).then(() => timeUntil(() => !isTracked(socket, i), deletedAtMs)));
    }
    const cpuShare = (cpuMsOf(pid) - startCpuMs) / (performance.now() - startMs);
    const durations = await Promise.all(deletions);
    await changing;
    const conntrack = host.run(() => openConntrack());
    const remaining = (): number => conntrack.flows().filter(({ original }) => original.source === CLIENT).length;
    await timeUntil(() => remaining() === TRACKED, performance.now());

    print("agent CPU time", 100 * cpuShare, "% of a core");
    print("median time from a deletion until its flows are gone", median(durations), "ms");
    print("p99 time from a deletion until its flows are gone", quantile(durations, 0.99), "ms");
    print("median time until an unrelated policy change is enforced", median(delays), "ms", median(idleDelays));
    print("maximum time until an unrelated policy change is enforced", Math.max(...delays), "ms");
  } finally {
    await lab.stop();
  }
}

if (!isInsideLab()) process.exit(await runInsideLab());
prepareLab();
// The CPU time of the agent is read by its ID in this PID namespace.
execFileSync("mount", ["-t", "proc", "proc", "/proc"]);
labSignal().addEventListener("abort", () => process.exit(1));
await main(process.argv.includes("--quick") ? 5 : 40);
process.exit(0);
