import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { compareStrings } from "@bulrush/base";
import { NetlinkError } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { clusterRoute, IN_SYNC } from "../../testing/messages.ts";
import {
  ASH,
  CLUSTER,
  DEVICE,
  ELM,
  ELM_KEY,
  MARK,
  LOCAL_PUBLIC_KEY,
  RULE,
  TABLE,
  block,
  host,
  wireguardEndpoint,
  privateKey,
} from "../../testing/wireguard-cluster.ts";

describe("WireguardDeviceManager", () => {
  let kernel: FakeHost;
  let dataplane: InspectableDataplane;

  const start = async (settings: Record<string, string>, ...messages: readonly ToDataplane[]): Promise<void> => {
    dataplane = kernel.start({ FelixHostname: "oak", ...settings });
    await kernel.send(dataplane, ...messages, IN_SYNC);
    await kernel.advance(1000);
  };
  const ON = { WireguardEnabled: "true" } as const;
  const device = () => kernel.wireguard.device(DEVICE);
  const peers = (): unknown =>
    device()
      ?.peers.map(({ allowedIps, endpoint, publicKey: key }) => [key, endpoint, allowedIps] as const)
      .sort(([a], [b]) => compareStrings(a, b));
  const reportedKeys = (): string[] =>
    kernel.messages.flatMap((message) =>
      message.msg === "WireguardStatusUpdate" ? [`${message.ip_version} ${message.public_key}`] : [],
    );
  const table = (number: number = TABLE): string[] => kernel.routes.listing(number);
  const rules = (): unknown => kernel.routes.rules(4);

  beforeEach(() => {
    kernel = new FakeHost();
    kernel.routes.setLink(2, "eth0");
  });

  it("is disabled by default and ignores updates about other nodes", async () => {
    await start({}, ...CLUSTER, ELM_KEY);
    let listings = 0;
    const read = kernel.routes.rules.bind(kernel.routes);
    kernel.routes.rules = (family) => {
      listings++;
      return read(family);
    };
    await kernel.send(
      dataplane,
      block("10.65.9.0/26", "ash"),
      wireguardEndpoint("ash", ASH),
      host("fir", "192.168.0.9"),
    );
    await kernel.advance(60_000);
    assert.equal(listings, 0);
    assert.deepEqual([kernel.routes.link(DEVICE), rules(), table(), reportedKeys()], [undefined, [], [], []]);
    await dataplane.stop();
  });

  it("creates the device, reports its key, and encrypts only once the datastore has the key", async () => {
    await start(ON, ...CLUSTER, ELM_KEY);
    const link = kernel.routes.link(DEVICE);
    assert.deepEqual([link?.kind, link?.mtu, link?.up], ["wireguard", 1440, true]);
    assert.deepEqual([device()?.publicKey, device()?.port, device()?.mark], [LOCAL_PUBLIC_KEY, 51820, MARK]);
    assert.deepEqual(reportedKeys(), [`4 ${LOCAL_PUBLIC_KEY}`]);
    assert.deepEqual(
      peers(),
      [[ELM, "192.168.0.2:51820", ["10.65.2.0/26"]]],
      "the peer's traffic can already be decrypted",
    );
    assert.deepEqual(table(), [
      "10.65.1.0/26 dev - proto 80 metric 0 throw",
      "10.65.2.0/26 dev - proto 80 metric 0 throw",
      "10.65.3.0/26 dev - proto 80 metric 0 throw",
    ]);

    await kernel.send(dataplane, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY, "10.65.1.1"));
    await kernel.advance(1000);
    assert.deepEqual(
      table(),
      [
        "10.65.1.0/26 dev - proto 80 metric 0 throw",
        `10.65.2.0/26 dev ${DEVICE} proto 80 metric 0`,
        "10.65.3.0/26 dev - proto 80 metric 0 throw",
      ],
      "elm has a key, ash has none",
    );
    assert.deepEqual(rules(), [RULE]);
    assert.deepEqual(
      kernel.routes.addresses().map(({ address }) => address),
      ["10.65.1.1/32"],
    );
    assert.deepEqual(reportedKeys(), [`4 ${LOCAL_PUBLIC_KEY}`]);
    assert.equal(kernel.status?.phase, "in-sync");
    await dataplane.stop();
  });

  it("adds the routing rule last", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    const { writes } = kernel.routes;
    assert.equal(
      writes.findLastIndex((write) => write.startsWith("add-rule")),
      writes.length - 1,
      writes.join("\n"),
    );
    await dataplane.stop();
  });

  it("reports a new key after a reboot, and encrypts only once the datastore has it", async () => {
    const oldKey = ASH;
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", oldKey));
    assert.deepEqual(reportedKeys(), [`4 ${LOCAL_PUBLIC_KEY}`]);
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 0);
    await kernel.send(dataplane, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await kernel.advance(1000);
    assert.ok(table().includes(`10.65.2.0/26 dev ${DEVICE} proto 80 metric 0`));
    await dataplane.stop();
  });

  it("encrypts traffic to other nodes when one node's route is rejected", async () => {
    kernel.routes.failWritesOf = "10.65.3.0/26";
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.deepEqual(rules(), [RULE]);
    assert.ok(table().includes(`10.65.2.0/26 dev ${DEVICE} proto 80 metric 0`));
    assert.equal(kernel.status?.phase, "retrying");
    kernel.routes.failWritesOf = undefined;
    await kernel.advance(2000);
    assert.deepEqual([table().length, kernel.status?.phase], [3, "in-sync"]);
    await dataplane.stop();
  });

  it("does not encrypt traffic to nodes without a key", async () => {
    await start(ON, ...CLUSTER, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.deepEqual([peers(), table().filter((route) => !route.endsWith("throw"))], [[], []]);
    await kernel.send(dataplane, wireguardEndpoint("elm", ELM), wireguardEndpoint("ash", ASH));
    await kernel.advance(1000);
    assert.deepEqual(
      peers(),
      [
        [ELM, "192.168.0.2:51820", ["10.65.2.0/26"]],
        [ASH, "192.168.0.3:51820", ["10.65.3.0/26"]],
      ].sort(([a], [b]) => compareStrings(String(a), String(b))),
    );
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 2);
    await kernel.send(dataplane, { msg: "WireguardEndpointRemove", hostname: "ash" });
    await kernel.advance(1000);
    assert.deepEqual(
      table().filter((route) => route.includes(DEVICE)),
      [`10.65.2.0/26 dev ${DEVICE} proto 80 metric 0`],
    );
    await dataplane.stop();
  });

  it("does not peer with a node that has an all-zero key or no address", async () => {
    await start(
      ON,
      ...CLUSTER,
      wireguardEndpoint("oak", LOCAL_PUBLIC_KEY),
      wireguardEndpoint("elm", privateKey(0)),
      wireguardEndpoint("fir", ASH),
      block("10.65.4.0/26", "fir"),
    );
    assert.deepEqual(peers(), []);
    assert.ok(table().includes("10.65.4.0/26 dev - proto 80 metric 0 throw"));
    await kernel.send(dataplane, host("fir", "192.168.0.4"));
    await kernel.advance(1000);
    assert.deepEqual(peers(), [[ASH, "192.168.0.4:51820", ["10.65.4.0/26"]]]);
    await dataplane.stop();
  });

  it("follows changes to CIDRs, node addresses and keys", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await kernel.send(dataplane, block("10.65.2.64/26", "elm"), host("elm", "192.168.0.12"));
    await kernel.advance(1000);
    assert.deepEqual(peers(), [[ELM, "192.168.0.12:51820", ["10.65.2.0/26", "10.65.2.64/26"]]]);
    await kernel.send(dataplane, { msg: "RouteRemove", dst: "10.65.2.0/26" }, wireguardEndpoint("elm", ASH));
    await kernel.advance(1000);
    assert.deepEqual(peers(), [[ASH, "192.168.0.12:51820", ["10.65.2.64/26"]]]);
    assert.deepEqual(
      table().filter((route) => route.includes("10.65.2")),
      [`10.65.2.64/26 dev ${DEVICE} proto 80 metric 0`],
    );
    await kernel.send(dataplane, { msg: "WireguardEndpointRemove", hostname: "elm" });
    await kernel.advance(1000);
    assert.deepEqual([peers(), table().filter((route) => route.includes(DEVICE))], [[], []]);
    await dataplane.stop();
  });

  it("keeps its key and writes nothing on an unchanged restart", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await dataplane.stop();
    const before = [kernel.routes.writes.length, kernel.wireguard.changes.length];
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.deepEqual([kernel.routes.writes.length, kernel.wireguard.changes.length], before);
    assert.deepEqual([device()?.publicKey, reportedKeys()], [LOCAL_PUBLIC_KEY, []], "the key is already published");
    await dataplane.stop();
  });

  it("repairs external changes on resync, and reports a new key when the old key is lost", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    kernel.wireguard.change({ name: DEVICE, port: 1, mark: 0, peers: [{ publicKey: ELM, remove: true }] });
    kernel.routes.apply([{ kind: "delete-rule", rule: RULE }]);
    await kernel.advance(11_000);
    assert.deepEqual([device()?.port, device()?.mark, rules()], [51820, MARK, [RULE]]);
    assert.deepEqual(peers(), [[ELM, "192.168.0.2:51820", ["10.65.2.0/26"]]]);
    assert.ok((kernel.status?.counters.drift.device ?? 0) > 0);

    kernel.wireguard.change({ name: DEVICE, privateKey: privateKey(0) });
    await kernel.advance(11_000);
    const next = device()?.publicKey ?? "";
    assert.notEqual(next, LOCAL_PUBLIC_KEY);
    assert.deepEqual(reportedKeys(), [`4 ${next}`]);
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 0, "the new key is not published yet");
    await kernel.send(dataplane, wireguardEndpoint("oak", next));
    await kernel.advance(1000);
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 1);
    await dataplane.stop();
  });

  it("reports external changes as drift, then as repairs", async () => {
    const items = (drift: readonly DriftItem[]): string[] =>
      drift.map(({ detail, kind, name, state }) => `${kind} ${name} ${state}: ${detail}`);
    const inspect = async (): Promise<{ now: string[]; repairs: string[][] }> => {
      const report = dataplane.inspect();
      await kernel.settle();
      const { differences, repairs } = await report;
      return { now: items(differences), repairs: repairs.map((repair) => items(repair.items)) };
    };
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await kernel.advance(200_000);
    assert.deepEqual(await inspect(), { now: [], repairs: [] });
    kernel.wireguard.change({ name: DEVICE, port: 1, mark: 0, peers: [{ publicKey: ELM, remove: true }] });
    kernel.routes.apply([{ kind: "delete-rule", rule: RULE }]);
    kernel.routes.putRoute({ destination: "172.16.0.0/12", table: TABLE, device: 2, protocol: 80 });
    const first = `device ${DEVICE} changed: port, mark, 1 of its peers, 1 of its routes, rule missing`;
    assert.deepEqual(await inspect(), { now: [first], repairs: [] });
    await kernel.advance(11_000);
    assert.deepEqual(await inspect(), { now: [], repairs: [[first]] });
    kernel.wireguard.change({ name: DEVICE, privateKey: privateKey(0) });
    const second = `device ${DEVICE} changed: no key, 1 of its routes`;
    assert.deepEqual((await inspect()).now, [second]);
    await kernel.advance(11_000);
    assert.deepEqual((await inspect()).repairs, [[first], [second]]);
    kernel.routes.removeLink(kernel.routes.link(DEVICE)?.index ?? 0);
    await kernel.advance(1000);
    assert.deepEqual((await inspect()).repairs, [[first], [second], [`device ${DEVICE} missing: `]]);
    await dataplane.stop();
  });

  it("recreates a deleted device", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    kernel.routes.removeLink(kernel.routes.link(DEVICE)?.index ?? 0);
    await kernel.advance(1000);
    assert.deepEqual(peers(), [[ELM, "192.168.0.2:51820", ["10.65.2.0/26"]]]);
    assert.deepEqual(reportedKeys(), [`4 ${device()?.publicKey}`], "the new device has a new key");
    await dataplane.stop();
  });

  it("adds a new address before deleting the old one, so that the kernel keeps the routes", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY, "10.65.1.1"));
    kernel.routes.writes.length = 0;
    await kernel.send(dataplane, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY, "10.65.1.9"));
    await kernel.advance(1000);
    assert.deepEqual(
      kernel.routes.writes.filter((write) => write.includes("address")),
      ["replace-address 10.65.1.9/32", "delete-address 10.65.1.1/32"],
    );
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 1);
    await dataplane.stop();
  });

  it("keeps a peer endpoint that the kernel learned through roaming", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    kernel.wireguard.change({ name: DEVICE, peers: [{ publicKey: ELM, endpoint: "198.51.100.7:1024" }] });
    await kernel.advance(25_000);
    assert.deepEqual(peers(), [[ELM, "198.51.100.7:1024", ["10.65.2.0/26"]]]);
    await kernel.send(dataplane, host("elm", "192.168.0.12"));
    await kernel.advance(1000);
    assert.deepEqual(peers(), [[ELM, "192.168.0.12:51820", ["10.65.2.0/26"]]]);
    await dataplane.stop();
  });

  const SOURCE_RULE = { family: 4, priority: 50, table: TABLE, source: "10.0.0.0/8" } as const;
  const SOURCE_ROUTE = { destination: "0.0.0.0/0", table: TABLE, device: 2 } as const;
  for (const operation of [
    { kind: "add-rule", rule: SOURCE_RULE },
    { kind: "replace-route", route: SOURCE_ROUTE },
  ] as const)
    it(`reports a table that another program uses, and leaves it unchanged (${operation.kind})`, async () => {
      kernel.routes.apply([operation]);
      const before = [rules(), table()];
      await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
      assert.deepEqual([rules(), table()], before);
      assert.deepEqual(reportedKeys(), ["4 "]);
      assert.match(JSON.stringify(kernel.status?.protection.problems), /routing table 1; set RouteTableRanges/);
      await dataplane.stop();
    });

  it("keeps encrypting when another program starts to use its table, and leaves that program's entries", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    kernel.routes.apply([{ kind: "add-rule", rule: SOURCE_RULE }]);
    kernel.routes.putRoute(SOURCE_ROUTE);
    await kernel.advance(11_000);
    assert.deepEqual(rules(), [RULE, SOURCE_RULE]);
    assert.equal(table().filter((route) => route.includes(DEVICE)).length, 1);
    await dataplane.stop();
    await start({}, ...CLUSTER, ELM_KEY);
    assert.deepEqual([rules(), table().length], [[SOURCE_RULE], 1]);
    await dataplane.stop();
  });

  it("removes the device, rule and routes and withdraws the key when disabled", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await dataplane.stop();
    await start({}, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.deepEqual([kernel.routes.link(DEVICE), rules(), table()], [undefined, [], []]);
    assert.deepEqual(reportedKeys(), ["4 "]);
    await dataplane.stop();
  });

  for (const [state, settings] of [
    ["on", ON],
    ["off", {}],
  ] as const)
    it(`removes only a previous configuration's rule, routes and device when WireGuard is ${state}`, async () => {
      await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
      await dataplane.stop();
      const foreignRules = [
        { ...RULE, table: 7, protocol: 3 },
        { ...RULE, table: 7, mark: { value: 0x300000, mask: 0x300000 } },
        { ...RULE, table: 7, priority: 98 },
        { ...RULE, table: 7, source: "10.0.0.0/8" },
        { ...RULE, table: 254 },
      ] as const;
      kernel.routes.apply(foreignRules.map((rule) => ({ kind: "add-rule", rule })));
      kernel.routes.apply([{ kind: "add-link", plain: { name: "wg0", kind: "wireguard", up: true } }]);
      kernel.routes.putRoute({
        destination: "172.16.0.0/12",
        table: TABLE,
        device: kernel.routes.link("wg0")?.index ?? 0,
      });
      kernel.routes.putRoute({ destination: "172.16.0.0/12", table: 7, protocol: 80, device: 2 });
      await start({ ...settings, RouteTableRanges: "10-20", WireguardInterfaceName: "wg9" }, ...CLUSTER, ELM_KEY);
      assert.deepEqual(
        [kernel.routes.link(DEVICE), table(), table(7).length],
        [undefined, ["172.16.0.0/12 dev wg0 proto 3 metric 0"], 1],
      );
      assert.deepEqual(rules(), state === "on" ? [...foreignRules, { ...RULE, table: 10 }] : foreignRules);
      assert.equal(kernel.routes.link("wg9")?.kind, state === "on" ? "wireguard" : undefined);
      assert.equal(kernel.status?.phase, "in-sync");
      await dataplane.stop();
    });

  it("removes the old device when WireguardInterfaceName changes", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await dataplane.stop();
    await start(
      { ...ON, WireguardInterfaceName: "wg9" },
      ...CLUSTER,
      ELM_KEY,
      wireguardEndpoint("oak", LOCAL_PUBLIC_KEY),
    );
    assert.deepEqual([kernel.routes.link(DEVICE), kernel.wireguard.device("wg9")?.port], [undefined, 51820]);
    assert.deepEqual(rules(), [RULE]);
    await dataplane.stop();
  });

  it("stops resyncing when disabled and clean, but still withdraws a published key", async () => {
    await start({}, ...CLUSTER);
    let listings = 0;
    const read = kernel.routes.rules.bind(kernel.routes);
    kernel.routes.rules = (family) => {
      listings++;
      return read(family);
    };
    kernel.routes.setLink(3, "eth1");
    await kernel.advance(1_000_000);
    // The mark check lists the rules of both families in each of the 11 refreshes.
    assert.deepEqual([listings, reportedKeys()], [22, []]);
    await kernel.send(dataplane, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await kernel.advance(1000);
    assert.deepEqual([listings, reportedKeys()], [22, ["4 "]]);
    await dataplane.stop();
  });

  it("reaches in-sync on a kernel without IPv6", async () => {
    kernel.routes.rules = (family) => {
      if (family === 4) return [];
      const code = "NETLINK_REFUSED";
      throw new NetlinkError("EAFNOSUPPORT", { code, op: "List rules", errno: 97, errnoName: "EAFNOSUPPORT" });
    };
    await start({}, ...CLUSTER);
    assert.equal(kernel.status?.phase, "in-sync");
    await dataplane.stop();
  });

  it("leaves other programs' routing tables unchanged when disabled", async () => {
    const foreign = { family: 4, priority: 99, table: TABLE, mark: { value: 3, mask: 0xff } } as const;
    kernel.routes.apply([{ kind: "add-rule", rule: foreign }]);
    kernel.routes.putRoute({ destination: "172.16.0.0/12", table: TABLE, device: 2 });
    await start({}, ...CLUSTER);
    assert.deepEqual([rules(), table().length], [[foreign], 1]);
    await dataplane.stop();
  });

  it("reports a kernel without WireGuard, withdraws the key, and reaches in-sync", async () => {
    kernel.routes.missingKinds.add("wireguard");
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    await kernel.advance(60_000);
    assert.deepEqual([kernel.status?.phase, rules(), table(), reportedKeys()], ["in-sync", [], [], ["4 "]]);
    assert.match(kernel.status?.protection.problems[0]?.remedy ?? "", /modprobe wireguard/);
    kernel.routes.missingKinds.clear();
    await kernel.advance(11_000);
    assert.deepEqual(device()?.publicKey, LOCAL_PUBLIC_KEY, "the device is created once the kernel supports it");
    assert.deepEqual(kernel.status?.protection.problems, []);
    await dataplane.stop();
  });

  it("logs a failure and retries", async () => {
    kernel.wireguard.failure = new Error("injected failure");
    await start(ON, ...CLUSTER, ELM_KEY);
    assert.ok(kernel.logs.some((line) => line.includes("Failed to apply")));
    await kernel.advance(3000);
    assert.deepEqual([device()?.publicKey, kernel.status?.phase], [LOCAL_PUBLIC_KEY, "in-sync"]);
    assert.match(kernel.status?.protection.problems[0]?.message ?? "", /does not have the device's public key/);
    await dataplane.stop();
  });

  it("applies the configured name, port, MTU, keepalive, priority, table and mark", async () => {
    const settings = {
      WireguardInterfaceName: "wg9",
      WireguardListeningPort: "51900",
      WireguardMTU: "1380",
      WireguardPersistentKeepAlive: "25",
      WireguardRoutingRulePriority: "77",
      RouteTableRanges: "253-256,300-400",
      NftablesMarkMask: "0x3f",
    };
    await start({ ...ON, ...settings }, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    const wireguard = kernel.wireguard.device("wg9");
    assert.deepEqual([wireguard?.port, wireguard?.mark, kernel.routes.link("wg9")?.mtu], [51900, 0x20, 1380]);
    assert.deepEqual(
      wireguard?.peers.map(({ endpoint, keepaliveSeconds }) => [endpoint, keepaliveSeconds]),
      [["192.168.0.2:51900", 25]],
    );
    assert.deepEqual(rules(), [{ ...RULE, priority: 77, table: 256, mark: { value: 0x20, mask: 0x20 } }]);
    assert.equal(table(256).length, 3);
    await dataplane.stop();
  });

  it("stays disabled when NftablesMarkMask has no free bit", async () => {
    await start({ ...ON, NftablesMarkMask: "0x1f" }, ...CLUSTER, ELM_KEY);
    assert.equal(kernel.routes.link(DEVICE), undefined);
    await dataplane.stop();
  });

  it("does not route node addresses into the tunnel", async () => {
    const hosts = [
      clusterRoute("192.168.0.1/32", { dst_node_name: "oak", types: ["LOCAL_HOST"], ip_pool_type: "NONE" }),
      clusterRoute("192.168.0.2/32", { dst_node_name: "elm", types: ["REMOTE_HOST"], ip_pool_type: "NONE" }),
    ];
    await start(ON, ...CLUSTER, ...hosts, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.ok(!table().some((route) => route.startsWith("192.168")));
    assert.deepEqual(peers(), [[ELM, "192.168.0.2:51820", ["10.65.2.0/26"]]]);
    await dataplane.stop();
  });

  it("uses a separate device, table and rule for IPv6", async () => {
    const key6 = (hostname: string, key: string, address = ""): ToDataplane => ({
      msg: "WireguardEndpointV6Update",
      hostname,
      public_key_v6: key,
      interface_ipv6_addr: address,
    });
    await start(
      { WireguardEnabledV6: "true" },
      host("oak", "192.168.0.1", "fd00::1"),
      host("elm", "192.168.0.2", "fd00::2"),
      block("fd00:65:1::/122", "oak", "LOCAL_WORKLOAD"),
      block("fd00:65:2::/122", "elm"),
      block("10.65.2.0/26", "elm"),
      key6("elm", ELM),
      key6("oak", LOCAL_PUBLIC_KEY, "fd00:65:1::1"),
    );
    assert.equal(kernel.routes.link(DEVICE), undefined);
    const wireguard = kernel.wireguard.device("wg-v6.cali");
    assert.deepEqual([wireguard?.port, kernel.routes.link("wg-v6.cali")?.mtu], [51821, 1420]);
    assert.deepEqual(
      wireguard?.peers.map(({ allowedIps, endpoint }) => [endpoint, allowedIps]),
      [["[fd00::2]:51821", ["fd00:65:2::/122"]]],
    );
    assert.deepEqual(table(2), [
      "fd00:65:1::/122 dev - proto 80 metric 1024 throw",
      "fd00:65:2::/122 dev wg-v6.cali proto 80 metric 1024",
    ]);
    assert.deepEqual(kernel.routes.rules(6), [{ ...RULE, family: 6, table: 2 }]);
    assert.deepEqual([kernel.routes.rules(4), reportedKeys()], [[], []]);
    await dataplane.stop();
  });

  it("does nothing when RouteSyncDisabled is set", async () => {
    await start({ ...ON, RouteSyncDisabled: "true" }, ...CLUSTER, ELM_KEY);
    assert.deepEqual([kernel.routes.link(DEVICE), reportedKeys()], [undefined, []]);
    await dataplane.stop();
  });
});
