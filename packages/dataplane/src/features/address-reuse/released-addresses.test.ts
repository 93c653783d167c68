import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { blocklistElements, passingFlows } from "../../testing/blocked-flows.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import {
  IN_SYNC,
  ipSet,
  ipSetDelta,
  policy,
  policyId,
  profile,
  rule,
  tier,
  workload,
  workloadRemove,
} from "../../testing/messages.ts";
import { EndpointStatuses } from "../endpoint-status/endpoint-statuses.ts";

const [LOCAL, X, Y] = ["10.65.0.2", "10.65.1.2", "10.65.1.3"];
const P = policyId("np/default/p");
/** The local pod allows ingress from the remote pods X and Y, and all egress. */
const INITIAL_MESSAGES = [
  ipSet("friends", "NET", `${X}/32`, `${Y}/32`),
  policy(P, [rule("allow", { src_ip_set_ids: ["friends"] })]),
  profile("open", [], [rule("allow")]),
  workload("a", { ipv4_nets: [`${LOCAL}/32`], profile_ids: ["open"], tiers: [tier("default", [P])] }),
  IN_SYNC,
] as const;
const UNFRIEND = ipSetDelta("friends", [], [`${X}/32`]);

function released(addresses: string[], reassigned: string[] = []): ToDataplane {
  return { msg: "AddressesReleased", addresses, reassigned };
}

function notice(state: "owned" | "vacant", address: string): ToDataplane {
  return { msg: "AddressNotices", owned: [], vacant: [], [state]: [address] };
}

/** Returns an established flow to the local pod. */
function flow(protocol: "tcp" | "udp", source: string): ConntrackFlow {
  return {
    family: 4,
    protocol: protocol === "tcp" ? 6 : 17,
    original: { source, destination: LOCAL, sourcePort: 40_000, destinationPort: 80 },
    reply: { source: LOCAL, destination: source, sourcePort: 80, destinationPort: 40_000 },
    status: 6,
    mark: 0,
    zone: 0,
    ...(protocol === "tcp" && { tcp: { sawHandshake: true, isClosed: false } }),
  };
}

