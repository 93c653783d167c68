import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import { LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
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

const ENABLED = { TerminateDeniedConnections: "true" };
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
  const blocked = (): string[] => [
    ...(host.nft.readTable("ip", "calico-blocklist")?.sets.get("blocked-flows")?.elements ?? []),
  ];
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
    dataplane = host.start(ENABLED);
    await change(...INITIAL_MESSAGES);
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
    assert.deepEqual([host.flows.tracked.length, notices()], [1, ["ConnectionsKept"]]);
    await host.advance(600_000);
    assert.deepEqual(notices(), []);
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
      dataplane = host.start({ ...ENABLED, ...(isBgp && { NetworkingMode: "BGP" }) });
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
      assert.deepEqual(host.flows.tracked, isBgp ? kept : all);
    }
  });

  it("does not read conntrack when it is disabled", async () => {
    await dataplane.stop();
    const { dumpCount } = host.flows;
    dataplane = host.start();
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
      assert.deepEqual(host.flows.tracked, kept);
    });

  for (const [name, message] of [
    ["a replaced set", ipSet("friends", "NET", `${OTHER}/32`)],
    ["an endpoint's new policy list", workload("a", { ipv4_nets: [`${A}/32`], profile_ids: ["open"] })],
    ["a profile update", profile("open", [], [])],
  ] as const)
    it(`terminates a flow that ${name} denies`, async () => {
      host.flows.tracked = [message.msg === "ActiveProfileUpdate" ? flow(A, FRIEND) : flow(FRIEND, A)];
      await change(message);
      assert.deepEqual(host.flows.tracked, []);
    });

  it("terminates flows to any local address but DNS when a denied nodes peer starts to select this node", async () => {
    const local = "172.17.0.1";
    await dataplane.stop();
    host.routes.setLink(7, "docker0");
    host.routes.addAddress(7, `${local}/16`);
    host.routes.putRoute({ destination: `${local}/32`, device: 7, type: "local", table: 255, metric: 0 });
    dataplane = host.start({ ...ENABLED, DefaultEndpointToHostAction: "ACCEPT" });
    await change(...INITIAL_MESSAGES, ipSet("node:x", "NET"));
    await change(profile("open", [], [rule("deny", { dst_ip_set_ids: ["node:x"] }), rule("allow")]));
    const { original, reply } = flow(A, local);
    const dns = { original: { ...original, destinationPort: 53 }, reply: { ...reply, sourcePort: 53 } };
    const kept = [flow(A, local, 40_000, dns), flow(A, FRIEND)];
    host.flows.tracked = [flow(A, local), ...kept];
    await change(ipSetDelta("node:x", [LOCAL_NODE_MEMBER], []));
    assert.deepEqual(host.flows.tracked, kept);
  });

  it("distinguishes flows that differ only in their source port", async () => {
    host.flows.tracked = [flow(FRIEND, A, 40_000), flow(FRIEND, A, 40_001), flow(FRIEND, A, 40_002)];
    await change(
      policy(P, [rule("allow", { protocol: { name: "tcp" }, src_ports: [{ first: 40_001, last: 40_001 }] })]),
    );
    assert.deepEqual(host.flows.tracked, [flow(FRIEND, A, 40_001)]);
  });

  it("shares conntrack reads under churn, and acknowledges each mark after its flows have ended", async () => {
    const peer = (i: number): string => `172.16.0.${i}`;
    const peers = Array.from({ length: 100 }, (_, i) => peer(i));
    await change(ipSetDelta("friends", peers));
    host.flows.tracked = peers.map((address) => flow(address, A));
    const { dumpCount } = host.flows;
    for (const [i, address] of peers.entries()) {
      await host.send(dataplane, ipSetDelta("friends", [], [address]));
      dataplane.mark(i);
      await host.advance(50);
      const acknowledged = host.applied.at(-1) ?? -1;
      assert.ok(host.flows.tracked.length <= peers.length - 1 - acknowledged, `mark ${acknowledged} was early`);
      assert.ok(i - acknowledged <= 10, `mark ${acknowledged + 1} is starved`);
    }
    assert.ok(host.flows.dumpCount - dumpCount <= 21);
  });

  it("retries a failed termination and withholds the mark until it succeeds", async () => {
    host.flows.tracked = [flow(FRIEND, A)];
    host.flows.failing = "*";
    await host.send(dataplane, UNFRIEND);
    dataplane.mark(1);
    await host.advance(10_000);
    assert.deepEqual(host.applied, []);
    host.flows.failing = undefined;
    await host.advance(30_000);
    assert.deepEqual([host.applied, host.flows.tracked], [[1], []]);
  });

  it("terminates flows after a restart, but not on the basis of saved state", async () => {
    await dataplane.stop();
    host.flows.tracked = [flow(FRIEND, A), flow(OTHER, A)];
    dataplane = host.start(ENABLED);
    dataplane.setInputs?.({ isStale: true });
    await change(...INITIAL_MESSAGES, ipSet("friends", "NET"));
    assert.equal(host.flows.tracked.length, 2);
    await change(ipSet("friends", "NET", `${OTHER}/32`));
    dataplane.setInputs?.({ isStale: false });
    await host.advance(1000);
    assert.deepEqual(host.flows.tracked, [flow(OTHER, A)]);
  });

  it("blocks an open TCP connection beyond its first keepalive probe, and does not block a closed one", async () => {
    host.flows.tracked = [
      flow(FRIEND, A, 40_000),
      flow(FRIEND, A, 40_001, { tcp: { sawHandshake: true, isClosed: true } }),
      flow(FRIEND, A, 40_002, { protocol: 17 }),
    ];
    await change(UNFRIEND);
    assert.deepEqual([host.flows.tracked, blocked().length], [[], 4]);
    const advanceMinutes = async (minutes: number): Promise<void> => {
      for (let i = 0; i < minutes; i++) {
        await host.clock.advance(60_000);
        await host.settle();
      }
    };
    await advanceMinutes(130);
    assert.deepEqual(blocked().sort(), [`tcp . ${A} . 80 . ${FRIEND} . 40000`, `tcp . ${FRIEND} . 40000 . ${A} . 80`]);
    await advanceMinutes(60);
    assert.deepEqual(blocked(), []);
  });
});
