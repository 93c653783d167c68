import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { IPAMPoolUpdate, ServiceUpdate, ToDataplane } from "@bulrush/proto";
import type { DataplaneHandle } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../../testing/messages.ts";

const ON = { FelixHostname: "oak", LocalSubnetL2Reachability: "PodsAndLoadBalancers" } as const;
const MAC = "66:00:00:00:00:02";

const pool = (cidr: string, modes: Partial<IPAMPoolUpdate["pool"]> = {}): ToDataplane => ({
  msg: "IPAMPoolUpdate",
  id: cidr.replace("/", "-"),
  pool: { cidr, masquerade: false, ipip_mode: "", vxlan_mode: "", allowed_uses: [], ...modes },
});
const service = (name: string, fields: Partial<ServiceUpdate> = {}): ServiceUpdate => ({
  msg: "ServiceUpdate",
  namespace: "default",
  name,
  type: "LoadBalancer",
  cluster_ips: ["10.96.0.7"],
  loadbalancer_ip: "",
  external_ips: [],
  ports: [],
  loadbalancer_ingress_ips: [],
  ...fields,
});
const node = (hostname: string, v4: string, v6 = ""): ToDataplane => ({
  msg: "HostMetadataUpdate",
  hostname,
  ipv4_addr: v4,
  ipv6_addr: v6,
  asnumber: "",
  labels: new Map(),
});

const OAK = node("oak", "192.168.0.1/24", "fd00::1/64");
const ELM = node("elm", "192.168.0.2/24");
const SERVICE_WITH_ELM_ADDRESS = service("s", { loadbalancer_ingress_ips: ["192.168.0.2"] });
const POOLS = [pool("192.168.0.128/26"), pool("fd00::f:0/112")] as const;
const POD = workload("a", { ipv4_nets: ["192.168.0.130/32"], ipv6_nets: ["fd00::f:2/128"] });

