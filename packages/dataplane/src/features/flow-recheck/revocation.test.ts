import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import { LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { blocklistElements, passingFlows } from "../../testing/blocked-flows.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import {
  hostEndpoint,
  IN_SYNC,
  ipSet,
  ipSetDelta,
  policy,
  policyId,
  profile,
  rule,
  tier,
  workload,
} from "../../testing/messages.ts";
import { MAX_ROUTES_PER_DEVICE } from "./device-routes.ts";
import { MAX_CHANGES } from "./revocation-scope.ts";

const [A, B] = ["10.65.0.2", "10.65.0.3"];
const [FRIEND, OTHER] = ["192.168.7.2", "192.168.7.3"];
const P = policyId("np/default/p");
/** Pod a allows ingress from the members of an IP set, and pod b denies all ingress. */
const INITIAL_MESSAGES = [
  ipSet("friends", "NET", `${FRIEND}/32`, `${OTHER}/32`),
  policy(P, [rule("allow", { src_ip_set_ids: ["friends"] })]),
  profile("open", [], [rule("allow")]),
  workload("a", { ipv4_nets: [`${A}/32`], profile_ids: ["open"], tiers: [tier("default", [P])] }),
  workload("b", { ipv4_nets: [`${B}/32`] }),
  IN_SYNC,
] as const;
const UNFRIEND = ipSetDelta("friends", [], [`${FRIEND}/32`]);
const BEFRIEND = ipSetDelta("friends", [`${FRIEND}/32`], []);
const REDEFINED = { msg: "PeersRedefined" } as const;
const DENY_ALL = policy(P, []);
const ALLOW_FRIENDS = INITIAL_MESSAGES[1];

function flow(from: string, to: string, sourcePort = 40_000, fields: Partial<ConntrackFlow> = {}): ConntrackFlow {
  return {
    family: 4,
    protocol: 6,
    original: { source: from, destination: to, sourcePort, destinationPort: 80 },
    reply: { source: to, destination: from, sourcePort: 80, destinationPort: sourcePort },
    status: 0,
    mark: 0,
    zone: 0,
    ...fields,
  };
}

