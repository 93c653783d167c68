import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import type { HostMetadataUpdate, MatchedSandbox, ToDataplane } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { HOLD_QUEUE } from "../features/pod-discovery/hold-table.ts";
import { CniLab, podAddresses, SKIP_WITHOUT_CNI } from "./cni-lab.ts";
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
import { workloadRemove } from "./messages.ts";

const OUTSIDE = "192.168.7.2";
/** A pod of another node, and a Service that leads to it. The external host plays both the node and the pod. */
const REMOTE_POD = "10.66.0.2";
const SERVICE = "10.96.0.2";
const INTERNET = "198.51.100.2";
const OTHER_NODE: HostMetadataUpdate = {
  msg: "HostMetadataUpdate",
  hostname: "other",
  ipv4_addr: "192.168.7.9/24",
  ipv6_addr: "",
  asnumber: "",
  pod_cidrs: ["10.66.0.0/24"],
};

/** Returns the number of packets that wait in the kernel for the dataplane's verdict. */
function heldPackets(): number {
  const rows = readFileSync("/proc/self/net/netfilter/nfnetlink_queue", "utf8").split("\n");
  const row = rows.map((line) => line.trim().split(/\s+/)).find(([queue]) => queue === String(HOLD_QUEUE));
  return Number(row?.[2] ?? 0);
}

