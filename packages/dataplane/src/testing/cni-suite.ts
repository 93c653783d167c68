import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { CniLab, POD_CIDRS, podAddresses, SKIP_WITHOUT_CNI } from "./cni-lab.ts";
import { type KernelDataplane, startKernelDataplane } from "./kernel-dataplane.ts";
import { IN_SYNC, profile, rule, workload, workloadRemove } from "./messages.ts";

export const SETTINGS = { FelixHostname: "node", DefaultEndpointToHostAction: "ACCEPT" };
const ALLOW = [rule("allow")];

/** The Node and the profiles that {@link cniPod} refers to. */
export const BASE: readonly ToDataplane[] = [
  {
    msg: "HostMetadataUpdate",
    hostname: "node",
    ipv4_addr: "192.168.7.1/24",
    ipv6_addr: "",
    asnumber: "",
    pod_cidrs: POD_CIDRS,
  },
  profile("open", ALLOW, ALLOW),
  profile("isolated", [], []),
  profile("from-2", [rule("allow", { src_net: ["10.65.0.2/32", "fd65::2/128"] })], ALLOW),
];

/** Removes the pod CIDRs from the Node of {@link BASE}. */
export const NODE_WITHOUT_CIDRS: ToDataplane = {
  msg: "HostMetadataUpdate",
  hostname: "node",
  ipv4_addr: "192.168.7.1/24",
  ipv6_addr: "",
  asnumber: "",
};

/**
 * Returns a workload endpoint update for the pod whose addresses end in the number `host`. The interface named in the
 * update does not exist on the node.
 */
export function cniPod(name: string, host: number, profileId: "open" | "isolated" | "from-2"): ToDataplane {
  const [ipv4, ipv6] = podAddresses(host);
  return workload(name, { ipv4_nets: [`${ipv4}/32`], ipv6_nets: [`${ipv6}/128`], profile_ids: [profileId] });
}

/** Starts a dataplane and waits until the messages are in the kernel. */
export function startCniDataplane(...messages: readonly ToDataplane[]): Promise<KernelDataplane> {
  return startCniDataplaneWith({}, messages);
}

/** Like {@link startCniDataplane}, with additional agent settings. */
export async function startCniDataplaneWith(
  settings: Readonly<Record<string, string>>,
  messages: readonly ToDataplane[],
): Promise<KernelDataplane> {
  const dataplane = startKernelDataplane({ ...SETTINGS, ...settings });
  await dataplane.send(...BASE, ...messages, IN_SYNC);
  return dataplane;
}

/**
 * A connection to test. `from` is a network namespace, or undefined for the node. `to` is the last number of a pod's
 * addresses, or a list of addresses.
 */
type Path = readonly [from: string | undefined, to: number | readonly string[]];

/** Asserts which TCP connections to port 80 succeed, over IPv4 and IPv6. */
export async function assertPaths(
  lab: CniLab,
  paths: { open?: readonly Path[]; closed?: readonly Path[] },
): Promise<void> {
  const check = (expected: string, selected: readonly Path[] = []): Promise<void>[] =>
    selected.flatMap(([from, to]) =>
      (typeof to === "number" ? podAddresses(to) : to).map(async (address) => {
        assert.equal(
          await lab.connect(from, address, 80),
          expected,
          `${from ?? "host"} -> ${address}: not ${expected}`,
        );
      }),
    );
  await Promise.all(check("connected", paths.open));
  await Promise.all(check("timeout", paths.closed));
}

const OUTSIDE = ["192.168.7.2", "fd07::2"];
const SERVICE = ["10.96.0.1", "fd96::1"];

