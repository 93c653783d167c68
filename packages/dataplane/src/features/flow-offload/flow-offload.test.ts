import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { hostEndpoint, IN_SYNC, policyId, tier, workload, workloadRemove } from "../../testing/messages.ts";

const ON = { NFTablesFlowTableOffload: "All" } as const;

const pod = (name: string, address: string, fields: Partial<DataplaneWorkloadEndpoint> = {}): ToDataplane =>
  workload(name, { ipv4_nets: [`${address}/32`], ...fields });

describe("Flow offload", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  const missingDevices = new Set<string>();

  const devices = (family: "ip" | "ip6" = "ip"): string[] | undefined =>
    host.nft.flowtables(family, "calico")[0]?.devices.toSorted();
  const exceptions = (): string[] => [...(host.table()?.sets.get("cali40no-flow-offload")?.elements ?? [])].sort();
  /** Returns the kinds of the IPv4 flowtable operations, in order, starting at transaction index `from`. */
  const flowtableWrites = (from = 0): string[] =>
    host.nft.transactions
      .slice(from)
      .flatMap(({ operations }) => operations)
      .filter(({ kind, table }) => kind.includes("flowtable") && table.family === "ip")
      .map(({ kind }) => kind);

  beforeEach(() => {
    missingDevices.clear();
    host = new FakeHost({ hasDevice: (name) => !missingDevices.has(name) });
    host.routes.setLink(1, "lo");
    host.routes.setLink(2, "eth0");
    host.routes.setLink(3, "docker0");
  });

  const start = async (settings: Record<string, string>, ...messages: readonly ToDataplane[]): Promise<void> => {
    dataplane = host.start(settings);
    await host.send(dataplane, ...messages, IN_SYNC);
    await host.advance(1000);
  };

  it("is off by default", async () => {
    host.routes.setLink(10, "cali1");
    await start({}, pod("1", "10.65.0.1"));
    assert.deepEqual([devices(), flowtableWrites()], [undefined, []]);
    await dataplane.stop();
  });

  it("creates IPv4 and IPv6 flowtables even when no device is eligible", async () => {
    host.routes.removeLink(2);
    await start(ON);
    assert.deepEqual([devices(), devices("ip6"), host.fatal], [[], [], []]);
    await dataplane.stop();
  });

  it("includes up interfaces of active workloads, tunnels and matching host interfaces", async () => {
    host.routes.setLink(10, "cali1");
    host.routes.setLink(11, "cali2", false);
    host.routes.setLink(12, "cali3");
    host.routes.setLink(13, "cali4");
    host.routes.setLink(20, "vxlan.calico");
    host.routes.setLink(21, "tunl0");
    await start(
      { ...ON, RouteSyncDisabled: "true" },
      pod("1", "10.65.0.1"),
      pod("2", "10.65.0.2"),
      pod("4", "10.65.0.4", { state: "inactive" }),
    );
    const expected = ["cali1", "eth0", "tunl0", "vxlan.calico"];
    assert.deepEqual([devices(), devices("ip6")], [expected, expected]);
    await dataplane.stop();
  });

  it("selects host interfaces by NFTablesFlowTableDataIfacePattern", async () => {
    await start({ ...ON, NFTablesFlowTableDataIfacePattern: "^docker" });
    assert.deepEqual(devices(), ["docker0"]);
    await dataplane.stop();
  });

  it("tracks added and removed interfaces and workloads without reporting its own writes as drift", async () => {
    host.routes.setLink(10, "cali1");
    await start(ON, pod("1", "10.65.0.1"));
    assert.deepEqual(devices(), ["cali1", "eth0"]);
    await host.send(dataplane, pod("2", "10.65.0.2"));
    host.routes.setLink(11, "cali2");
    await host.advance(1000);
    assert.deepEqual(devices(), ["cali1", "cali2", "eth0"]);
    // The kernel automatically removes a deleted device from flowtables.
    host.nft.dropDevice("cali1");
    host.routes.removeLink(10);
    await host.advance(1000);
    assert.deepEqual(devices(), ["cali2", "eth0"]);
    await host.send(dataplane, workloadRemove("2"));
    await host.advance(1000);
    assert.deepEqual(devices(), ["eth0"]);
    assert.deepEqual(
      [host.status?.phase, host.status?.counters.drift.device, host.status?.counters.nftReads],
      ["in-sync", 0, 3],
      "each of the three tables was read only at startup",
    );
    await dataplane.stop();
  });

  it("skips a device that the kernel cannot find, stops after five attempts, and retries when it changes", async () => {
    missingDevices.add("cali1");
    host.routes.setLink(10, "cali1");
    host.routes.setLink(11, "cali2");
    await start(ON, pod("1", "10.65.0.1"), pod("2", "10.65.0.2"));
    assert.deepEqual(devices(), ["cali2", "eth0"]);
    assert.equal(host.status?.phase, "in-sync");
    await host.advance(60_000);
    missingDevices.clear();
    await host.advance(60_000);
    assert.deepEqual(devices(), ["cali2", "eth0"], "retries have stopped");
    host.routes.setLink(10, "cali1", true, 1400);
    await host.advance(1000);
    assert.deepEqual(devices(), ["cali1", "cali2", "eth0"]);
    await dataplane.stop();
  });

  it("adds a device that appears late on the next retry", async () => {
    missingDevices.add("cali1");
    host.routes.setLink(10, "cali1");
    await start(ON, pod("1", "10.65.0.1"));
    missingDevices.clear();
    assert.deepEqual(devices(), ["eth0"]);
    await host.advance(6000);
    assert.deepEqual(devices(), ["cali1", "eth0"]);
    await dataplane.stop();
  });

  it("atomically stops offloading addresses with QoS limits or DSCP, and resumes when those are removed", async () => {
    host.routes.setLink(10, "cali1");
    await start(ON, pod("1", "10.65.0.1"), pod("2", "10.65.0.2"));
    assert.deepEqual([exceptions(), flowtableWrites()], [[], ["add-flowtable", "add-flowtable"]]);
    const kinds: readonly Partial<DataplaneWorkloadEndpoint>[] = [
      { qos_controls: { ingressMaxConnections: 4 } },
      { qos_controls: { egressPacketRate: 100 } },
      { qos_policies: [{ destination: "external", dscp: 46 }] },
      { state: "inactive" },
    ];
    for (const fields of kinds) {
      const before = host.nft.transactions.length;
      await host.send(dataplane, pod("1", "10.65.0.1", fields));
      await host.advance(1000);
      assert.deepEqual(exceptions(), ["10.65.0.1"], JSON.stringify(fields));
      const recreation = host.nft.transactions.find(
        ({ operations }, i) => i >= before && operations.some(({ kind }) => kind === "delete-flowtable"),
      );
      const operationKinds = recreation?.operations.map(({ kind }) => kind) ?? [];
      for (const kind of ["delete-flowtable", "add-flowtable", "add-elements", "add-rule"])
        assert.ok(
          operationKinds.includes(kind as (typeof operationKinds)[number]),
          `${kind} for ${JSON.stringify(fields)}`,
        );
      assert.deepEqual(devices(), fields.state === "inactive" ? ["eth0"] : ["cali1", "eth0"]);

      const cleared = host.nft.transactions.length;
      await host.send(dataplane, pod("1", "10.65.0.1"));
      await host.advance(1000);
      assert.deepEqual([exceptions(), devices()], [[], ["cali1", "eth0"]]);
      assert.ok(!flowtableWrites(cleared).includes("delete-flowtable"), "no flows need to be evicted");
    }
    await host.send(dataplane, pod("1", "10.65.0.1", { qos_controls: { ingressBandwidth: 1_000_000 } }));
    await host.advance(1000);
    assert.deepEqual(exceptions(), [], "bandwidth limits use qdiscs, which offloaded flows do not bypass");
    await dataplane.stop();
  });

  it("excludes an interface that has do-not-track policy", async () => {
    const endpoint = (untracked: boolean): ToDataplane =>
      hostEndpoint("h", { name: "eth0", untracked_tiers: untracked ? [tier("default", [policyId("gnp/n")])] : [] });
    await start(ON, endpoint(false));
    assert.deepEqual(devices(), ["eth0"]);
    await host.send(dataplane, { msg: "ActivePolicyUpdate", id: policyId("gnp/n"), policy: UNTRACKED }, endpoint(true));
    await host.advance(1000);
    assert.deepEqual(devices(), []);
    await dataplane.stop();
  });

  it("writes nothing on restart, unless new exceptions require recreating the flowtables", async () => {
    host.routes.setLink(10, "cali1");
    await start(ON, pod("1", "10.65.0.1"));
    await dataplane.stop();
    const before = host.nft.transactions.length;
    await start(ON, pod("1", "10.65.0.1"));
    assert.equal(host.nft.transactions.length, before);
    await dataplane.stop();
    await start(ON, pod("1", "10.65.0.1", { qos_policies: [{ destination: "external", dscp: 46 }] }));
    assert.deepEqual(flowtableWrites(before), ["delete-flowtable", "add-flowtable", "add-flowtable"]);
    assert.deepEqual(devices(), ["cali1", "eth0"]);
    await dataplane.stop();
  });

  it("removes the flowtables when disabled", async () => {
    await start(ON);
    await dataplane.stop();
    await start({});
    assert.deepEqual([devices(), host.table()?.sets.has("cali40no-flow-offload")], [undefined, false]);
    await dataplane.stop();
  });

  it("restores devices and flowtables that another process deleted", async () => {
    await start(ON);
    const table = { family: "ip", name: "calico" } as const;
    host.nft.edit((tx) => tx.deleteFlowtableDevices(table, { name: "calico", devices: ["eth0"] }));
    await host.editAndNotify((tx) => tx.flushChain(table, "filter-cali-FORWARD").deleteFlowtable(table, "calico"));
    await host.advance(1000);
    assert.deepEqual([devices(), host.rulesetDiff([IN_SYNC], ON)], [["eth0"], ""]);
    await dataplane.stop();
  });

  it("reports externally added or removed devices as drift, then as repairs", async () => {
    await start(ON);
    const table = { family: "ip", name: "calico" } as const;
    host.nft.edit((tx) =>
      tx
        .deleteFlowtableDevices(table, { name: "calico", devices: ["eth0"] })
        .addFlowtable(table, { name: "calico", devices: ["docker0"] }),
    );
    const expected = ["eth0 in the ip flowtable missing", "docker0 in the ip flowtable unknown"];
    const summarize = (items: readonly DriftItem[]): string[] => items.map(({ name, state }) => `${name} ${state}`);
    const report = dataplane.inspect();
    await host.settle();
    assert.deepEqual(summarize((await report).differences), expected);
    await host.advance(200_000);
    assert.deepEqual(devices(), ["eth0"]);
    assert.equal(host.status?.counters.drift.device, 2);
    const after = dataplane.inspect();
    await host.settle();
    const { differences, repairs } = await after;
    assert.deepEqual([differences, repairs.map(({ items }) => summarize(items))], [[], [expected]]);
    await dataplane.stop();
  });

  for (const [name, release, hasFlowtables] of [
    ["has no flowtables", "6.18.0", false],
    ["cannot delete offloaded flows", "6.3.9-rc1", true],
    ["reports no version", "", true],
  ] as const)
    it(`stays disabled, warns once and reaches in-sync when the kernel ${name}`, async () => {
      host = new FakeHost({ hasFlowtables });
      host.sysctls.write("kernel/osrelease", release);
      await start(ON, pod("1", "10.65.0.1"));
      await host.advance(120_000);
      assert.deepEqual([devices(), host.status?.phase, host.fatal], [undefined, "in-sync", []]);
      assert.equal(host.logs.filter((line) => line.includes("Flow offload is disabled")).length, 1);
      assert.equal(host.rulesetDiff([pod("1", "10.65.0.1"), IN_SYNC]), "", "the ruleset has no offload rules");
      await dataplane.stop();
    });
});

const UNTRACKED = {
  inbound_rules: [],
  outbound_rules: [],
  untracked: true,
  pre_dnat: false,
  namespace: "",
  tier: "default",
  original_selector: "all()",
  perf_hints: [],
} as const;