/** Registers the behavior of pods that send as soon as they are attached. The tests share one node and run in order. */
export function startingPodsSuite(plugin: "ptp" | "bridge"): void {
  void describe(`a starting pod of the ${plugin} plugin`, { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: CniLab;
    let dataplane: KernelDataplane;
    let server: DatagramSocket;
    const sandboxes = new Map<string, MatchedSandbox>();
    const endpoints = [cniPod("neighbor", 2, "open")];
    const sandboxUpdate = (): ToDataplane => ({ msg: "SandboxesUpdate", sandboxes: [...sandboxes.values()] });

    /** Attaches a pod. Returns its socket, and a function that tells the dataplane who the pod is. */
    async function startPod(name: string, host: number) {
      const veth = lab.attach(plugin, name, host);
      const sandbox = {
        workload: `default/${name}`,
        uid: name,
        interface: veth,
        mac: lab.macOf(name),
        addresses: podAddresses(host),
      };
      const identify = (profile: "open" | "isolated", isPublished: boolean): Promise<void> => {
        sandboxes.set(name, { ...sandbox, isMirrorPodDue: false, endpoint: "datastore", isPublished });
        endpoints.push(cniPod(name, host, profile));
        return dataplane.send(cniPod(name, host, profile), sandboxUpdate());
      };
      return { identify, socket: await lab.openUdpSocket(name, "0.0.0.0", 5000) };
    }
    const untilHeld = (count: number) => waitFor(`${count} packets are held`, () => heldPackets() === count);
    /** Asserts that the server has received nothing, by sending it a datagram that must arrive first. */
    async function assertNothingArrived(): Promise<void> {
      (await lab.openUdpSocket("neighbor", "0.0.0.0", 0)).send(OUTSIDE, 53, "control");
      assert.equal(await server.receive(), "control");
    }

    before(async () => {
      lab = new CniLab();
      lab.attach(plugin, "neighbor", 2);
      lab.run(`ip -n ext addr add ${REMOTE_POD}/32 dev lo`);
      lab.nft(
        `table ip proxy { chain pre { type nat hook prerouting priority dstnat; ip daddr ${SERVICE} dnat to ${REMOTE_POD}; }; }`,
      );
      await Promise.all([lab.serve("ext", 80), lab.serve("neighbor", 80)]);
      server = await lab.openUdpSocket("ext", "0.0.0.0", 53);
      dataplane = await startCniDataplane(OTHER_NODE, ...endpoints);
    });
    after(async () => {
      lab.close();
      await dataplane.stop();
    });

    void test("has its first datagram delivered once its rules are in", async () => {
      const { identify, socket } = await startPod("allowed", 3);
      socket.send(SERVICE, 53, "first");
      await untilHeld(1);
      const received = server.receive();
      await identify("open", true);
      assert.equal(await received, "first");
    });

    // Without pod CIDRs, nothing tells the kernel that a new routed veth is a pod's.
    if (plugin === "bridge")
      void test("has its first datagram delivered on a node without pod CIDRs", async (t) => {
        await dataplane.send(NODE_WITHOUT_CIDRS);
        t.after(() => dataplane.send(...BASE));
        const { identify, socket } = await startPod("unallocated", 43);
        socket.send(OUTSIDE, 53, "first");
        await untilHeld(1);
        const received = server.receive();
        await identify("open", true);
        assert.equal(await received, "first");
      });

    void test("keeps its first datagram while another pod is deleted", async () => {
      await dataplane.send(cniPod("leaving", 40, "open"));
      const { identify, socket } = await startPod("replacement", 41);
      socket.send(OUTSIDE, 53, "first");
      await untilHeld(1);
      await dataplane.send(workloadRemove("leaving"));
      assert.equal(heldPackets(), 1);
      const received = server.receive();
      await identify("open", true);
      assert.equal(await received, "first");
    });

    void test("has a datagram counted that is lost because another program removes a hook", async () => {
      const { identify, socket } = await startPod("unlucky", 42);
      lab.nft("table ip other { chain c { type filter hook forward priority 0; }; }");
      socket.send(OUTSIDE, 53, "lost");
      await untilHeld(1);
      lab.nft("delete table ip other");
      await identify("open", true);
      await waitFor("the loss is counted", async () => {
        // An apply reports the counters.
        await dataplane.send(sandboxUpdate());
        return dataplane.status()?.counters.drops["queue-flushed"] === 1;
      });
    });

    void test("has its first datagram dropped if its policy denies it", async () => {
      const { identify, socket } = await startPod("denied", 4);
      socket.send(OUTSIDE, 53, "denied");
      await untilHeld(1);
      await identify("isolated", true);
      await untilHeld(0);
      await assertNothingArrived();
    });

    void test("has its datagram dropped if the pod stays unknown, and is reported as blocked", async () => {
      const { socket } = await startPod("unknown", 5);
      socket.send(OUTSIDE, 53, "unknown");
      await untilHeld(1);
      await untilHeld(0);
      await assertNothingArrived();
      await waitFor(
        "the notice",
        () => dataplane.status()?.notices?.some(({ kind }) => kind === "BlockedPod") === true,
      );
      await waitFor(
        "the next status counts the drop",
        () => (dataplane.status()?.counters.drops["unknown-pod"] ?? 0) > 0,
      );
      const drop = { port: 53, decision: { builtIn: "unknown-pod" } };
      await waitFor("the flow", () => assert.partialDeepStrictEqual(dataplane.flows, [drop]));
    });

    void test("cannot have a datagram released as that of the pod that starts next", async () => {
      lab.run("ip -n unknown addr add 10.65.0.6/32 dev lo");
      lab.run("ip netns exec unknown sysctl -qw net.ipv4.conf.all.arp_ignore=8 net.ipv4.conf.all.arp_announce=2");
      const [victim, forger] = await Promise.all([
        startPod("victim", 6),
        lab.openUdpSocket("unknown", "10.65.0.6", 5001),
      ]);
      forger.send(OUTSIDE, 53, "forged");
      await untilHeld(1);
      await victim.identify("open", true);
      await untilHeld(0);
      await assertNothingArrived();
    });

    void test("reaches other nodes only once they can know its address, and everything else at once", async () => {
      const { identify, socket } = await startPod("early", 7);
      await identify("open", false);
      await assertPaths(lab, {
        open: [
          ["early", 2],
          ["early", [OUTSIDE]],
        ],
        closed: [["early", [REMOTE_POD, SERVICE]]],
      });
      await untilHeld(0);
      socket.send(SERVICE, 53, "early");
      await untilHeld(1);
      const received = server.receive();
      await identify("open", true);
      assert.equal(await received, "early");
    });

    void test("reaches the internet while it is unpublished in a private cluster without pod CIDRs", async () => {
      lab.run(`ip -n ext addr add ${INTERNET}/32 dev lo`);
      const { identify, socket } = await startPod("vpc", 13);
      await dataplane.send({ ...OTHER_NODE, pod_cidrs: [] });
      await identify("open", false);
      await assertPaths(lab, { open: [["vpc", [INTERNET]]] });
      socket.send(REMOTE_POD, 53, "private");
      await untilHeld(1);
      await dataplane.send({ ...OTHER_NODE, ipv4_addr: "198.51.100.9/24", pod_cidrs: [] });
      socket.send(INTERNET, 9, "public");
      await untilHeld(2);
      const received = server.receive();
      await identify("open", true);
      assert.equal(await received, "private");
      await dataplane.send(OTHER_NODE);
    });

    void test("is identified although its interface has no address, as under gVisor", async () => {
      const { identify } = await startPod("sandboxed", 8);
      lab.run("ip -n sandboxed -4 addr flush dev eth0");
      lab.run("ip -n sandboxed route add local 10.65.0.8 dev lo");
      lab.run("ip -n sandboxed link set lo up");
      lab.run("ip -n sandboxed route replace default via 10.65.0.1 dev eth0 onlink src 10.65.0.8");
      await identify("open", true);
      await assertPaths(lab, { open: [["sandboxed", [OUTSIDE]]] });
      assert.deepEqual(dataplane.status()?.protection.problems, []);
    });

    void test("does not become the previous owner of its address if the runtime's record disappears", async () => {
      await (await startPod("successor", 12)).identify("isolated", true);
      sandboxes.delete("successor");
      await dataplane.send(workloadRemove("successor"), cniPod("predecessor", 12, "open"), sandboxUpdate());
      await assertPaths(lab, { closed: [["successor", [OUTSIDE]]] });
      await dataplane.send(workloadRemove("predecessor"), cniPod("successor", 12, "open"));
      await assertPaths(lab, { open: [["successor", [OUTSIDE]]] });
    });

    void test("cannot keep the queue from other pods with a flood", async () => {
      lab.flood("unknown", OUTSIDE, 9);
      const set = plugin === "ptp" ? "inet calico-hold open-interfaces" : "bridge calico-bridge cali-flooding-ports";
      const [{ link_index: index }] = JSON.parse(lab.run("ip -j -n unknown link show eth0")) as [
        { link_index: number },
      ];
      const veth = dataplane.kernel.routes.links().find((link) => link.index === index)?.name ?? assert.fail("no veth");
      await waitFor("the kernel drops the flood", () => lab.run(`nft list set ${set}`).includes(veth));
      await untilHeld(0);
      const { identify, socket } = await startPod("patient", 9);
      socket.send(OUTSIDE, 53, "patient");
      await untilHeld(1);
      const received = server.receive();
      await identify("open", true);
      assert.equal(await received, "patient");
      lab.killProcesses("unknown");
    });

    void test("passes nothing unjudged while the agent is down, and keeps its state across a restart", async () => {
      await (await startPod("unpublished", 10)).identify("open", false);
      await dataplane.stop();
      lab.attach(plugin, "late", 11);
      await assertPaths(lab, {
        open: [
          ["allowed", [REMOTE_POD]],
          ["unpublished", [OUTSIDE]],
        ],
        closed: [
          ["unpublished", [REMOTE_POD]],
          ["late", [OUTSIDE]],
          ["late", 2],
        ],
      });
      const echo = await lab.openConnection("sandboxed", OUTSIDE, 80);
      dataplane = await startCniDataplane(OTHER_NODE, ...endpoints, sandboxUpdate());
      assert.equal(await echo("alive"), "alive");
    });

    void test("has its first datagram to the outside delivered if Kubernetes never gets its address", async () => {
      await dataplane.stop();
      // Another unpublished pod would have had the ranges of the other nodes programmed already.
      for (const [name, sandbox] of sandboxes) sandboxes.set(name, { ...sandbox, isPublished: true });
      const state = [OTHER_NODE, ...endpoints, sandboxUpdate()];
      dataplane = await startCniDataplaneWith({ DatastoreType: "kubernetes" }, state);
      const { identify, socket } = await startPod("stranded", 14);
      socket.send(OUTSIDE, 53, "first");
      await untilHeld(1);
      const received = server.receive(30_000);
      await identify("open", false);
      assert.equal(await received, "first");
    });
  });
}