describe("LocalReachability", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const start = async (settings: Record<string, string>, ...messages: readonly ToDataplane[]): Promise<void> => {
    dataplane = host.start(settings);
    await host.send(dataplane, ...messages, IN_SYNC);
    await host.advance(1000);
  };
  const servedAddresses = (): string[] => host.neighbors.proxiedAddresses();

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(1, "lo", true, 65_536, "00:00:00:00:00:00");
    host.routes.addAddress(1, "127.0.0.1/8");
    host.routes.setLink(2, "eth0", true, 1500, MAC);
    for (const address of ["192.168.0.1/24", "fd00::1/64", "fe80::2/64"]) host.routes.addAddress(2, address);
    host.routes.setLink(5, "calia", true, 1500, "ee:ee:ee:ee:ee:ee");
  });

  it("opens no ARP or NDP responder by default", async () => {
    const assigned = service("s", { loadbalancer_ingress_ips: ["192.168.0.140"] });
    await start({ FelixHostname: "oak" }, OAK, ...POOLS, POD, assigned);
    assert.deepEqual([servedAddresses(), host.neighbors.opened, host.neighbors.pollCount], [[], [], 0]);
    await dataplane.stop();
    assert.equal(host.clock.pending, 0);
  });

  it("responds for local pods' IPv4 and IPv6 addresses and announces each new address once", async () => {
    await start(ON, OAK, ...POOLS, POD);
    assert.deepEqual(host.neighbors.opened, [`4 at 2 with ${MAC}`, `6 at 2 with ${MAC} from fe80::2`]);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2", "fd00::f:2 at 2"]);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2"]);
    await host.send(dataplane, workload("b", { ipv4_nets: ["192.168.0.131/32"] }));
    await host.advance(1000);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2", "192.168.0.131"]);
    await host.send(dataplane, workloadRemove("a"), workloadRemove("b"));
    await host.advance(1000);
    assert.deepEqual(servedAddresses(), []);
    const { pollCount } = host.neighbors;
    await host.advance(1000);
    assert.equal(host.neighbors.pollCount, pollCount, "polling stops when there are no addresses");
    await dataplane.stop();
  });

  it("polls for requests every 25 ms until stopped", async () => {
    await start(ON, OAK, ...POOLS, POD);
    const before = host.neighbors.pollCount;
    await host.clock.advance(25);
    assert.equal(host.neighbors.pollCount, before + 2, "one poll per IP family");
    await dataplane.stop();
    assert.deepEqual([servedAddresses(), host.clock.pending], [[], 0]);
  });

  const ineligible: readonly (readonly [condition: string, messages: readonly ToDataplane[]])[] = [
    ["outside the host's subnet", [pool("192.168.1.0/24"), workload("a", { ipv4_nets: ["192.168.1.9/32"] })]],
    ["outside of every pool", [workload("a", { ipv4_nets: ["192.168.0.130/32"] })]],
    ["in a VXLAN pool", [pool("192.168.0.128/26", { vxlan_mode: "always" }), POD]],
    ["in an IPIP pool", [pool("192.168.0.128/26", { ipip_mode: "cross-subnet" }), POD]],
    ["of the host itself", [pool("192.168.0.0/24"), workload("a", { ipv4_nets: ["192.168.0.1/32"] })]],
    ["of another host", [pool("192.168.0.0/24"), ELM, workload("a", { ipv4_nets: ["192.168.0.2/32"] })]],
    ["of another host, even if it is assigned to a Service", [pool("192.168.0.0/24"), ELM, SERVICE_WITH_ELM_ADDRESS]],
    [
      "in a workload CIDR that is wider than one address",
      [pool("192.168.0.0/24"), workload("a", { ipv4_nets: ["192.168.0.128/26"] })],
    ],
    ["of a live migration source", [...POOLS, workload("a", { ...POD.endpoint, live_migration_role: "source" })]],
    ["of an inactive pod", [...POOLS, workload("a", { ...POD.endpoint, state: "inactive" })]],
    [
      "of a pending live migration target",
      [...POOLS, workload("a", { ...POD.endpoint, live_migration_role: "target" })],
    ],
  ];
  for (const [condition, messages] of ineligible)
    it(`does not respond for an address ${condition}`, async () => {
      await start(ON, OAK, ...messages);
      assert.deepEqual(servedAddresses(), []);
      await dataplane.stop();
    });

  it("responds for a live migration target once the VM is running", async () => {
    await start(ON, OAK, ...POOLS, workload("a", { ...POD.endpoint, live_migration_role: "target" }));
    host.announced.add(5);
    await host.advance(1000);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2"]);
    await dataplane.stop();
  });

  it("responds while a pool exists and has encapsulation disabled", async () => {
    const never = { ipip_mode: "Never", vxlan_mode: "Never" };
    await start(ON, OAK, pool("192.168.0.128/26", { vxlan_mode: "always" }), POD);
    await host.send(dataplane, pool("192.168.0.128/26", never));
    await host.advance(1000);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2"]);
    await host.send(dataplane, { msg: "IPAMPoolRemove", id: "192.168.0.128-26" });
    await host.advance(1000);
    assert.deepEqual(servedAddresses(), []);
    await dataplane.stop();
  });

  describe("Service addresses", () => {
    const address = (i: number): string => `192.168.0.${129 + i}`;
    const SERVICES = Array.from({ length: 20 }, (_, i) =>
      service(`s${i}`, {
        loadbalancer_ingress_ips: [address(i)],
        ...(i % 2 === 0 ? { loadbalancer_ip: address(i) } : {}),
      }),
    );

    it("are ignored if only requested in the spec, which would let any Service author hijack an address", async () => {
      const requesting = service("s", { loadbalancer_ip: "192.168.0.140", external_ips: ["192.168.0.141"] });
      await start(
        ON,
        OAK,
        ...POOLS,
        requesting,
        service("t", { type: "NodePort", loadbalancer_ingress_ips: [address(1)] }),
      );
      assert.deepEqual(servedAddresses(), []);
      await host.send(dataplane, { ...requesting, loadbalancer_ingress_ips: ["192.168.0.142"] });
      await host.advance(1000);
      assert.deepEqual(servedAddresses(), ["192.168.0.142 at 2"]);
      await dataplane.stop();
    });

    it("are all owned by the only node", async () => {
      await start(ON, OAK, ...POOLS, ...SERVICES);
      assert.equal(servedAddresses().length, 20);
      await host.send(dataplane, service("s0", { type: "ClusterIP", loadbalancer_ingress_ips: [address(0)] }), {
        msg: "ServiceRemove",
        namespace: "default",
        name: "s1",
      });
      await host.advance(1000);
      assert.equal(servedAddresses().length, 18);
      await dataplane.stop();
    });

    it("each have one owner node and move when that node is removed", async () => {
      const owners = new Map<string, string[]>();
      for (const name of ["oak", "elm"]) {
        await start({ ...ON, FelixHostname: name }, OAK, ELM, ...POOLS, ...SERVICES);
        owners.set(name, servedAddresses());
        await dataplane.stop();
      }
      const [ofOak = [], ofElm = []] = [owners.get("oak"), owners.get("elm")];
      assert.equal(new Set([...ofOak, ...ofElm]).size, 20);
      assert.equal(ofOak.length + ofElm.length, 20);
      assert.ok(ofOak.length > 0 && ofElm.length > 0);
      await start(ON, OAK, ELM, ...POOLS, ...SERVICES);
      await host.send(dataplane, { msg: "HostMetadataRemove", hostname: "elm" });
      await host.advance(1000);
      assert.equal(servedAddresses().length, 20);
      await dataplane.stop();
    });

    it("are distributed only among the nodes in their subnet", async () => {
      const remoteNodes = Array.from({ length: 20 }, (_, i) => node(`far-${i}`, `172.16.0.${i + 1}/24`));
      await start(ON, OAK, ...remoteNodes, ...POOLS, ...SERVICES);
      assert.equal(servedAddresses().length, 20);
      await dataplane.stop();
    });

    it("are distributed among all nodes when no node address is in their subnet", async () => {
      const settings = { ...ON, FelixHostname: "far-0" };
      const remoteNodes = Array.from({ length: 2 }, (_, i) => node(`far-${i}`, `172.16.0.${i + 1}/24`));
      await start(settings, ...remoteNodes, ...POOLS, ...SERVICES);
      const ownedCount = servedAddresses().length;
      assert.ok(ownedCount > 0 && ownedCount < 20, String(ownedCount));
      await dataplane.stop();
    });

    it("are not owned by a node without an address in their IP family", async () => {
      await start({ ...ON, FelixHostname: "elm" }, node("elm", "", "fd00::2/64"), ...POOLS, ...SERVICES);
      assert.deepEqual(servedAddresses(), []);
      await dataplane.stop();
    });
  });

  it("reannounces all addresses every 120 s or at the configured interval", async () => {
    await start(ON, OAK, ...POOLS, POD);
    host.neighbors.announced.length = 0;
    await host.advance(118_000);
    assert.deepEqual(host.neighbors.announced, []);
    await host.advance(2000);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2"]);
    await dataplane.stop();
    await start({ ...ON, LocalSubnetL2ReachabilityRefreshInterval: "10" }, OAK, ...POOLS, POD);
    host.neighbors.announced.length = 0;
    await host.advance(30_000);
    assert.equal(host.neighbors.announced.length, 6);
    await dataplane.stop();
    await start({ ...ON, LocalSubnetL2ReachabilityRefreshInterval: "0" }, OAK, ...POOLS, POD);
    host.neighbors.announced.length = 0;
    await host.advance(300_000);
    assert.deepEqual(host.neighbors.announced, []);
    await dataplane.stop();
  });

  it("follows host interface changes and ignores tunnel and excluded interfaces", async () => {
    await start(ON, OAK, ...POOLS, POD);
    host.routes.setLink(7, "eth1", true, 1500, "66:00:00:00:00:07");
    host.routes.addAddress(7, "192.168.0.2/24");
    host.routes.setLink(8, "vxlan.calico", true, 1450, "66:00:00:00:00:08");
    host.routes.addAddress(8, "192.168.0.3/24");
    host.routes.setLink(9, "kube-ipvs0", true, 1500, "66:00:00:00:00:09");
    host.routes.addAddress(9, "192.168.0.4/24");
    await host.advance(1000);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2", "192.168.0.130 at 7", "fd00::f:2 at 2"]);
    host.routes.removeLink(7);
    host.neighbors.announced.length = 0;
    // A bond failover can change the MAC address, which must be announced immediately.
    host.routes.setLink(2, "eth0", true, 1500, "66:00:00:00:00:22");
    await host.advance(500);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2", "fd00::f:2 at 2"]);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2"]);
    assert.equal(host.neighbors.opened.at(-1), "6 at 2 with 66:00:00:00:00:22 from fe80::2");
    host.routes.setLink(2, "eth0", false, 1500, "66:00:00:00:00:22");
    await host.advance(1000);
    assert.deepEqual(servedAddresses(), []);
    await dataplane.stop();
  });

  it("reopens a responder after its socket fails", async () => {
    await start(ON, OAK, ...POOLS, POD);
    host.neighbors.down.add(2);
    await host.advance(50);
    assert.deepEqual(servedAddresses(), []);
    // The link flapped too briefly for the interface monitor to report it.
    host.neighbors.down.clear();
    host.neighbors.announced.length = 0;
    await host.advance(250);
    assert.deepEqual(host.neighbors.announced, ["192.168.0.130", "fd00::f:2"]);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2", "fd00::f:2 at 2"]);
    await dataplane.stop();
  });

  it("warns once, reaches in-sync and retries when a responder cannot be opened", async () => {
    host.neighbors.openError = new Error("EPERM");
    await start(ON, OAK, ...POOLS, POD);
    await host.advance(60_000);
    assert.equal(host.status?.phase, "in-sync");
    assert.equal(host.logs.filter((line) => line.includes("NET_RAW")).length, 2, "one for each family");
    host.neighbors.openError = undefined;
    await host.advance(11_000);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2", "fd00::f:2 at 2"]);
    await dataplane.stop();
  });

  it("warns again about the same error after the interface flaps", async () => {
    host.neighbors.openError = new Error("EPERM");
    await start({ ...ON, Ipv6Support: "false" }, OAK, ...POOLS, POD);
    const warningCount = (): number => host.logs.filter((line) => line.includes("NET_RAW")).length;
    assert.equal(warningCount(), 1);
    host.routes.setLink(2, "eth0", false, 1500, MAC);
    await host.advance(11_000);
    host.routes.setLink(2, "eth0", true, 1500, MAC);
    await host.advance(11_000);
    assert.equal(warningCount(), 2);
    await dataplane.stop();
  });

  it("does not respond for IPv6 addresses when IPv6 is disabled", async () => {
    await start({ ...ON, Ipv6Support: "false" }, OAK, ...POOLS, POD);
    assert.deepEqual(servedAddresses(), ["192.168.0.130 at 2"]);
    await dataplane.stop();
  });
});