describe("released addresses", () => {
  const [TCP, UDP, BYSTANDER] = [flow("tcp", X), flow("udp", X), flow("udp", Y)];
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  const blockedProtocols = (): string[] => {
    return [...new Set(blocklistElements(host).map((element) => element.slice(0, 3)))];
  };
  const start = async (settings = {}): Promise<void> => {
    // Revocation would end the same flows, and hide a missing sweep.
    dataplane = host.start({ TerminateDeniedConnections: "false", ...settings });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    host.flows.tracked = [TCP, UDP, BYSTANDER];
  };

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.setLink(5, "calia");
    host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
    await start();
  });

  it("deletes all flows of an address without an owner, after the sets have changed", async () => {
    const { flows, nft } = host;
    const [list, before] = [flows.flowsOf.bind(flows), nft.generation()];
    let generation = before;
    flows.flowsOf = (addresses) => {
      generation = nft.generation();
      return list(addresses);
    };
    await host.send(dataplane, UNFRIEND, released([X]));
    assert.ok(generation > before);
    assert.deepEqual([flows.tracked, blockedProtocols()], [[BYSTANDER], []]);
  });

  it("sweeps a small table within one apply, even if the kernel is slow to walk it", async (t) => {
    const { clock, flows } = host;
    const [list, now] = [flows.flowsOf.bind(flows), clock.monotonicMs.bind(clock)];
    flows.flowsOf = function* (addresses) {
      t.mock.method(clock, "monotonicMs", () => now() + 5);
      yield* list(addresses);
    };
    const applies = (): number => host.status?.counters.applies ?? 0;
    const before = applies();
    await host.send(dataplane, released([X]));
    await host.advance(100);
    assert.deepEqual([flows.tracked, applies() - before], [[BYSTANDER], 1]);
  });

  it("keeps only the connections that policy allows for the next owner", async () => {
    await host.send(dataplane, released([X], [X]));
    assert.deepEqual(host.flows.tracked, [TCP, BYSTANDER]);
  });

  it("keeps the allowed connections of an address outside the pod network, which may have been claimed falsely", async () => {
    const pool = (cidr: string): ToDataplane => ({
      msg: "IPAMPoolUpdate",
      id: "pool",
      pool: { cidr, masquerade: false, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
    });
    await host.send(dataplane, pool("10.65.0.0/24"), released([X]));
    assert.deepEqual(host.flows.tracked, [TCP, BYSTANDER]);
    await host.send(dataplane, pool("10.65.0.0/16"), released([X]));
    await host.advance(5000);
    assert.deepEqual(host.flows.tracked, [BYSTANDER]);
  });

  it("blocks a connection that policy denies for the next owner, so that the server cannot resume it", async () => {
    await host.send(dataplane, UNFRIEND, released([X], [X]));
    assert.deepEqual([passingFlows(host), blockedProtocols()], [[BYSTANDER], ["tcp"]]);
  });

  for (const [state, allowed] of [
    ["owned", [TCP, UDP, BYSTANDER]],
    ["vacant", [TCP, BYSTANDER]],
  ] as const)
    it(`a notice ends the denied flows of a remote address, and no allowed connection (${state})`, async () => {
      await host.send(dataplane, notice(state, X));
      assert.deepEqual(host.flows.tracked, allowed);
      await host.send(dataplane, UNFRIEND);
      await host.advance(15_000);
      assert.deepEqual(host.flows.tracked, allowed, "A change of the sets alone ends nothing");
      await host.send(dataplane, notice(state, X));
      const blocked = state === "owned" ? ["tcp", "udp"] : ["tcp"];
      assert.deepEqual([passingFlows(host), blockedProtocols()], [[BYSTANDER], blocked]);
    });

  it("keeps the allowed connections of a released address that moves to another host before its sweep", async () => {
    await host.send(dataplane, released(["10.65.9.1"]));
    await host.send(dataplane, released([X]));
    await host.send(dataplane, notice("owned", X));
    await host.advance(1000);
    assert.deepEqual(host.flows.tracked, [TCP, BYSTANDER]);
  });

  it("keeps the allowed flows of a local pod whose address a late notice calls vacant", async () => {
    await host.send(dataplane, notice("vacant", LOCAL));
    assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
  });

  it("walks conntrack at most 7 times a minute for notices, and does not delay a local release", async () => {
    const churnForAMinute = async (): Promise<number> => {
      for (let second = 0; second < 60; second++) {
        await host.send(dataplane, notice("vacant", `10.65.2.${second}`));
        await host.advance(1000);
      }
      return host.status?.counters.conntrackScans ?? 0;
    };
    const afterBurst = await churnForAMinute();
    const walks = (await churnForAMinute()) - afterBurst;
    assert.ok(walks === 6 || walks === 7, `${walks} walks`);
    await host.send(dataplane, released([X]));
    await host.advance(500);
    assert.deepEqual(host.flows.tracked, [BYSTANDER]);
  });

  it("judges every connection of an address that has more than one batch of them", async () => {
    host.flows.tracked = Array.from({ length: 2500 }, (_, i) => ({
      ...TCP,
      original: { ...TCP.original, sourcePort: 30_000 + i },
    }));
    await host.send(dataplane, UNFRIEND, released([X], [X]));
    await host.advance(1000);
    assert.equal(passingFlows(host).length, 0);
  });

  it("coalesces releases, until one of the addresses gets a new owner", async () => {
    await host.send(dataplane, released(["10.65.9.1"]));
    for (const message of [released([X]), released([Y]), released([], [X])]) await host.send(dataplane, message);
    assert.deepEqual([host.flows.tracked, host.flows.routesAtDeletion.length], [[TCP], 2]);
  });

  it("deletes only the denied flows when an address that is already clean gets an owner", async () => {
    await host.send(dataplane, released([], [X]));
    assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
    await host.send(dataplane, UNFRIEND, released([], [X]));
    await host.advance(1000);
    assert.deepEqual([passingFlows(host), blockedProtocols()], [[BYSTANDER], ["tcp", "udp"]]);
  });

  it("lifts the UDP blocks of a released address", async () => {
    await dataplane.stop();
    await start({ TerminateDeniedConnections: "true" });
    await host.send(dataplane, UNFRIEND);
    assert.deepEqual(blockedProtocols(), ["tcp", "udp"]);
    await host.send(dataplane, released([X]));
    await host.advance(500);
    assert.deepEqual(blockedProtocols(), ["tcp"]);
  });

  it("runs unrelated reconcilers only when they are due under remote churn", async (t) => {
    await dataplane.stop();
    await start({ EndpointStatusPathPrefix: "/run/calico" });
    const { mock } = t.mock.method(EndpointStatuses.prototype, "apply");
    const generation = host.nft.generation();
    for (let i = 0; i < 100; i++) {
      const address = `10.65.2.${i}`;
      await host.send(dataplane, i % 2 ? released([address], [address]) : ipSetDelta("friends", [`${address}/32`], []));
      await host.advance(100);
    }
    // The status files are checked every 10 s.
    assert.deepEqual([mock.callCount(), host.nft.generation() - generation], [1, 50]);
    assert.equal(host.status?.protection.workloads, 1);
    await host.send(dataplane, profile("open", [], []), released([X]));
    assert.equal(mock.callCount(), 2);
  });

  it("completes the postponed work when it stops", async () => {
    await host.send(dataplane, released([Y]));
    await host.send(dataplane, released([X]));
    assert.deepEqual(host.flows.tracked, [TCP, UDP]);
    await dataplane.stop();
    assert.deepEqual(host.flows.tracked, []);
  });

  describe("of a new pod that another CNI plugin attaches", () => {
    const NEW = "10.65.0.9";
    const outbound = (protocol: "tcp" | "udp"): ConntrackFlow => {
      const { original, reply, ...rest } = flow(protocol, NEW);
      return { ...rest, original: { ...original, destination: X }, reply: { ...reply, source: X } };
    };
    const [CONNECTION, LOOKUP] = [outbound("tcp"), outbound("udp")];
    const allowUnknownPods = (areAllowed: boolean): Promise<void> =>
      host.send(dataplane, { msg: "UnknownPodsUpdate", areAllowed });
    let index = 10;

    it("keeps the connections of an unknown pod that reuses the address while the cluster has no policy", async () => {
      await allowUnknownPods(true);
      host.flows.tracked = [CONNECTION, LOOKUP];
      const sandbox = { workload: "default/next", uid: "next", interface: "veth9", mac: "", addresses: [NEW] };
      const state = { isMirrorPodDue: false, endpoint: "none", isPublished: false } as const;
      await host.send(dataplane, { msg: "SandboxesUpdate", sandboxes: [{ ...sandbox, ...state }] }, released([NEW]));
      await host.advance(1000);
      assert.deepEqual(host.flows.tracked, [CONNECTION]);
    });

    /** Starts a pod with the address. Returns true if conntrack was searched before the pod's rules were written. */
    async function startPod(name: string, profiles = ["open"]): Promise<boolean> {
      const { flows, nft } = host;
      const veth = `veth${++index}`;
      const list = flows.flowsOf.bind(flows);
      const hasRules = (): boolean => nft.rules("ip", "calico").some(({ chain }) => chain.includes(veth));
      let hasWaited = false;
      flows.flowsOf = (addresses) => {
        hasWaited ||= !hasRules();
        return list(addresses);
      };
      host.routes.putLink({ index, name: veth, kind: "veth", up: true, running: true, flags: 0, mtu: 1500 });
      host.routes.putRoute({ destination: `${NEW}/32`, device: index });
      const pod = workload(name, { ipv4_nets: [`${NEW}/32`], profile_ids: profiles });
      const sandbox = { workload: pod.id.workload, uid: name, interface: veth, mac: "", addresses: [NEW] };
      const state = { isMirrorPodDue: false, endpoint: "datastore", isPublished: true } as const;
      await host.send(dataplane, { msg: "SandboxesUpdate", sandboxes: [{ ...sandbox, ...state }] }, pod);
      await host.advance(100);
      assert.ok(hasRules());
      return hasWaited;
    }

    async function restartWith(tracked: ConntrackFlow[]): Promise<void> {
      await dataplane.stop();
      host.flows.tracked = tracked;
      dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
    }

    it("does not delay an unused address, even while others await their sweep", async () => {
      for (const address of [Y, X]) await host.send(dataplane, released([address]));
      assert.equal(await startPod("new"), false);
    });

    it("does not delay a reused address that has been swept", async () => {
      await startPod("old");
      await host.send(dataplane, workloadRemove("old"), released([NEW]));
      await host.advance(1000);
      assert.equal(await startPod("new"), false);
    });

    it("deletes the denied flows that an unused address got before the pod was known", async () => {
      host.flows.tracked = [CONNECTION];
      assert.deepEqual([await startPod("new", []), passingFlows(host)], [false, []]);
    });

    for (const [owner, prepare] of Object.entries({
      "whose release has not been reported": async () => {
        await startPod("old");
        await host.send(dataplane, workloadRemove("old"));
      },
      "whose sweep is postponed": async () => {
        for (const address of [Y, NEW]) await host.send(dataplane, released([address]));
      },
      "on another host": () => host.send(dataplane, notice("vacant", NEW)),
      "on another host, whose notice awaits its sweep": async () => {
        for (const address of [Y, NEW]) await host.send(dataplane, notice("vacant", address));
      },
      "from before a restart": () => restartWith([LOOKUP]),
      "that the running scan has not reached": () => restartWith([...Array.from({ length: 1000 }, () => UDP), LOOKUP]),
      "that a failed scan missed": () => {
        host.flows.failing = "*";
        return restartWith([LOOKUP]);
      },
      "that came and went unseen before the first policy": async () => {
        await allowUnknownPods(true);
        host.flows.tracked = [LOOKUP];
        await allowUnknownPods(false);
      },
    }))
      it(`first deletes the flows of an owner ${owner}`, async () => {
        await prepare();
        host.flows.tracked = [CONNECTION, LOOKUP];
        assert.deepEqual([await startPod("new"), host.flows.tracked], [true, []]);
      });

    it("keeps the pod's own flows without policy, and its connections if the address is reused at once", async () => {
      await allowUnknownPods(true);
      host.flows.tracked = [CONNECTION, LOOKUP];
      assert.deepEqual([await startPod("old"), host.flows.tracked], [false, [CONNECTION, LOOKUP]]);
      await host.send(dataplane, workloadRemove("old"));
      await startPod("new");
      assert.deepEqual(host.flows.tracked, [CONNECTION]);
    });
  });

  it("retries a failure, and gives up with a warning if it persists", async () => {
    host.flows.failing = X;
    await host.send(dataplane, released([X]));
    assert.equal(host.status?.phase, "retrying");
    host.flows.failing = Y;
    await host.advance(1000);
    assert.deepEqual(host.flows.tracked, [BYSTANDER]);
    await host.send(dataplane, released([Y]));
    await host.advance(10_000);
    assert.equal(host.logs.filter((line) => line.includes("Gave up deleting conntrack entries")).length, 1);
    assert.equal(host.status?.phase, "in-sync");
  });
});