describe("revocation", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  const blocked = (): string[] => blocklistElements(host);
  const held = (): string[] => blocklistElements(host, "held-flows");
  const walks = (): number => host.status?.counters.conntrackScans ?? 0;
  const change = async (...messages: readonly ToDataplane[]): Promise<void> => {
    await host.send(dataplane, ...messages);
    await host.advance(1000);
  };

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.setLink(5, "calia");
    host.routes.setLink(6, "calib");
    host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
    dataplane = host.start();
    await change(...INITIAL_MESSAGES);
    await host.advance(15_000);
  });

  it("reports for ten minutes that it kept a connection with an uncertain verdict", async () => {
    const notices = () => host.status?.notices?.map(({ kind }) => kind);
    host.routes.setLink(3, "eth1");
    host.routes.putRoute({ destination: `${OTHER}/32`, device: 3, via: "192.168.8.9" });
    host.flows.tracked = [flow(OTHER, A)];
    await change(
      hostEndpoint("uplink", { name: "eth0", forward_tiers: [tier("default", [P])] }),
      policy(P, [rule("allow")]),
    );
    assert.deepEqual(notices(), []);
    const closed = policyId("gnp/closed");
    await change(
      policy(closed, []),
      hostEndpoint("uplink", { name: "eth0", forward_tiers: [tier("default", [closed])] }),
    );
    assert.deepEqual([passingFlows(host).length, notices()], [1, ["ConnectionsKept"]]);
    await host.advance(600_000);
    assert.deepEqual(notices(), []);
  });

  describe("with a host endpoint that denies the agent's servers", () => {
    const [node, server, neighbor] = ["192.168.7.1", "192.168.7.20", "192.168.7.21"];
    const open = (from: string, to: string, port: number): ConntrackFlow => {
      const { original, reply } = flow(from, to);
      const tuples = { original: { ...original, destinationPort: port }, reply: { ...reply, sourcePort: port } };
      // IPS_SEEN_REPLY and IPS_ASSURED.
      return flow(from, to, 40_000, { ...tuples, status: 6 });
    };
    const watch = open(node, server, 443);
    const notices = () => host.status?.notices?.map(({ message }) => message) ?? [];
    const useServer = async (address: string) => {
      dataplane.setInputs?.({
        controlAddresses: [
          { address, port: 443, role: "the API server", acceptsPodRoutes: false, mayBeService: false },
          { address: neighbor, role: "a gateway", acceptsPodRoutes: false, mayBeService: false },
        ],
      });
      await host.advance(1000);
    };
    const deny = () => change(hostEndpoint("uplink", { name: "eth0" }), profile("open", [], []));

    beforeEach(async () => {
      host.routes.addAddress(2, `${node}/24`);
      host.flows.tracked = [watch];
      await useServer(server);
    });

    it("keeps and reports only the host's connections to a server's port", async () => {
      const others = [
        open(node, server, 4430),
        open(node, neighbor, 443),
        open(server, node, 443),
        open(A, server, 443),
        { ...open(node, server, 443), protocol: 17 },
      ];
      host.flows.tracked = [watch, ...others];
      await deny();
      assert.deepEqual(passingFlows(host), [watch]);
      assert.match(notices().join(), /the API server at 192.168.7.20:443/);
      await host.advance(60_000);
      assert.deepEqual(passingFlows(host), [watch]);
    });

    it("keeps a connection to the address from which the server's name has moved", async () => {
      await useServer("192.168.7.30");
      await deny();
      assert.deepEqual(passingFlows(host), [watch]);
    });

    it("names the backend of a Service, which is what a rule must allow", async () => {
      host.flows.tracked = [{ ...watch, reply: { ...watch.reply, source: neighbor, sourcePort: 8443 }, status: 0x26 }];
      await deny();
      assert.match(notices().join(), /the API server at 192.168.7.21:8443/);
    });

    it("keeps reporting after a change that concerns other flows", async () => {
      await deny();
      const before = walks();
      await change(REDEFINED, UNFRIEND);
      assert.deepEqual([walks(), notices().length], [before + 1, 1]);
    });

    it("stops reporting when the last policy is deleted", async () => {
      await deny();
      await change({ msg: "HostEndpointRemove", id: "uplink" }, { msg: "UnknownPodsUpdate", areAllowed: true });
      assert.deepEqual(notices(), []);
    });

    it("reports the connection until the correction, however long that takes", async () => {
      await deny();
      for (let minute = 0; minute < 15; minute++) {
        await host.advance(60_000);
        assert.equal(notices().length, 1);
      }
      await change({ msg: "HostEndpointRemove", id: "uplink" });
      assert.deepEqual([passingFlows(host), notices()], [[watch], []]);
    });

    it("keeps reporting, and backs off, while conntrack cannot be read", async () => {
      await deny();
      const before = walks();
      host.flows.failing = "*";
      await host.advance(90_000);
      assert.equal(notices().length, 1);
      assert.ok(walks() - before < 20);
    });

    it("stops reporting and walking within a minute after the connection has closed", async () => {
      await deny();
      host.flows.tracked = [];
      await host.advance(60_000);
      const before = walks();
      await host.advance(180_000);
      assert.deepEqual([notices(), walks()], [[], before]);
    });
  });

  const route = (): void =>
    host.routes.putRoute({
      destination: "0.0.0.0/0",
      device: host.routes.link("eth0")?.index ?? 0,
      via: "192.168.7.9",
    });
  for (const [absence, leave, comeBack] of [
    [
      "the pod's interface was down",
      () => host.routes.setLink(5, "calia", false),
      () => host.routes.setLink(5, "calia"),
    ],
    ["the pod's interface was renamed", () => host.routes.setLink(5, "away"), () => host.routes.setLink(5, "calia")],
    ["the uplink was down", () => host.routes.setLink(2, "eth0", false), () => host.routes.setLink(2, "eth0")],
    ["the uplink was deleted", () => host.routes.removeLink(2), () => host.routes.setLink(9, "eth0")],
  ] as const)
    it(`revokes a connection that was denied while ${absence}`, async () => {
      host.flows.tracked = [flow(FRIEND, A), flow(OTHER, A)];
      leave();
      await change(UNFRIEND);
      await host.advance(30_000);
      comeBack();
      route();
      await host.advance(1000);
      assert.deepEqual(passingFlows(host), [flow(OTHER, A)]);
    });

  describe("with packets that took another route to a pod", () => {
    const own = { destination: `${A}/32`, device: 5 };
    const foreign = { destination: `${A}/32`, device: 2, via: "192.168.7.9" };
    const [allowed, denied] = [flow(FRIEND, A), flow("192.168.7.99", A)];
    const announce = async (kind: "route" | "route-removed", route: typeof own): Promise<void> => {
      host.routes.emit({ kind, route });
      await host.advance(1000);
    };

    it("ends the denied flows when the pod's route returns", async () => {
      await announce("route-removed", own);
      host.flows.tracked = [allowed, denied];
      await announce("route", own);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("ends the denied flows when another program withdraws its route", async () => {
      await announce("route", foreign);
      host.flows.tracked = [allowed, denied];
      await announce("route-removed", foreign);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("ends the denied flows when a route is withdrawn that is older than the pod", async () => {
      host.flows.tracked = [allowed, denied];
      await announce("route-removed", foreign);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("ends the denied flows when another plugin's pod regains a route whose removal went unseen", async () => {
      const pod = "10.65.0.4";
      const route = { destination: `${pod}/32`, device: 9 };
      const state = { up: true, running: true, flags: 0, mtu: 1500 };
      const link = { index: 9, name: "veth9", kind: "veth", parentNamespaceId: 0, ...state };
      host.routes.putRoute(route);
      host.routes.emit({ kind: "link", link }, { kind: "route", route });
      await change(workload("c", { ipv4_nets: [route.destination] }));
      await host.advance(60_000);
      host.flows.tracked = [allowed, flow(OTHER, pod)];
      await announce("route", route);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("ends the denied flows when a device is deleted that has kept one of two similar routes", async () => {
      host.routes.setLink(9, "tun0");
      const wide = { destination: "10.65.0.0/24", device: 9, table: 52 };
      await announce("route", wide);
      await announce("route", wide);
      await announce("route-removed", wide);
      host.flows.tracked = [allowed, denied];
      host.routes.removeLink(9);
      await host.advance(1000);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    for (const [end, leave] of [
      ["goes down", () => host.routes.setLink(9, "tun0", false)],
      ["is deleted", () => host.routes.removeLink(9)],
    ] as const)
      it(`ends the denied flows when the device of another program's route ${end}`, async () => {
        host.routes.setLink(9, "tun0");
        await announce("route", { ...own, device: 9 });
        host.flows.tracked = [allowed, denied];
        leave();
        await host.advance(1000);
        assert.deepEqual(passingFlows(host), [allowed]);
      });

    it("ends the denied flows when the removal of a route in another table follows that of its device", async () => {
      host.flows.tracked = [allowed, denied];
      const route = { ...own, device: 9, table: 52 };
      await announce("route-removed", route);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("walks no flows for a device that diverts nothing", async () => {
      host.routes.setLink(9, "tun0");
      await announce("route", foreign);
      const before = walks();
      host.routes.removeLink(9);
      await host.advance(1000);
      assert.equal(walks(), before);
    });

    it("ends the denied flows when the kernel has dropped the routes' notifications", async () => {
      host.flows.tracked = [allowed, denied];
      host.routes.dropNotifications();
      await host.advance(1000);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("walks no flows for routes that cannot override the pod's own", async () => {
      const before = walks();
      host.routes.setLink(9, "tun0");
      const routes = [
        { destination: "10.65.0.0/24", device: 9 },
        { destination: "0.0.0.0/0", device: 9 },
        { destination: "10.66.0.0/24", device: 9, table: 52 },
      ];
      for (const route of routes) await announce("route", route);
      host.routes.removeLink(9);
      for (const route of routes) await announce("route-removed", route);
      assert.equal(walks(), before);
    });

    it("walks no flows for the rules that a network plugin gives each pod", async () => {
      const before = walks();
      host.routes.emit({ kind: "rule", rule: { source: `${A}/32`, destination: "0.0.0.0/0", table: 2 } });
      host.routes.emit({ kind: "rule", rule: { source: "0.0.0.0/0", destination: `${A}/32`, table: 254 } });
      await host.advance(1000);
      assert.equal(walks(), before);
    });

    it("walks no flows when a pod's own interface changes or is deleted", async () => {
      await announce("route", own);
      const before = walks();
      host.routes.setLink(5, "calia", true, 1400);
      await host.advance(1000);
      host.routes.removeLink(5);
      await host.advance(1000);
      assert.equal(walks(), before);
    });

    it("walks no flows when an uplink with routes to many nodes gains an address", async () => {
      for (let i = 0; i <= 2 * MAX_ROUTES_PER_DEVICE; i++)
        await announce("route", { ...foreign, destination: `10.65.${i + 1}.0/24` });
      const before = walks();
      host.routes.addAddress(2, "192.168.7.100/24");
      await host.advance(1000);
      assert.equal(walks(), before);
    });

    it("ends the denied flows when a device with more routes than it remembers is deleted", async () => {
      host.routes.setLink(9, "tun0");
      for (let i = 0; i <= MAX_ROUTES_PER_DEVICE; i++)
        await announce("route", { destination: `172.16.${i}.0/24`, device: 9 });
      await announce("route", { ...own, device: 9 });
      host.flows.tracked = [allowed, denied];
      host.routes.removeLink(9);
      await host.advance(1000);
      assert.deepEqual(passingFlows(host), [allowed]);
    });

    it("walks no flows for a route that only comes, or only goes", async () => {
      const before = walks();
      await announce("route", own);
      host.routes.removeLink(5);
      await announce("route-removed", own);
      assert.equal(walks(), before);
    });
  });

  for (const parts of [1, 2])
    it(`revokes a connection among more changes than it remembers, in ${parts} message(s)`, async () => {
      const added = (part: number) =>
        Array.from({ length: MAX_CHANGES / parts }, (_, i) => `172.${16 + part}.${i >> 8}.${i & 255}/32`);
      const rest = parts === 2 ? [ipSetDelta("friends", added(1), [])] : [];
      host.flows.tracked = [flow(FRIEND, A), flow(OTHER, A)];
      await change(ipSetDelta("friends", added(0), [`${FRIEND}/32`]), ...rest);
      assert.deepEqual(passingFlows(host), [flow(OTHER, A)]);
    });

  it("walks no flows for a new interface", async () => {
    const before = walks();
    host.routes.setLink(7, "veth7", false);
    host.routes.setLink(7, "veth7");
    await host.advance(30_000);
    assert.equal(walks(), before);
  });

  it("revokes a pod's BGP connections that leave the pod network, only in BGP mode", async () => {
    const [remotePod, nodeInPodCidr] = ["10.65.1.2", "10.65.1.1"];
    const to = (destination: string, port: number): ConntrackFlow =>
      flow(A, destination, 40_000, {
        original: { source: A, destination, sourcePort: 40_000, destinationPort: port },
        reply: { source: destination, destination: A, sourcePort: port, destinationPort: 40_000 },
      });
    const kept = [to(OTHER, 80), to(remotePod, 179)];
    const all = [...kept, to(OTHER, 179), to(OTHER, 1790), to(nodeInPodCidr, 179)];
    for (const isBgp of [false, true]) {
      await dataplane.stop();
      host.flows.tracked = [...all];
      dataplane = host.start({ ...(isBgp && { NetworkingMode: "BGP" }) });
      await change(
        {
          msg: "HostMetadataUpdate",
          hostname: "remote",
          ipv4_addr: nodeInPodCidr,
          ipv6_addr: "",
          asnumber: "",
          pod_cidrs: ["10.65.1.0/24"],
        },
        {
          msg: "GlobalBGPConfigUpdate",
          service_cluster_cidrs: [],
          service_external_cidrs: [],
          service_loadbalancer_cidrs: [],
          listen_port: 1790,
        },
        ...INITIAL_MESSAGES,
      );
      assert.deepEqual(passingFlows(host), isBgp ? kept : all);
    }
  });

  it("does not read conntrack when it is disabled", async () => {
    await dataplane.stop();
    const { dumpCount } = host.flows;
    dataplane = host.start({ TerminateDeniedConnections: "false" });
    await change(...INITIAL_MESSAGES);
    await change(UNFRIEND, policy(P, []));
    assert.equal(host.flows.dumpCount, dumpCount);
  });

  it("does not read conntrack for a staged policy, an unused set or an unchanged endpoint", async () => {
    const { dumpCount } = host.flows;
    await change(policy(policyId("sgnp/trial"), [rule("deny")]), ipSet("new", "NET"), INITIAL_MESSAGES[3]);
    assert.equal(host.flows.dumpCount, dumpCount);
  });

  for (const [name, message] of [
    ["a set member's removal", UNFRIEND],
    ["a policy update", policy(P, [rule("allow", { src_net: [`${OTHER}/32`] })])],
  ] as const)
    it(`evaluates only the flows that ${name} affects`, async () => {
      // Policy denies the flow to b, so it would end if it were evaluated.
      const kept = [flow(OTHER, A), flow(OTHER, B)];
      host.flows.tracked = [flow(FRIEND, A), ...kept];
      await change(message);
      assert.deepEqual(passingFlows(host), kept);
    });

  for (const [name, message] of [
    ["a replaced set", ipSet("friends", "NET", `${OTHER}/32`)],
    ["an endpoint's new policy list", workload("a", { ipv4_nets: [`${A}/32`], profile_ids: ["open"] })],
    ["a profile update", profile("open", [], [])],
  ] as const)
    it(`terminates a flow that ${name} denies`, async () => {
      host.flows.tracked = [message.msg === "ActiveProfileUpdate" ? flow(A, FRIEND) : flow(FRIEND, A)];
      await change(message);
      assert.deepEqual(passingFlows(host), []);
    });

  it("terminates flows to any local address but DNS when a denied nodes peer starts to select this node", async () => {
    const local = "172.17.0.1";
    await dataplane.stop();
    host.routes.setLink(7, "docker0");
    host.routes.addAddress(7, `${local}/16`);
    host.routes.putRoute({ destination: `${local}/32`, device: 7, type: "local", table: 255, metric: 0 });
    dataplane = host.start({ DefaultEndpointToHostAction: "ACCEPT" });
    await change(...INITIAL_MESSAGES, ipSet("node:x", "NET"));
    await change(profile("open", [], [rule("deny", { dst_ip_set_ids: ["node:x"] }), rule("allow")]));
    const { original, reply } = flow(A, local);
    const dns = { original: { ...original, destinationPort: 53 }, reply: { ...reply, sourcePort: 53 } };
    const kept = [flow(A, local, 40_000, dns), flow(A, FRIEND)];
    host.flows.tracked = [flow(A, local), ...kept];
    await change(ipSetDelta("node:x", [LOCAL_NODE_MEMBER], []));
    assert.deepEqual(passingFlows(host), kept);
  });

  it("distinguishes flows that differ only in their source port", async () => {
    host.flows.tracked = [flow(FRIEND, A, 40_000), flow(FRIEND, A, 40_001), flow(FRIEND, A, 40_002)];
    await change(
      policy(P, [rule("allow", { protocol: { name: "tcp" }, src_ports: [{ first: 40_001, last: 40_001 }] })]),
    );
    assert.deepEqual(passingFlows(host), [flow(FRIEND, A, 40_001)]);
  });

  it("shares conntrack reads among edits of a network set, and acknowledges each mark after its flows have ended", async () => {
    const peer = (i: number): string => `172.16.0.${i}`;
    const peers = Array.from({ length: 100 }, (_, i) => peer(i));
    await change(ipSetDelta("friends", peers));
    host.flows.tracked = peers.map((address) => flow(address, A));
    const { dumpCount } = host.flows;
    for (const [i, address] of peers.entries()) {
      await host.send(dataplane, ipSetDelta("friends", [], [address]), REDEFINED);
      dataplane.mark(i);
      await host.advance(50);
      const acknowledged = host.applied.at(-1) ?? -1;
      assert.ok(passingFlows(host).length <= peers.length - 1 - acknowledged, `mark ${acknowledged} was early`);
      assert.ok(i - acknowledged <= 10, `mark ${acknowledged + 1} is starved`);
    }
    assert.ok(host.flows.dumpCount - dumpCount <= 21);
  });

  it("retries a failed termination and withholds the mark until it succeeds", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    host.flows.failing = "*";
    await host.send(dataplane, DENY_ALL);
    dataplane.mark(1);
    await host.advance(10_000);
    assert.deepEqual(host.applied, []);
    host.flows.failing = undefined;
    await host.advance(30_000);
    assert.deepEqual([host.applied, passingFlows(host)], [[1], []]);
  });

  it("terminates flows after a restart, but not on the basis of saved state", async () => {
    await dataplane.stop();
    host.flows.tracked = [flow(FRIEND, A), flow(OTHER, A)];
    dataplane = host.start();
    dataplane.setInputs?.({ isStale: true, isInSync: false });
    await change(...INITIAL_MESSAGES, ipSet("friends", "NET"));
    assert.equal(passingFlows(host).length, 2);
    await change(ipSet("friends", "NET", `${OTHER}/32`));
    dataplane.setInputs?.({ isStale: false, isInSync: true });
    await host.advance(1000);
    assert.deepEqual(passingFlows(host), [flow(OTHER, A)]);
  });

  it("holds denied flows and acknowledges after a restart with a source that cannot follow pods", async () => {
    await dataplane.stop();
    host.flows.tracked = [flow(FRIEND, A)];
    dataplane = host.start();
    dataplane.setInputs?.({ isStale: true, isInSync: true });
    await change(...INITIAL_MESSAGES, DENY_ALL);
    dataplane.mark(7);
    await host.advance(100_000);
    assert.deepEqual([passingFlows(host), held().length, host.applied.at(-1)], [[], 2, 7]);
  });

  it("blocks an open TCP connection beyond its first keepalive probe, and does not block a closed one", async () => {
    host.flows.tracked = [
      flow(FRIEND, A, 40_000),
      flow(FRIEND, A, 40_001, { tcp: { sawHandshake: true, isClosed: true } }),
      flow(FRIEND, A, 40_002, { protocol: 17 }),
    ];
    await change(UNFRIEND);
    assert.deepEqual([host.flows.tracked, blocked().length], [[flow(FRIEND, A)], 4]);
    const advanceMinutes = async (minutes: number): Promise<void> => {
      for (let i = 0; i < minutes; i++) {
        await host.clock.advance(60_000);
        await host.settle();
      }
    };
    await advanceMinutes(130);
    assert.deepEqual(blocked().sort(), [`tcp . ${A} . 80 . ${FRIEND} . 40000`, `tcp . ${FRIEND} . 40000 . ${A} . 80`]);
    await advanceMinutes(60);
    assert.deepEqual([host.flows.tracked, blocked()], [[], []]);
  });

  it("holds a denied connection for 30 s with its entry, and lets it go on if policy allows it again", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    await host.send(dataplane, DENY_ALL);
    await host.advance(30_000);
    assert.deepEqual([passingFlows(host), held().length], [[], 2]);
    await change(ALLOW_FRIENDS);
    assert.deepEqual([passingFlows(host), blocked(), held()], [[flow(FRIEND, A)], [], []]);
  });

  it("resets a connection that stays denied, although further changes find it again", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    for (let port = 1; port <= 40; port++)
      await change(policy(P, [rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: port, last: port }] })]));
    assert.deepEqual([blocked().length, held()], [2, []]);
    await change(ALLOW_FRIENDS);
    assert.deepEqual([host.flows.tracked, blocked()], [[], []]);
  });

  it("releases a relabeled peer's connection without waiting for the next sweep", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    await change(UNFRIEND);
    assert.deepEqual(passingFlows(host), []);
    await change(BEFRIEND);
    assert.deepEqual(passingFlows(host), [flow(FRIEND, A)]);
  });

  it("resets no connection while it may be missing the policy that allows it", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    await change(DENY_ALL);
    dataplane.setInputs?.({ isStale: true });
    await host.advance(60_000);
    assert.equal(held().length, 2);
    dataplane.setInputs?.({ isStale: false, isInSync: true });
    await host.advance(1000);
    assert.deepEqual([blocked().length, held()], [2, []]);
  });

  it("deletes the entry of an offloaded connection at once, because it bypasses the blocklist", async () => {
    host.flows.tracked = [flow(FRIEND, A, 40_000, { status: 0x4000 })];
    await change(DENY_ALL);
    assert.deepEqual([host.flows.tracked, held().length], [[], 2]);
  });

  for (const names of [["calico-blocklist"], ["calico", "calico-blocklist"]])
    it(`restores the blocks after another process has deleted ${names.join(" and ")}`, async () => {
      host.flows.tracked = [flow(FRIEND, A)];
      await change(DENY_ALL);
      await host.editAndNotify((transaction) => {
        for (const name of names) transaction.deleteTable({ family: "ip", name });
      });
      await host.advance(1000);
      assert.deepEqual([passingFlows(host), held().length], [[], 2]);
    });

  for (const TerminateDeniedConnections of ["true", "false"])
    it(`decides the held connections of its previous run (revocation: ${TerminateDeniedConnections})`, async () => {
      host.flows.tracked = [flow(FRIEND, A), flow(OTHER, A)];
      await change(DENY_ALL);
      await dataplane.stop();
      dataplane = host.start({ TerminateDeniedConnections });
      dataplane.setInputs?.({ isStale: true, isInSync: false });
      await change(...INITIAL_MESSAGES, DENY_ALL);
      await host.advance(100_000);
      assert.deepEqual([passingFlows(host), held().length], [[], 4]);
      await change(ALLOW_FRIENDS, UNFRIEND);
      dataplane.setInputs?.({ isStale: false, isInSync: true });
      await host.advance(1000);
      assert.deepEqual([passingFlows(host), held().length], [[flow(OTHER, A)], 2]);
      await host.advance(200_000);
      assert.deepEqual([passingFlows(host), blocked().length, held()], [[flow(OTHER, A)], 2, []]);
    });

  for (const protocol of [6, 17, 132])
    describe(`a flow of protocol ${protocol} that a previous run blocked, and that conntrack has forgotten`, () => {
      const restart = async (settings = {}): Promise<void> => {
        await dataplane.stop();
        dataplane = host.start(settings);
      };

      beforeEach(async () => {
        host.flows.tracked = [flow(FRIEND, A, 40_000, { protocol })];
        await change(DENY_ALL);
        host.flows.tracked = [];
      });

      for (const TerminateDeniedConnections of ["true", "false"])
        it(`is released when policy allows it again (revocation: ${TerminateDeniedConnections})`, async () => {
          for (let i = 0; i < 2; i++) {
            await restart({ TerminateDeniedConnections });
            // Pod a may open the opposite flow all along.
            await change(...INITIAL_MESSAGES, DENY_ALL);
            assert.equal(blocked().length, 2);
          }
          await change(ALLOW_FRIENDS);
          assert.deepEqual(blocked(), []);
        });

      it("is released if policy allowed it while the agent was down, but not on the basis of saved state", async () => {
        await restart();
        dataplane.setInputs?.({ isStale: true, isInSync: false });
        await change(...INITIAL_MESSAGES);
        assert.equal(blocked().length, 2);
        dataplane.setInputs?.({ isStale: false, isInSync: true });
        await host.advance(1000);
        assert.deepEqual(blocked(), []);
      });
    });

  it("ends a remote pod's flows within 15 s of its change, with at most 10 walks a minute and no late mark", async () => {
    const peer = (i: number): string => `172.16.0.${i}`;
    const peers = Array.from({ length: 240 }, (_, i) => peer(i));
    await change(ipSetDelta("friends", peers));
    host.flows.tracked = peers.map((address) => flow(address, A));
    const before = walks();
    for (const [i, address] of peers.entries()) {
      await host.send(dataplane, ipSetDelta("friends", [], [address]));
      dataplane.mark(i);
      await host.advance(250);
      assert.equal(host.applied.at(-1), i);
      assert.ok(passingFlows(host).length <= peers.length - 1 - i + 14 * 4, `a flow outlived change ${i} by 14 s`);
    }
    assert.ok(walks() - before <= 10);
    await host.advance(14_000);
    assert.deepEqual(passingFlows(host), []);
  });

  it("ends the flows of a relabeled local pod before its mark, even just after a sweep", async () => {
    await change(ipSetDelta("friends", [`${B}/32`]), workload("b", { ipv4_nets: [`${B}/32`], profile_ids: ["open"] }));
    await change(UNFRIEND);
    host.flows.tracked = [flow(B, A)];
    await host.send(dataplane, ipSetDelta("friends", [], [`${B}/32`]));
    assert.deepEqual(passingFlows(host), []);
  });

  it("does not make a new local pod wait for a walk", async () => {
    const { dumpCount } = host.flows;
    const id = policyId("np/default/new");
    await change(
      ipSetDelta("friends", ["10.65.0.4/32"]),
      policy(id, []),
      workload("c", { ipv4_nets: ["10.65.0.4/32"], tiers: [tier("default", [id])] }),
    );
    assert.equal(host.flows.dumpCount, dumpCount);
  });

  it("reads conntrack in a cluster without policy only for a host endpoint, or when the first policy arrives", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    const { dumpCount } = host.flows;
    await change({ msg: "UnknownPodsUpdate", areAllowed: true }, DENY_ALL);
    assert.equal(host.flows.dumpCount, dumpCount);
    await change(hostEndpoint("uplink", { name: "eth0" }));
    assert.equal(host.flows.dumpCount, dumpCount + 1);
    await change({ msg: "HostEndpointRemove", id: "uplink" });
    await change({ msg: "UnknownPodsUpdate", areAllowed: false });
    assert.deepEqual([host.flows.dumpCount, passingFlows(host)], [dumpCount + 2, []]);
  });

  it("sweeps released addresses while it runs on saved state", async () => {
    await dataplane.stop();
    host.flows.tracked = [flow(FRIEND, A)];
    dataplane = host.start();
    dataplane.setInputs?.({ isStale: true, isInSync: false });
    await change(...INITIAL_MESSAGES, { msg: "AddressesReleased", addresses: [FRIEND], reassigned: [] });
    assert.deepEqual(host.flows.tracked, []);
  });
});
