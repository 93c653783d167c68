import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import * as build from "../../testing/messages.ts";

const [NODE, SERVER, BACKEND, FRIEND, POD] = [
  "192.168.7.1",
  "192.168.7.20",
  "192.168.7.21",
  "192.168.7.2",
  "10.65.0.2",
];
const P = build.policyId("np/default/p");
/** The pod allows ingress from the members of an IP set. */
const INITIAL_MESSAGES = [
  build.ipSet("friends", "NET", `${FRIEND}/32`),
  build.policy(P, [build.rule("allow", { src_ip_set_ids: ["friends"] })]),
  build.profile("open", [], [build.rule("allow")]),
  build.workload("a", { ipv4_nets: [`${POD}/32`], profile_ids: ["open"], tiers: [build.tier("default", [P])] }),
  build.IN_SYNC,
] as const;
const UNFRIEND = build.ipSetDelta("friends", [], [`${FRIEND}/32`]);
const BEFRIEND = build.ipSetDelta("friends", [`${FRIEND}/32`], []);

function connection(from: string, to: string, fields: Partial<ConntrackFlow> = {}): ConntrackFlow {
  return {
    family: 4,
    protocol: 6,
    original: { source: from, destination: to, sourcePort: 40_000, destinationPort: 443 },
    reply: { source: to, destination: from, sourcePort: 443, destinationPort: 40_000 },
    // IPS_SEEN_REPLY and IPS_ASSURED.
    status: 6,
    tcp: { sawHandshake: true, isClosed: false },
    mark: 0,
    zone: 0,
    ...fields,
  };
}

describe("revocation", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  const notices = () => host.status?.notices?.map(({ message }) => message) ?? [];
  const change = async (...messages: readonly ToDataplane[]) => {
    await host.send(dataplane, ...messages);
    await host.advance(1000);
  };
  const restart = async (settings = {}) => {
    await dataplane.stop();
    dataplane = host.start(settings);
  };

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.addAddress(2, `${NODE}/24`);
    host.routes.setLink(5, "calia");
    host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
    dataplane = host.start();
    await change(...INITIAL_MESSAGES);
    await host.advance(15_000);
  });

  it("walks conntrack for no change of policy, peers or address owners", async () => {
    host.flows.tracked = [connection(FRIEND, POD)];
    const { dumpCount } = host.flows;
    for (let round = 0; round < 30; round++) {
      await change(UNFRIEND, build.policy(P, []), { msg: "AddressNotices", owned: [], vacant: ["10.65.1.2"] });
      await change(BEFRIEND, INITIAL_MESSAGES[1], { msg: "AddressNotices", owned: ["10.65.1.2"], vacant: [] });
    }
    assert.deepEqual([host.flows.dumpCount, host.flows.tracked.length], [dumpCount, 1]);
  });

  it("does not read conntrack when it is turned off", async () => {
    await restart({ TerminateDeniedConnections: "false" });
    const { dumpCount } = host.flows;
    await change(...INITIAL_MESSAGES);
    await change(UNFRIEND);
    assert.equal(host.flows.dumpCount, dumpCount);
  });

  it("withholds the mark until it has listed the connections to keep", async () => {
    await restart();
    host.flows.failing = "*";
    await change(...INITIAL_MESSAGES);
    dataplane.mark(7);
    await host.advance(10_000);
    assert.deepEqual(host.applied, []);
    host.flows.failing = undefined;
    await host.advance(30_000);
    assert.deepEqual(host.applied, [7]);
  });

  it("reports a denied connection that a flowtable forwards", async () => {
    await restart();
    host.flows.tracked = [connection(FRIEND, POD, { status: 0x4006 })];
    await change(...INITIAL_MESSAGES);
    assert.deepEqual(notices(), []);
    await change(UNFRIEND);
    assert.match(notices().join(), /192.168.7.2 to 10.65.0.2.*flowtable/);
  });

  describe("with a host endpoint that denies the agent's server", () => {
    const watch = connection(NODE, SERVER);
    const deny = () => change(build.hostEndpoint("uplink", { name: "eth0" }));

    beforeEach(async () => {
      host.flows.tracked = [watch];
      const server = {
        address: SERVER,
        port: 443,
        role: "the API server",
        acceptsPodRoutes: false,
        mayBeService: false,
      };
      dataplane.setInputs?.({ controlAddresses: [server] });
      await host.advance(1000);
    });

    it("names the backend of a Service, which is what a rule must allow", async () => {
      host.flows.tracked = [{ ...watch, reply: { ...watch.reply, source: BACKEND, sourcePort: 8443 }, status: 0x26 }];
      await deny();
      assert.match(notices().join(), /the API server at 192.168.7.21:8443/);
    });

    it("reports the connection until the correction, with one walk a minute", async () => {
      await deny();
      const { dumpCount } = host.flows;
      for (let minute = 0; minute < 15; minute++) {
        await host.advance(60_000);
        assert.match(notices().join(), /the API server at 192.168.7.20:443/);
      }
      assert.ok(host.flows.dumpCount - dumpCount <= 16);
      await change({ msg: "HostEndpointRemove", id: "uplink" });
      assert.deepEqual(notices(), []);
    });

    it("stops reporting when the last policy is deleted", async () => {
      await deny();
      await change({ msg: "HostEndpointRemove", id: "uplink" }, { msg: "UnknownPodsUpdate", areAllowed: true });
      assert.deepEqual(notices(), []);
    });

    it("keeps reporting, and backs off, while conntrack cannot be read", async () => {
      await deny();
      const { dumpCount } = host.flows;
      host.flows.failing = "*";
      await host.advance(90_000);
      assert.equal(notices().length, 1);
      assert.ok(host.flows.dumpCount - dumpCount < 20);
    });

    it("stops reporting and walking within a minute after the connection has closed", async () => {
      await deny();
      host.flows.tracked = [];
      await host.advance(60_000);
      const { dumpCount } = host.flows;
      await host.advance(180_000);
      assert.deepEqual([notices(), host.flows.dumpCount], [[], dumpCount]);
    });
  });
});
