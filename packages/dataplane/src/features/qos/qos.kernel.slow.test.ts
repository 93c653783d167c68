import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, beforeEach, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { hostEndpoint, IN_SYNC, profile, rule, workload, workloadRemove } from "../../testing/messages.ts";

const A = "10.65.0.2";
const B = "10.65.0.3";
const EXT = "192.168.7.2";

const BURST_BYTES = 100_000;
const SENT_BYTES = 2_000_000;
/** The bandwidth limit under test: 10 Mbit/s. It sets a minimum transfer time regardless of machine load. */
const BYTES_PER_SECOND = 1_250_000;
const MIN_TRANSFER_MS = ((SENT_BYTES - BURST_BYTES) / BYTES_PER_SECOND) * 1000;

/** Script that sends `count` bytes to an echo server and prints the milliseconds until all were echoed. */
const ECHO_CLIENT = `
const [address, port, count] = process.argv.slice(1);
let left = Number(count);
const startMs = performance.now();
const socket = require("node:net").connect(Number(port), address, () => socket.write(Buffer.alloc(left)));
socket.on("data", (data) => {
  left -= data.length;
  if (left > 0) return;
  console.log(performance.now() - startMs);
  socket.destroy();
});
`;

function defineTests(): void {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  const pod = (fields: Parameters<typeof workload>[1] = {}): ToDataplane =>
    workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), profile_ids: ["open"], ...fields });
  /** Returns the counts of UDP packets to the pod before and after Bulrush's forward rules. */
  const counts = (): { ahead: number; behind: number } => {
    const chains = dataplane.kernel.nft.readTable("ip", "probe")?.chains;
    const packets = (chain: string): number => Number(chains?.get(chain)?.rules[0]?.counter?.packets ?? 0n);
    return { ahead: packets("ahead"), behind: packets("behind") };
  };

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    lab.addPod("b", B);
    dataplane = startKernelDataplane();
    await lab.serve("a", 80);
    await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), pod(), IN_SYNC);
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
  });
  beforeEach(() => {
    lab.nft(`add table ip probe; delete table ip probe;
      table ip probe {
        chain ahead { type filter hook forward priority -10; ip daddr ${A} meta l4proto udp counter; }
        chain behind { type filter hook forward priority 10; ip daddr ${A} meta l4proto udp counter; }
      }`);
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("rejects a connection over the limit and accepts it after another closes", async () => {
    await dataplane.send(pod({ qos_controls: { ingressMaxConnections: 4 } }));
    for (let i = 0; i < 4; i++) await lab.openConnection("ext", A, 80);
    assert.equal(await lab.connect("ext", A, 80), "refused");
    assert.equal(await lab.connect(undefined, A, 80), "connected", "the host's own connections are not forwarded");
    lab.killProcesses("ext");
    await waitFor("a connection is accepted", async () => (await lab.connect("ext", A, 80)) === "connected");
  });

  it("keeps counting existing connections across a policy change", async () => {
    await dataplane.send(profile("more", [rule("allow")], [rule("allow")]));
    await dataplane.send(pod({ qos_controls: { ingressMaxConnections: 2 } }));
    for (let i = 0; i < 2; i++) await lab.openConnection("ext", A, 80);
    assert.equal(await lab.connect("ext", A, 80), "refused");
    await dataplane.send(pod({ qos_controls: { ingressMaxConnections: 2 }, profile_ids: ["more", "open"] }));
    assert.equal(await lab.connect("ext", A, 80), "refused");
    lab.killProcesses("ext");
    await dataplane.send(pod());
  });

  it("counts UDP flows toward the connection limit", async () => {
    await dataplane.send(pod(), pod({ qos_controls: { ingressMaxConnections: 3 } }));
    const sockets = [];
    for (let i = 0; i < 6; i++) sockets.push(await lab.openUdpSocket("ext", EXT, 6000 + i));
    for (const socket of sockets) socket.send(A, 9, "x");
    await waitFor("all packets have arrived", () => counts().ahead >= 6);
    assert.deepEqual(counts(), { ahead: 6, behind: 3 });
  });

  it("accepts no more packets than the rate plus the burst", async () => {
    await dataplane.send(pod({ qos_controls: { ingressPacketRate: 1, ingressPacketBurst: 5 } }));
    const socket = await lab.openUdpSocket("ext", EXT, 7000);
    const startMs = performance.now();
    for (let i = 0; i < 200; i++) socket.send(A, 9, "x");
    await waitFor("all packets have arrived", () => counts().ahead >= 200);
    const maxPackets = 5 + 1 + Math.ceil((performance.now() - startMs) / 1000);
    const { behind } = counts();
    assert.ok(behind >= 5 && behind <= maxPackets, `${behind} of 200 packets, at most ${maxPackets}`);
  });

  for (const [from, address, port] of [
    ["ext", EXT, 9100],
    ["b", B, 9101],
  ] as const)
    it(`rate-limits an established flow from ${from}, even though the source endpoint accepts it`, async () => {
      lab.nft(`table ip probe { chain known { type filter hook forward priority -9;
        ip daddr ${A} udp dport ${port} ct state established counter; }; }`);
      const establishedPackets = (): bigint =>
        dataplane.kernel.nft.readTable("ip", "probe")?.chains.get("known")?.rules[0]?.counter?.packets ?? 0n;
      const other = workload("b", { ipv4_nets: [`${B}/32`], mac: lab.macOf("b"), profile_ids: ["open"] });
      await dataplane.send(pod(), other, hostEndpoint("eth0", { name: "eth0", profile_ids: ["open"] }));
      await waitFor("the other pod has its route", () => lab.run("ip route").includes(`${B} dev calib`));
      const podSocket = await lab.openUdpSocket("a", A, port);
      const peerSocket = await lab.openUdpSocket(from, address, port);
      await waitFor("the flow is established", () => {
        peerSocket.send(A, port, "x");
        podSocket.send(address, port, "x");
        return establishedPackets() > 0n;
      });
      await dataplane.send(pod({ qos_controls: { ingressPacketRate: 1, ingressPacketBurst: 5 } }));
      const before = counts();
      const startMs = performance.now();
      for (let i = 0; i < 200; i++) peerSocket.send(A, port, "x");
      await waitFor("all packets have arrived", () => counts().ahead >= before.ahead + 200);
      const maxPackets = 5 + 1 + Math.ceil((performance.now() - startMs) / 1000);
      const passed = counts().behind - before.behind;
      assert.ok(passed <= maxPackets, `${passed} of 200 packets, at most ${maxPackets}`);
      await dataplane.send(pod(), workloadRemove("b"), { msg: "HostEndpointRemove", id: "eth0" });
    });

  for (const direction of ["ingress", "egress"] as const)
    it(`limits ${direction} bandwidth, and removes the token bucket with the limit`, async () => {
      const limits = { [`${direction}Bandwidth`]: BYTES_PER_SECOND * 8, [`${direction}Burst`]: BURST_BYTES * 8 };
      await lab.serve("ext", direction === "ingress" ? 9001 : 9002);
      await dataplane.send(pod({ qos_controls: limits }));
      const queues = lab.run("tc qdisc show");
      assert.match(queues, direction === "ingress" ? /tbf .* dev calia root/ : /tbf .* dev bwcali[0-9a-f]{9} root/);
      const port = direction === "ingress" ? "9001" : "9002";
      const elapsedMs = Number(
        execFileSync("ip", ["netns", "exec", "a", process.execPath, "-e", ECHO_CLIENT, EXT, port, String(SENT_BYTES)], {
          timeout: 120_000,
        }),
      );
      assert.ok(elapsedMs >= MIN_TRANSFER_MS * 0.9, `took ${elapsedMs} ms, expected at least ${MIN_TRANSFER_MS} ms`);
      await dataplane.send(pod());
      assert.doesNotMatch(lab.run("tc qdisc show"), /tbf|ingress/);
      assert.doesNotMatch(lab.run("ip link show"), /bwcali/);
    });

  it("limits a burst to the peak rate", async () => {
    const peakMs = ((SENT_BYTES - BURST_BYTES) / (BYTES_PER_SECOND * 2)) * 1000;
    await lab.serve("ext", 9003);
    await dataplane.send(
      pod({
        qos_controls: {
          egressBandwidth: BYTES_PER_SECOND * 8,
          egressBurst: SENT_BYTES * 2 * 8,
          egressPeakrate: BYTES_PER_SECOND * 2 * 8,
          egressMinburst: BURST_BYTES,
        },
      }),
    );
    const args = ["netns", "exec", "a", process.execPath, "-e", ECHO_CLIENT, EXT, "9003", String(SENT_BYTES)];
    const elapsedMs = Number(execFileSync("ip", args, { timeout: 120_000 }));
    assert.ok(elapsedMs >= peakMs * 0.9, `took ${elapsedMs} ms, expected at least ${peakMs} ms`);
    await dataplane.send(pod());
  });

  it("sets DSCP on external traffic from each endpoint address until the QoS policy is removed", {
    skip: skipWithoutDscp(),
  }, async () => {
    const secondAddress = "10.65.0.9";
    lab.run(`ip -n a addr add ${secondAddress}/32 dev eth0`);
    // The pod's other packets are marked too, such as the last ACK of an earlier test's connection.
    lab.run(
      "ip netns exec ext nft -f -",
      `table ip probe { chain c { type filter hook input priority 0;
        udp sport 8000 ip dscp ef counter; udp sport 8000 ip dscp != ef counter; }; }`,
    );
    const marked = (): number[] =>
      [...lab.run("ip netns exec ext nft list table ip probe").matchAll(/packets (\d+)/g)].map(([, n]) => Number(n));
    await dataplane.send(
      pod({ ipv4_nets: [`${A}/32`, `${secondAddress}/32`], qos_policies: [{ destination: "", dscp: 46 }] }),
    );
    const sockets = [await lab.openUdpSocket("a", A, 8000), await lab.openUdpSocket("a", secondAddress, 8000)];
    await waitFor("the second address has its route", () => lab.run("ip route").includes(`${secondAddress} dev calia`));
    for (const socket of sockets) socket.send(EXT, 9, "x");
    await waitFor("both packets have arrived marked", () => assert.deepEqual(marked(), [2, 0]));
    await dataplane.send(pod({ ipv4_nets: [`${A}/32`, `${secondAddress}/32`] }));
    for (const socket of sockets) socket.send(EXT, 9, "x");
    await waitFor("both packets have arrived unmarked", () => assert.deepEqual(marked(), [2, 2]));
  });
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
