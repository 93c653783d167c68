import assert from "node:assert/strict";
import { afterEach, describe, it, type TestContext } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { MatchedSandbox, ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../api/handle.ts";
import { EndpointStatuses } from "../features/endpoint-status/endpoint-statuses.ts";
import { FakeHost } from "../testing/fake-host.ts";
import { IN_SYNC, profile, rule, workload, workloadRemove } from "../testing/messages.ts";

const PODS = 12;
const addressOf = (pod: number): string => `10.65.0.${pod}`;
const indexOf = (pod: number): number => 100 + pod;

for (const plugin of ["ptp", "calico"] as const)
  describe(`a local pod of the ${plugin} plugin`, () => {
    let host: FakeHost;
    let dataplane: InspectableDataplane;
    const sandboxes = new Map<number, MatchedSandbox>();
    const vethOf = (pod: number): string =>
      plugin === "ptp" ? `veth${pod.toString(16).padStart(8, "0")}` : `calip${pod}`;
    const endpointOf = (pod: number, profiles = ["open"]): ToDataplane =>
      workload(`p${pod}`, { ipv4_nets: [`${addressOf(pod)}/32`], profile_ids: profiles });
    const hasRulesFor = (name: string): boolean =>
      host.nft.rules("ip", "calico").some(({ chain }) => chain.endsWith(name));

    function report(pod: number, state: "unpublished" | "published" | "gone"): ToDataplane {
      const identity = {
        workload: `default/p${pod}`,
        uid: `${pod}`,
        isMirrorPodDue: false,
        endpoint: "datastore",
      } as const;
      const network = { interface: vethOf(pod), mac: "", addresses: [addressOf(pod)] };
      if (state === "gone") sandboxes.delete(pod);
      else sandboxes.set(pod, { ...identity, ...network, isPublished: state === "published" });
      return { msg: "SandboxesUpdate", sandboxes: [...sandboxes.values()] };
    }

    async function addVeth(pod: number): Promise<void> {
      const link = {
        index: indexOf(pod),
        name: vethOf(pod),
        kind: "veth",
        parentNamespaceId: pod,
        flags: 0,
        mtu: 1500,
      };
      for (const running of [false, true]) {
        host.routes.putLink({ ...link, up: true, running });
        await host.settle();
      }
      const route = { destination: `${addressOf(pod)}/32`, device: link.index };
      host.routes.putRoute(route);
      host.routes.emit({ kind: "route", route });
      await host.settle();
    }

    /** Takes 500 ms. */
    async function startPod(pod: number, profiles?: string[]): Promise<void> {
      await addVeth(pod);
      await host.send(dataplane, report(pod, "unpublished"), endpointOf(pod, profiles));
      assert.ok(hasRulesFor(vethOf(pod)));
      await host.advance(50);
      await host.send(dataplane, report(pod, "published"));
      await host.send(dataplane, { msg: "AddressNotices", owned: [addressOf(pod)], vacant: [] });
      await host.advance(450);
      host.routes.addAddress(indexOf(pod), "fe80::1/64");
      await host.settle();
    }

    /** Takes 500 ms. */
    async function stopPod(pod: number): Promise<void> {
      host.routes.removeLink(indexOf(pod));
      await host.settle();
      await host.send(dataplane, report(pod, "gone"));
      await host.advance(500);
      if (plugin === "ptp") assert.deepEqual([hasRulesFor(vethOf(pod)), hasRulesFor(`calip${pod}`)], [false, false]);
      const released: ToDataplane = { msg: "AddressesReleased", addresses: [addressOf(pod)], reassigned: [] };
      await host.send(dataplane, workloadRemove(`p${pod}`), released);
    }

    async function startNode({ podCidrs = ["10.65.0.0/24"], settings = {} } = {}): Promise<void> {
      host = new FakeHost();
      host.routes.setLink(2, "eth0");
      host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
      sandboxes.clear();
      const messages: ToDataplane[] = [profile("open", [rule("allow")], [rule("allow")])];
      for (let pod = 1; pod <= PODS; pod++) {
        await addVeth(pod);
        messages.push(report(pod, "published"), endpointOf(pod));
      }
      const node = {
        hostname: "n",
        ipv4_addr: "",
        ipv6_addr: "",
        asnumber: "",
        labels: new Map(),
        pod_cidrs: podCidrs,
      };
      const RouteSyncDisabled = String(plugin === "ptp");
      dataplane = host.start({ DatastoreType: "kubernetes", FelixHostname: "n", RouteSyncDisabled, ...settings });
      await host.send(dataplane, { msg: "HostMetadataUpdate", ...node }, ...messages, IN_SYNC);
      await host.advance(2000);
    }
    afterEach(() => dataplane.stop());

    async function countWork(t: TestContext, action: () => Promise<void>) {
      const fullApplies = t.mock.method(EndpointStatuses.prototype, "apply").mock;
      const routeListings = t.mock.method(host.routes, "routes").mock;
      const before = host.status?.counters.conntrackScans ?? 0;
      await action();
      const walks = (host.status?.counters.conntrackScans ?? 0) - before;
      const listings = routeListings.calls.filter(({ arguments: [filter] }) => filter?.device === undefined);
      return { fullApplies: fullApplies.callCount(), walks, routeListings: listings.length };
    }

    it("is replaced with one full apply for each batch of messages, and one walk of conntrack", async (t) => {
      await startNode();
      const work = await countWork(t, async () => {
        await stopPod(1);
        await startPod(PODS + 1);
        await host.advance(8000);
      });
      assert.deepEqual(work, { fullApplies: 4, walks: 1, routeListings: 0 });
    });

    it("shares a walk with the pods that stop in the next minute", async (t) => {
      await startNode();
      const { walks } = await countWork(t, async () => {
        for (let pod = 1; pod <= PODS; pod++) {
          await stopPod(pod);
          await host.advance(500);
        }
        await host.advance(60_000);
      });
      assert.equal(walks, 2);
      const released = Array.from({ length: PODS }, (_, i) => addressOf(i + 1));
      assert.ok(new Set(host.flows.deleted).isSupersetOf(new Set(released)));
    });

    it("delays the sweep for another node's pod by at most 5 s during a rollout without revocation", async () => {
      await startNode({ settings: { TerminateDeniedConnections: "false" } });
      for (const pod of [1, 2, 3]) await stopPod(pod);
      await host.send(dataplane, { msg: "AddressNotices", owned: ["10.65.1.1"], vacant: [] });
      await host.advance(5000);
      assert.ok(host.flows.deleted.includes("10.65.1.1"));
    });

    for (const RouteSyncDisabled of ["true", "false"])
      it(`inherits no connection of an address that awaits its sweep (RouteSyncDisabled: ${RouteSyncDisabled})`, async () => {
        await startNode({ settings: { RouteSyncDisabled } });
        for (const pod of [1, 2, 4]) await stopPod(pod);
        const [source, destination] = [addressOf(3), "10.65.1.9"];
        const original = { source, destination, sourcePort: 40_000, destinationPort: 80 };
        const reply = { source: destination, destination: source, sourcePort: 80, destinationPort: 40_000 };
        const tcp = { sawHandshake: true, isClosed: false };
        host.flows.tracked = [{ family: 4, protocol: 6, original, reply, status: 6, mark: 0, zone: 0, tcp }];
        await stopPod(3);
        await addVeth(3);
        assert.equal(host.flows.tracked.length, 1);
        const reassigned: ToDataplane = { msg: "AddressesReleased", addresses: [], reassigned: [source] };
        await host.send(dataplane, report(3, "unpublished"), endpointOf(3), reassigned);
        assert.deepEqual(host.flows.tracked, []);
      });

    it("loses a denied flow that predates it on a node without revocation", async () => {
      await startNode({ settings: { TerminateDeniedConnections: "false" } });
      await stopPod(1);
      const [source, destination] = [addressOf(2), addressOf(50)];
      const original = { source, destination, sourcePort: 40_000, destinationPort: 80 };
      const reply = { source: destination, destination: source, sourcePort: 80, destinationPort: 40_000 };
      const flow: ConntrackFlow = { family: 4, protocol: 17, original, reply, status: 0, mark: 0, zone: 0 };
      host.flows.tracked = [flow];
      await startPod(50, []);
      await host.advance(5000);
      assert.deepEqual(host.flows.tracked, []);
    });

    it("loses its rules within a second if the runtime does not report the deletion of its veth", async () => {
      await startNode();
      host.routes.removeLink(indexOf(1));
      await host.advance(1000);
      const status = host.messages.findLast(({ msg }) => msg === "WorkloadEndpointStatusUpdate");
      assert.partialDeepStrictEqual(status, { id: { workload: "default/p1" }, status: "down" });
      assert.equal(hasRulesFor(vethOf(1)), plugin === "calico");
    });

    it("gets its rules at once if its sandbox is reported before its veth", async () => {
      await startNode();
      await host.send(dataplane, report(50, "published"), endpointOf(50));
      await addVeth(50);
      assert.partialDeepStrictEqual(host.messages.at(-1), { id: { workload: "default/p50" }, status: "up" });
    });

    if (plugin === "ptp")
      it("is classified at once on a node whose pod CIDRs do not cover it", async () => {
        await startNode({ podCidrs: [] });
        host.routes.addAddress(indexOf(1), "10.65.0.254/32");
        await addVeth(50);
        host.routes.addAddress(indexOf(50), "10.65.0.254/32");
        await host.settle();
        assert.ok([...(host.nft.setElements("ip", "calico", "cali-pod-interfaces") ?? [])].includes(vethOf(50)));
      });
  });