/** Registers the behavior that must hold with every CNI plugin. The tests share one node and run in order. */
export function cniSuite(plugin: "ptp" | "bridge"): void {
  void describe(`pods attached by the ${plugin} plugin`, { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: CniLab;
    let dataplane: KernelDataplane;
    const pods = [cniPod("a", 2, "open"), cniPod("b", 3, "open"), cniPod("server", 4, "from-2")];
    const routes = (): string => lab.run("ip route") + lab.run("ip -6 route");

    before(async () => {
      lab = new CniLab();
      lab.run("sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0");
      // Program the rules before the first pod and its bridge exist, as after a reboot.
      await (await startCniDataplane()).stop();
      for (const [i, name] of ["a", "b", "server"].entries()) lab.attach(plugin, name, i + 2);
      await Promise.all(["a", "server", "ext", undefined].map((name) => lab.serve(name, 80)));
      // Give the server pod a Service address, with NAT rules like those of kube-proxy.
      lab.nft(`table inet proxy {
        chain pre { type nat hook prerouting priority dstnat
          ip daddr 10.96.0.1 dnat ip to 10.65.0.4; ip6 daddr fd96::1 dnat ip6 to fd65::4; }
        chain post { type nat hook postrouting priority srcnat
          ip saddr 10.65.0.4 ip daddr 10.65.0.4 masquerade; ip6 saddr fd65::4 ip6 daddr fd65::4 masquerade; }
      }`);
    });
    after(async () => {
      lab.close();
      await dataplane.stop();
    });

    void test("blocks pods that start while the agent is not running", async () => {
      await assertPaths(lab, {
        closed: [
          ["ext", 4],
          ["a", OUTSIDE],
          ["a", 1],
        ],
      });
    });

    void test("enforces ingress policy by pod address and through a Service, and keeps the plugin's routes", async () => {
      const original = routes();
      dataplane = await startCniDataplane(...pods);
      await assertPaths(lab, {
        open: [
          ["a", 4],
          ["a", SERVICE],
          ["b", 2],
          ["ext", 2],
          ["a", OUTSIDE],
          ["a", 1],
        ],
        closed: [
          ["b", 4],
          ["b", SERVICE],
          ["ext", 4],
        ],
      });
      assert.deepEqual(dataplane.status()?.protection, { workloads: 3, problems: [] });
      assert.equal(routes(), original);
    });

    void test("records those flows with their pods and rules", async () => {
      const fromPod = (name: string) =>
        dataplane.flows.filter((flow) => flow.workload === "default/server" && flow.peerWorkload === `default/${name}`);
      const causes = (name: string) =>
        new Set(fromPod(name).map((flow) => `${flow.ipVersion} ${flow.decision.policy || flow.decision.verdict}`));
      await waitFor("the flows are reported", () => causes("b").size >= 2);
      assert.deepEqual(causes("a"), new Set(["4 profile/from-2", "6 profile/from-2"]));
      assert.deepEqual(causes("b"), new Set(["4 deny", "6 deny"]));
    });

    void test("allows only kubelet probes and hairpin traffic for an isolated pod", async () => {
      await dataplane.send(cniPod("server", 4, "isolated"));
      await assertPaths(lab, {
        open: [
          [undefined, 4],
          ["server", SERVICE],
        ],
        closed: [
          ["a", 4],
          ["server", 2],
          ["server", OUTSIDE],
          ["server", 1],
        ],
      });
      await dataplane.send(...pods);
    });

    void test("only renews the verdict cache and keeps connections when the agent restarts", async () => {
      const echo = await lab.openConnection("a", "10.96.0.1", 80);
      const generation = dataplane.kernel.nft.generation();
      await dataplane.stop();
      dataplane = await startCniDataplane(...pods);
      assert.equal(dataplane.kernel.nft.generation(), generation + 1);
      assert.equal(await echo("alive"), "alive");
    });

    void test("blocks a pod until its endpoint arrives, and after the endpoint is removed", async () => {
      lab.attach(plugin, "new", 5);
      await lab.serve("new", 80);
      const paths: Path[] = [
        ["a", 5],
        ["ext", 5],
        ["new", 2],
        ["new", OUTSIDE],
      ];
      await assertPaths(lab, { closed: paths });
      await dataplane.send(cniPod("new", 5, "open"));
      await assertPaths(lab, { open: paths });
      await dataplane.send(workloadRemove("new"));
      await assertPaths(lab, { closed: paths });
    });

    void test("does not filter a Docker container", async () => {
      for (const command of [
        "link add docker0 up type bridge",
        "addr add 172.17.0.1/16 dev docker0",
        "netns add container",
        "link add veth1234567 master docker0 up type veth peer name eth0 netns container",
        "-n container addr add 172.17.0.2/16 dev eth0",
        "-n container link set eth0 up",
        "-n container route add default via 172.17.0.1",
        "-n ext route add 172.17.0.0/16 via 192.168.7.1",
      ])
        lab.run(`ip ${command}`);
      await waitFor("the bridge forwards", () => lab.run("ip link show docker0").includes("state UP"));
      await assertPaths(lab, {
        open: [["container", ["192.168.7.2", "172.17.0.1", "10.65.0.2"]]],
        closed: [["container", ["10.65.0.4"]]],
      });
      assert.match(lab.run("ip -d link show docker0"), /nf_call_iptables 0/);
    });

    void test("does not pass a deleted pod's policy or connections to the next pod with its address", async () => {
      const server = await lab.openUdpSocket("server", "10.65.0.4", 53);
      const first = await lab.openUdpSocket("a", "10.65.0.2", 5000);
      first.send("10.65.0.4", 53, "query");
      assert.equal(await server.receive(), "query");
      server.send("10.65.0.2", 5000, "reply");
      assert.equal(await first.receive(), "reply");

      lab.detach("a");
      await waitFor("the pod is no longer counted", () => dataplane.status()?.protection.workloads === 2);
      lab.attach(plugin, "next", 2);
      await waitFor("the new veth is seen", () => dataplane.status()?.protection.workloads === 3);
      await assertPaths(lab, { closed: [["next", 4]] });

      await dataplane.send(cniPod("next", 2, "isolated"));
      const second = await lab.openUdpSocket("next", "10.65.0.2", 5000);
      second.send("10.65.0.4", 53, "inherited");
      assert.equal(await server.receive(), "");
      await dataplane.send(cniPod("next", 2, "open"));
      await assertPaths(lab, { open: [["next", 4]] });
      assert.deepEqual(dataplane.status()?.protection, { workloads: 3, problems: [] });
    });

    void test("does not pass on policy or connections when an address is reused while the agent is stopped", async () => {
      const outside = await lab.openUdpSocket("ext", "192.168.7.2", 53);
      const first = await lab.openUdpSocket("b", "10.65.0.3", 5000);
      first.send("192.168.7.2", 53, "query");
      assert.equal(await outside.receive(), "query");
      outside.send("10.65.0.3", 5000, "reply");
      assert.equal(await first.receive(), "reply");

      await dataplane.stop();
      lab.detach("b");
      lab.attach(plugin, "successor", 3);
      dataplane = await startCniDataplane(cniPod("b", 3, "open"));
      await assertPaths(lab, { closed: [["successor", OUTSIDE]] });
      await dataplane.send(cniPod("successor", 3, "isolated"));
      (await lab.openUdpSocket("successor", "10.65.0.3", 5000)).send("192.168.7.2", 53, "inherited");
      assert.equal(await outside.receive(), "");
    });

    void test("enforces policy on a pod that is the gateway of a route", async () => {
      await dataplane.stop();
      lab.attach(plugin, "vpn", 6);
      lab.run("ip route add 172.30.0.0/16 via 10.65.0.6");
      dataplane = await startCniDataplane(cniPod("vpn", 6, "isolated"));
      await assertPaths(lab, { closed: [["vpn", OUTSIDE]] });
    });

    void test("drops a spoofed source from a pod that starts while the agent is stopped", async () => {
      await dataplane.stop();
      lab.attach(plugin, "early", 7);
      lab.run("ip -n early addr add 10.65.9.9/32 dev eth0");
      const outside = await lab.openUdpSocket("ext", "192.168.7.2", 54);
      (await lab.openUdpSocket("early", "10.65.9.9", 5000)).send("192.168.7.2", 54, "spoofed");
      const received = await outside.receive();
      dataplane = await startCniDataplane();
      assert.equal(received, "");
    });

    void test("reports a macvlan pod as unprotected", async () => {
      lab.attach("macvlan", "direct", 9);
      await dataplane.send(cniPod("direct", 9, "isolated"));
      const problems = dataplane.status()?.protection.problems ?? [];
      assert.deepEqual(
        problems.map(({ kind, subject }) => [kind, subject]),
        [["UnprotectedPod", "default/direct"]],
      );
    });
  });
}
