import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { CniLab, SKIP_WITHOUT_CNI } from "./cni-lab.ts";
import {
  assertPaths,
  BASE,
  cniPod,
  NODE_WITHOUT_CIDRS,
  startCniDataplane,
  startCniDataplaneWith,
} from "./cni-suite.ts";
import type { KernelDataplane } from "./kernel-dataplane.ts";
import type { DatagramSocket } from "./kernel-lab.ts";
import { FIRST_POLICY, NO_POLICY } from "./messages.ts";
import { ipv4Packet } from "./raw-packets.ts";

const OUTSIDE = "192.168.7.2";
const OUTSIDE_V6 = "fd07::2";
/** Includes the start of a sending process on a busy machine. */
const RECEIVE_TIMEOUT_MS = 30_000;

/** Registers the behavior of unknown pods in a cluster without policy. The tests share one node and run in order. */
export function noPolicySuite(plugin: "ptp" | "bridge"): void {
  void describe(`without any policy, an unknown pod of the ${plugin} plugin`, { skip: SKIP_WITHOUT_CNI }, () => {
    const known = cniPod("known", 2, "open");
    let lab: CniLab;
    let dataplane: KernelDataplane;
    let server: DatagramSocket;

    /** Starts a pod, and asserts that its only datagram arrives and that connections work in both directions. */
    async function assertStarts(name: string, host: number): Promise<void> {
      lab.attach(plugin, name, host);
      const [socket] = await Promise.all([lab.openUdpSocket(name, "0.0.0.0", 0), lab.serve(name, 80)]);
      const received = server.receive(RECEIVE_TIMEOUT_MS);
      socket.send(OUTSIDE, 53, name);
      assert.equal(await received, name);
      await assertPaths(lab, {
        open: [
          [name, [OUTSIDE_V6, "10.65.0.2"]],
          ["ext", host],
        ],
      });
    }

    /** Asserts that a pod's datagram from another address is dropped, by sending a genuine one after it. */
    async function assertCannotForge(name: string, source: string): Promise<void> {
      lab.run(`ip -n ${name} addr add ${source}/32 dev lo`);
      const forger = await lab.openUdpSocket(name, source, 0);
      const received = server.receive(RECEIVE_TIMEOUT_MS);
      forger.send(OUTSIDE, 53, "forged");
      const genuine = await lab.openUdpSocket(name, "0.0.0.0", 0);
      genuine.send(OUTSIDE, 53, "genuine");
      assert.equal(await received, "genuine");
      lab.run(`ip -n ${name} addr del ${source}/32 dev lo`);
    }

    /** Asserts that a pod's datagram from another address arrives, and that a guard counts it. */
    async function assertCanForge(name: string, source: string): Promise<void> {
      const guard =
        plugin === "ptp" ? "ip calico cali-count-spoofed-source" : "bridge calico-bridge cali-count-bridge-source";
      const counted = packetsOf(guard);
      lab.run(`ip -n ${name} addr add ${source}/32 dev lo`);
      const forger = await lab.openUdpSocket(name, source, 0);
      const received = server.receive(RECEIVE_TIMEOUT_MS);
      forger.send(OUTSIDE, 53, "forged");
      assert.equal(await received, "forged");
      assert.ok(packetsOf(guard) > counted);
      lab.run(`ip -n ${name} addr del ${source}/32 dev lo`);
    }

    function packetsOf(chain: string): number {
      return Number(/counter packets (\d+)/.exec(lab.run(`nft list chain ${chain}`))?.[1]);
    }

    before(async () => {
      lab = new CniLab();
      // The kernel's own source check would hide what the guards do.
      for (const name of ["all", "default"]) lab.run(`sysctl -qw net.ipv4.conf.${name}.rp_filter=0`);
      lab.attach(plugin, "known", 2);
      await Promise.all([lab.serve("ext", 80), lab.serve("known", 80)]);
      server = await lab.openUdpSocket("ext", "0.0.0.0", 53);
      dataplane = await startCniDataplane(NO_POLICY, known);
    });
    after(async () => {
      lab.close();
      await dataplane.stop();
    });

    void test("has a network while the agent runs, and no packet waits for the agent", async () => {
      await assertStarts("early", 3);
      assert.doesNotMatch(lab.run("nft list ruleset"), /queue/i);
    });

    void test("keeps its translated connections when the agent learns who it is", async () => {
      lab.nft(
        "table ip cni { chain post { type nat hook postrouting priority srcnat; ip saddr 10.65.0.3 masquerade fully-random; }; }",
      );
      const echo = await lab.openConnection("early", OUTSIDE, 80);
      assert.equal(await echo("before"), "before");
      await dataplane.send(cniPod("early", 3, "open"));
      assert.equal(await echo("after"), "after");
    });

    void test("can send from another address and to a node's tunnel port, and no drop is recorded", async () => {
      await assertCanForge("known", "192.168.7.77");
      const counted = packetsOf("ip calico cali-count-tunnel-from-workload");
      const socket = await lab.openUdpSocket("known", "0.0.0.0", 0);
      socket.send("192.168.7.1", 8472, "tunnel");
      await waitFor("the count", () => packetsOf("ip calico cali-count-tunnel-from-workload") > counted);
      await dataplane.stop();
      assert.deepEqual(
        dataplane.flows.filter(({ decision }) => decision.verdict !== "allow" || decision.builtIn),
        [],
      );
      assert.deepEqual(dataplane.status()?.counters.drops, {});
      dataplane = await startCniDataplane(NO_POLICY, known, cniPod("early", 3, "open"));
    });

    void test("has a network while the agent is down, with any address", async () => {
      await dataplane.stop();
      await assertStarts("late", 4);
      await assertCanForge("late", "192.168.7.77");
      dataplane = await startCniDataplane(NO_POLICY, known);
    });

    void test("has a network with the address of a pod that was deleted while the agent is down", async () => {
      await dataplane.send(cniPod("early", 3, "open"));
      await dataplane.stop();
      lab.detach("early");
      await assertStarts("successor", 3);
      dataplane = await startCniDataplane(NO_POLICY, known);
    });

    void test("cannot reach the node's loopback addresses by forging its source while the agent is down", async () => {
      await dataplane.stop();
      const veth = lab.attach(plugin, "forger", 7);
      const [gateway] = JSON.parse(lab.run(`ip -j link show ${plugin === "ptp" ? veth : "cni0"}`)) as [
        { address: string },
      ];
      const macs = `${gateway.address}${lab.macOf("forger")}`.replaceAll(":", "");
      const packet = ipv4Packet("192.168.7.77", "127.0.0.1", 17, Buffer.from("1388003500080000", "hex"));
      lab.sendFrame("forger", `${macs} 0800 ${packet.toString("hex")}`);
      await waitFor("the drop", () => packetsOf("ip calico cali-drop-loopback-destination") === 1);
      dataplane = await startCniDataplane(NO_POLICY, known);
    });

    void test("has a network on a node without pod CIDRs", async () => {
      await dataplane.send(NODE_WITHOUT_CIDRS);
      await assertStarts("unallocated", 5);
      await assertCanForge("unallocated", "192.168.7.77");
    });

    void test("is blocked by the time that the first policy is acknowledged", async () => {
      // Other rules also block these pods, so their packets would not reveal an exemption that was left behind.
      const exemption = /Unknown pod in a cluster without policy/;
      assert.match(lab.run("nft list ruleset"), exemption);
      await dataplane.send(FIRST_POLICY);
      assert.doesNotMatch(lab.run("nft list ruleset"), exemption);
      await assertPaths(lab, {
        open: [["known", [OUTSIDE]]],
        closed: [
          ["late", [OUTSIDE, OUTSIDE_V6]],
          ["ext", 4],
        ],
      });
    });

    void test("has a source check from the first policy until the last one is deleted", async () => {
      await assertCannotForge("known", "192.168.7.77");
      await dataplane.send(NO_POLICY);
      await assertCanForge("known", "192.168.7.77");
      await dataplane.send(FIRST_POLICY);
      await assertCannotForge("known", "192.168.7.77");
    });

    void test("has a network, but only with its own address, on Bulrush's own network", async () => {
      await dataplane.stop();
      await (await startCniDataplaneWith({ NetworkingEnabled: "true" }, [NO_POLICY, known])).stop();
      await assertStarts("own", 8);
      await assertCannotForge("own", "10.65.0.2");
      await assertCannotForge("own", "192.168.7.77");
      dataplane = await startCniDataplaneWith({ NetworkingEnabled: "true" }, [NODE_WITHOUT_CIDRS, NO_POLICY, known]);
      await assertCannotForge("own", "192.168.7.77");
      await dataplane.send(FIRST_POLICY);
    });

    void test("is blocked if it starts after the first policy, while the agent is down", async () => {
      // Without the agent, the kernel recognizes a new pod by the node's pod CIDRs.
      await dataplane.send(...BASE);
      await dataplane.stop();
      lab.attach(plugin, "last", 6);
      await lab.serve("last", 80);
      await assertPaths(lab, {
        open: [["known", [OUTSIDE]]],
        closed: [
          ["last", [OUTSIDE, OUTSIDE_V6]],
          ["ext", 6],
        ],
      });
    });
  });
}
