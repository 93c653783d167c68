import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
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

for (const hasRevocation of [true, false])
  describe(`released addresses ${hasRevocation ? "with" : "without"} revocation`, () => {
    const [TCP, UDP, BYSTANDER] = [flow("tcp", X), flow("udp", X), flow("udp", Y)];
    /** The longest time for which a sweep is postponed. */
    const sweepMs = hasRevocation ? 60_000 : 5000;
    let host: FakeHost;
    let dataplane: InspectableDataplane;
    const walks = () => host.status?.counters.conntrackScans ?? 0;
    const skip = async (durationMs: number) => {
      await host.clock.advance(durationMs);
      await host.settle();
    };
    const start = async (settings = {}): Promise<void> => {
      dataplane = host.start({ TerminateDeniedConnections: String(hasRevocation), ...settings });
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

    it("deletes the flows of an address without an owner, but not an allowed open connection", async () => {
      const closed = { ...TCP, tcp: { sawHandshake: true, isClosed: true } };
      const unanswered = { ...TCP, status: 0 };
      host.flows.tracked.push(closed, unanswered);
      await host.send(dataplane, released([X]));
      assert.deepEqual(host.flows.tracked, [TCP, BYSTANDER]);
    });

    it("sweeps after the sets have changed", async () => {
      const { flows, nft } = host;
      const [list, before] = [flows.flowsOf.bind(flows), nft.generation()];
      let generation = before;
      flows.flowsOf = (addresses) => {
        generation = nft.generation();
        return list(addresses);
      };
      await host.send(dataplane, UNFRIEND, released([X]));
      assert.ok(generation > before);
      // The rules need the entry of a denied connection to stop it.
      assert.deepEqual(flows.tracked, hasRevocation ? [TCP, BYSTANDER] : [BYSTANDER]);
    });

    it("needs no second apply for a sweep", async () => {
      const applies = (): number => host.status?.counters.applies ?? 0;
      const before = applies();
      await host.send(dataplane, released([X]));
      await host.advance(100);
      assert.deepEqual([host.flows.tracked, applies() - before], [[TCP, BYSTANDER], 1]);
    });

    it("keeps the flows that policy allows for the next owner on another host", async () => {
      await host.send(dataplane, released([X], [X]));
      await skip(sweepMs);
      assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
    });

    it("keeps the allowed flows of a released address that moves to another host before its sweep", async () => {
      await host.send(dataplane, released(["10.65.9.1"]));
      await host.send(dataplane, released([X]));
      await host.send(dataplane, notice("owned", X));
      await skip(sweepMs);
      assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
    });

    it("keeps the allowed flows of a local pod whose address a late notice calls vacant", async () => {
      await host.send(dataplane, notice("vacant", LOCAL));
      await skip(sweepMs);
      assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
    });

    it("keeps only the open connections of an address that passes directly to a local pod", async () => {
      await host.send(dataplane, released([LOCAL], [LOCAL]));
      assert.deepEqual(host.flows.tracked, [TCP]);
    });

    it("coalesces the releases that follow a sweep", async () => {
      const before = walks();
      for (const address of ["10.65.9.1", X, Y]) await host.send(dataplane, released([address]));
      await skip(sweepMs - 500);
      assert.deepEqual(host.flows.tracked, [TCP, UDP, BYSTANDER]);
      await host.advance(500);
      assert.deepEqual([host.flows.tracked, walks() - before], [[TCP], 2]);
    });

    it("runs unrelated reconcilers only when they are due under remote churn", async (t) => {
      await dataplane.stop();
      await start({ EndpointStatusPathPrefix: "/run/calico" });
      const { mock } = t.mock.method(EndpointStatuses.prototype, "apply");
      const generation = host.nft.generation();
      for (let i = 0; i < 100; i++) {
        const address = `10.65.2.${i}`;
        await host.send(
          dataplane,
          i % 2 ? released([address], [address]) : ipSetDelta("friends", [`${address}/32`], []),
        );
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
      assert.deepEqual(host.flows.tracked, [TCP]);
    });

    it("logs a failed sweep and retries it", async () => {
      host.flows.failing = X;
      await host.send(dataplane, released([X]));
      assert.match(host.logs.join("\n"), /warn Failed to delete the conntrack entries/);
      host.flows.failing = undefined;
      await skip(sweepMs);
      assert.deepEqual(host.flows.tracked, [TCP, BYSTANDER]);
    });

    it("deletes the other entries if one cannot be deleted", async () => {
      const list = host.flows.flowsOf.bind(host.flows);
      const stuck = { flow: UDP, delete: () => assert.fail("EBUSY") };
      host.flows.flowsOf = function* (addresses) {
        for (const part of list(addresses)) yield part.map((entry) => (entry.flow === UDP ? stuck : entry));
      };
      await host.send(dataplane, released([X, Y]));
      assert.deepEqual(host.flows.tracked, [TCP, UDP]);
      host.flows.flowsOf = list;
      await skip(sweepMs);
      assert.deepEqual(host.flows.tracked, [TCP]);
    });

    if (hasRevocation)
      it("starts no walk for a notice or for another host's new owner", async () => {
        const before = walks();
        await host.send(dataplane, UNFRIEND, notice("owned", X), notice("vacant", Y), released([], [X]));
        await skip(sweepMs);
        assert.deepEqual([host.flows.tracked, walks() - before], [[TCP, UDP, BYSTANDER], 0]);
      });
    else
      describe("of other hosts", () => {
        for (const [cause, message, allowed] of [
          ["a notice of an owner", notice("owned", X), [TCP, UDP, BYSTANDER]],
          ["a notice of a vacancy", notice("vacant", X), [TCP, BYSTANDER]],
          ["a handover", released([X], [X]), [TCP, UDP, BYSTANDER]],
          ["a later reassignment", released([], [X]), [TCP, UDP, BYSTANDER]],
        ] as const)
          it(`deletes the denied flows, and no allowed connection, after ${cause}`, async () => {
            await host.send(dataplane, message);
            assert.deepEqual(host.flows.tracked, allowed);
            await host.send(dataplane, UNFRIEND);
            await host.advance(15_000);
            assert.deepEqual(host.flows.tracked, allowed, "A change of the sets alone ends nothing");
            await host.send(dataplane, message);
            assert.deepEqual(host.flows.tracked, [BYSTANDER]);
          });

        it("keeps a denied connection that conntrack may have recorded in reverse", async () => {
          const pickedUp = { ...TCP, tcp: { sawHandshake: false, isClosed: false } };
          host.flows.tracked = [pickedUp];
          await host.send(dataplane, UNFRIEND, notice("owned", X));
          assert.deepEqual(host.flows.tracked, [pickedUp]);
        });

        it("walks conntrack once every 5 s under sustained notices", async () => {
          const before = walks();
          for (let second = 0; second < 59; second++) {
            await host.send(dataplane, notice("vacant", `10.65.2.${second}`));
            await host.advance(1000);
          }
          assert.equal(walks() - before, 12);
        });

        it("judges every connection of an address that has thousands of them", async () => {
          host.flows.tracked = Array.from({ length: 2500 }, (_, i) => ({
            ...TCP,
            original: { ...TCP.original, sourcePort: 30_000 + i },
          }));
          await host.send(dataplane, UNFRIEND, released([X], [X]));
          await host.advance(1000);
          assert.equal(host.flows.tracked.length, 0);
        });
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

      async function leaveFlowsOfRemotePod() {
        host.flows.tracked = [CONNECTION, LOOKUP];
        await host.send(dataplane, notice("vacant", NEW));
      }

      async function restartWith(tracked: ConntrackFlow[]): Promise<void> {
        await dataplane.stop();
        host.flows.tracked = tracked;
        dataplane = host.start({ TerminateDeniedConnections: String(hasRevocation) });
        await host.send(dataplane, ...INITIAL_MESSAGES);
      }

      it("does not delay an unused address, even while others await their sweep", async () => {
        for (const address of [Y, X]) await host.send(dataplane, released([address]));
        assert.equal(await startPod("new"), false);
      });

      it("does not delay a reused address that has been swept", async () => {
        await startPod("old");
        await host.send(dataplane, workloadRemove("old"), released([NEW]));
        await skip(sweepMs);
        assert.equal(await startPod("new"), false);
      });

      it("does not delay an unused address for a denied flow, which only a node without revocation deletes", async () => {
        host.flows.tracked = [CONNECTION];
        assert.equal(await startPod("new", []), false);
        assert.deepEqual(host.flows.tracked, hasRevocation ? [CONNECTION] : []);
      });

      it("keeps the pod's own flows if the reassignment of its address is reported after it has started", async () => {
        await startPod("old");
        await host.send(dataplane, workloadRemove("old"), released([NEW]));
        await startPod("new");
        host.flows.tracked = [CONNECTION, LOOKUP];
        await host.send(dataplane, released([], [NEW]));
        await skip(sweepMs);
        assert.deepEqual(host.flows.tracked, [CONNECTION, LOOKUP]);
      });

      it("keeps the pod's own flows if the sweep of its address was still postponed when it started", async () => {
        for (const address of [Y, NEW]) await host.send(dataplane, released([address]));
        await startPod("new");
        host.flows.tracked = [CONNECTION, LOOKUP];
        await skip(sweepMs);
        assert.deepEqual(host.flows.tracked, [CONNECTION, LOOKUP]);
      });

      it("retries a failed purge", async () => {
        await leaveFlowsOfRemotePod();
        host.flows.failing = NEW;
        await startPod("new");
        assert.equal(host.status?.phase, "retrying");
        host.flows.failing = undefined;
        await host.advance(1000);
        assert.deepEqual([host.flows.tracked, host.status?.phase], [[], "in-sync"]);
      });

      it("gives up a purge with a warning if its failure persists", async () => {
        await leaveFlowsOfRemotePod();
        host.flows.failing = NEW;
        await startPod("new");
        await host.advance(10_000);
        assert.equal(host.logs.filter((line) => line.includes("Gave up deleting conntrack entries")).length, 1);
        assert.equal(host.status?.phase, "in-sync");
      });

      for (const [owner, prepare] of Object.entries({
        "whose release has not been reported": async () => {
          await startPod("old");
          await host.send(dataplane, workloadRemove("old"));
        },
        "whose open connection a sweep has spared": async () => {
          host.flows.tracked = [CONNECTION];
          await host.send(dataplane, released([NEW]));
        },
        "whose sweep is postponed": async () => {
          for (const address of [Y, NEW]) await host.send(dataplane, released([address]));
        },
        "on another host": leaveFlowsOfRemotePod,
        "on another host, whose notice awaits its sweep": async () => {
          for (const address of [Y, NEW]) await host.send(dataplane, notice("vacant", address));
        },
        "from before a restart": () => restartWith([LOOKUP]),
        "that the running scan has not reached": () =>
          restartWith([...Array.from({ length: 1000 }, () => UDP), LOOKUP]),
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
  });
