import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { QDISC_ROOT } from "@bulrush/netlink";
import type { DataplaneWorkloadEndpoint } from "@bulrush/proto";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { partialKernel, runApply } from "../../testing/apply.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { workload, workloadRemove } from "../../testing/messages.ts";
import { BandwidthManager } from "./bandwidth-manager.ts";
import { ifbDeviceName } from "./bandwidth-plan.ts";
import { isSameBucket, tokenBucketOf } from "./token-bucket.ts";

type Controls = DataplaneWorkloadEndpoint["qos_controls"];

describe("tokenBucketOf()", () => {
  const cases: readonly { readonly title: string; readonly controls: Controls; readonly bucket: unknown }[] = [
    { title: "no controls", controls: undefined, bucket: undefined },
    { title: "unrelated controls", controls: { ingressPacketRate: 5, egressBandwidth: 8000 }, bucket: undefined },
    {
      title: "10 Mbit/s with a burst of 4 Gibit",
      controls: { ingressBandwidth: 10e6, ingressBurst: 2 ** 32 },
      bucket: { rate: 1_250_000, burst: 536_870_912, limit: 31_250 + 536_870_912 },
    },
    {
      title: "a peak with its burst in bytes",
      controls: { ingressBandwidth: 10e6, ingressBurst: 800_000, ingressPeakrate: 100e6, ingressMinburst: 3000 },
      bucket: { rate: 1_250_000, burst: 100_000, limit: 131_250, peakRate: 12_500_000, peakBurst: 3000 },
    },
    {
      title: "bursts of less than one packet",
      controls: { ingressBandwidth: 1000, ingressBurst: 1000, ingressPeakrate: 1010, ingressMinburst: 1000 },
      bucket: { rate: 125, burst: 1514, limit: 3 + 1514, peakRate: 126, peakBurst: 1514 },
    },
    {
      title: "a peak without a burst of its own",
      controls: { ingressBandwidth: 10e6, ingressBurst: 800_000, ingressPeakrate: 100e6 },
      bucket: { rate: 1_250_000, burst: 100_000, limit: 131_250, peakRate: 12_500_000, peakBurst: 1514 },
    },
    {
      title: "the maximum values",
      controls: { ingressBandwidth: 1e15, ingressBurst: 34_359_738_360 },
      bucket: { rate: 125e12, burst: 4_294_967_295, limit: 4_294_967_295 },
    },
  ];
  for (const { bucket, controls, title } of cases)
    it(`converts ${title} to kernel parameters`, () =>
      assert.deepEqual(tokenBucketOf(controls, "ingress", 1500), bucket));

  it("isSameBucket() tolerates bursts that read back one tick off", () => {
    const bucket = { rate: 1_250_000, burst: 100_000, limit: 131_250, peakRate: 12_500_000, peakBurst: 3000 };
    assert.ok(isSameBucket(bucket, { ...bucket, burst: 99_999, peakBurst: 2999 }));
    for (const change of [{ rate: 1 }, { limit: 131_251 }, { peakRate: 13_000_000 }, { peakBurst: 4000 }])
      assert.ok(!isSameBucket(bucket, { ...bucket, ...change }), JSON.stringify(change));
    const { peakBurst: _burst, peakRate: _rate, ...withoutPeak } = bucket;
    assert.ok(!isSameBucket(bucket, withoutPeak));
    assert.ok(!isSameBucket(withoutPeak, bucket));
    assert.ok(!isSameBucket(bucket, undefined));
  });
});

describe("BandwidthManager", () => {
  const BOTH = { ingressBandwidth: 10e6, ingressBurst: 8e6, egressBandwidth: 20e6, egressBurst: 8e6 } as const;
  const IFB_DEVICE = ifbDeviceName("calia");
  let kernel: FakeRoutes;
  let endpoints: WorkloadEndpoints;
  let interfaces: Interfaces;
  let manager: BandwidthManager;
  const reconcile = () => runApply({ routes: kernel }, (context) => manager.apply(context));

  const link = (index: number, name: string): void => {
    kernel.setLink(index, name);
    interfaces.put(name, { name, index, up: true, mtu: 1500, addresses: new Set() });
  };
  const start = (): void => {
    endpoints = new WorkloadEndpoints();
    interfaces = new Interfaces();
    manager = new BandwidthManager(endpoints, interfaces, ["cali"]);
  };
  /** Runs one apply and returns the kinds of the operations written. */
  const writes = (): string[] => {
    kernel.writes.length = 0;
    assert.deepEqual(reconcile().failures, []);
    return kernel.writes.map((text) => text.split(" ")[0] ?? "");
  };
  /** Returns the device and rate of each root token bucket (tbf) qdisc, such as "calia 1250000". */
  const buckets = (): string[] =>
    kernel.queues
      .qdiscs()
      .filter(({ kind, parent }) => kind === "tbf" && parent === QDISC_ROOT)
      .map(({ bucket, device }) => `${kernel.links().find(({ index }) => index === device)?.name} ${bucket?.rate}`)
      .sort();

  beforeEach(() => {
    kernel = new FakeRoutes();
    start();
    link(5, "calia");
    link(6, "eth0");
  });

  it("shapes ingress on the interface and egress on an IFB device", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
    assert.deepEqual(kernel.queues.filters(5), [
      { device: 5, kind: "u32", redirectTo: kernel.link(IFB_DEVICE)?.index },
    ]);
    assert.ok(IFB_DEVICE.startsWith("bwcali") && IFB_DEVICE.length === 15);
    assert.deepEqual(writes(), []);
  });

  it("installs the token bucket before the redirect", () => {
    endpoints.onUpdate(workload("a", { qos_controls: { egressBandwidth: 20e6 } }));
    assert.deepEqual(writes(), ["add-link", "replace-qdisc", "replace-qdisc", "add-redirect"]);
  });

  it("lists no qdiscs while no workload has a limit", () => {
    writes();
    const { listings } = kernel.queues;
    endpoints.onUpdate(workload("a"));
    link(5, "calia");
    assert.deepEqual(writes(), []);
    assert.equal(kernel.queues.listings, listings);
  });

  it("replaces only the token bucket when the limit changes", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    endpoints.onUpdate(workload("a", { qos_controls: { ...BOTH, egressBandwidth: 40e6 } }));
    assert.deepEqual(writes(), ["replace-qdisc"]);
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 5000000`, "calia 1250000"]);
  });

  for (const [condition, message] of [
    ["the limit is removed", workload("a")],
    ["the workload is removed", workloadRemove("a")],
  ] as const)
    it(`removes the qdiscs, filter and IFB device when ${condition}`, () => {
      endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
      writes();
      endpoints.onUpdate(message);
      writes();
      assert.deepEqual([buckets(), kernel.queues.filters(5), kernel.link(IFB_DEVICE)], [[], [], undefined]);
    });

  it("deletes the IFB device when its workload interface is deleted", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    kernel.removeLink(5);
    interfaces.put("calia", undefined);
    writes();
    assert.equal(kernel.link(IFB_DEVICE), undefined);
    link(9, "calia");
    writes();
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
  });

  it("writes nothing on an unchanged restart, and removes leftovers", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    start();
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    assert.deepEqual(writes(), []);
    start();
    assert.deepEqual(writes().sort(), ["delete-link", "delete-qdisc", "delete-qdisc"]);
    assert.deepEqual(buckets(), []);
    kernel.apply([{ kind: "add-link", plain: { name: "bwcali00000000", kind: "ifb" } }]);
    manager.queueResync();
    assert.deepEqual(writes(), ["delete-link"]);
  });

  it("reports, counts and repairs drift on resync", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    kernel.apply([{ kind: "delete-qdisc", qdisc: { kind: "ingress", device: 5 } }]);
    kernel.queues.put({ device: 5, kind: "fq_codel", handle: 2, parent: QDISC_ROOT });
    manager.queueResync();
    const inspected = manager.inspect(partialKernel({ routes: kernel }));
    const { counters, repair } = reconcile();
    const [drift, repaired] = [counters.drift.device, repair.items];
    assert.deepEqual(
      repaired?.map(({ kind, name, state }) => [kind, name, state]),
      [["device", "calia", "changed"]],
    );
    assert.deepEqual(repaired, inspected);
    assert.equal(drift, 1);
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
    assert.equal(kernel.queues.filters(5).length, 1);
    assert.equal(reconcile().counters.drift.device, 0);
  });

  it("recreates an IFB device as soon as another process deletes it", () => {
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    writes();
    const index = kernel.link(IFB_DEVICE)?.index ?? 0;
    interfaces.put(IFB_DEVICE, { name: IFB_DEVICE, index, up: true, mtu: 1500, addresses: new Set() });
    kernel.removeLink(index);
    interfaces.put(IFB_DEVICE, undefined);
    writes();
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
    assert.deepEqual(kernel.queues.filters(5), [
      { device: 5, kind: "u32", redirectTo: kernel.link(IFB_DEVICE)?.index },
    ]);
  });

  it("keeps foreign qdiscs on unlimited workload interfaces and on host interfaces", () => {
    kernel.queues.put({ device: 5, kind: "fq_codel", handle: 1, parent: QDISC_ROOT });
    kernel.queues.put({ device: 6, kind: "tbf", handle: 1, parent: QDISC_ROOT });
    endpoints.onUpdate(workload("a"));
    assert.deepEqual(writes(), []);
  });

  it("limits the other interfaces when one rejects its qdisc", () => {
    link(7, "calib");
    kernel.queues.failingDevices.add(7);
    endpoints.onUpdate(workload("b", { qos_controls: BOTH }));
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    assert.equal(reconcile().failures.length, 1);
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
    assert.equal(kernel.queues.filters(5).length, 1);
    kernel.queues.failingDevices.clear();
    writes();
    assert.equal(buckets().length, 4);
  });

  it("reports a kernel without IFB support and retries", () => {
    kernel.missingKinds.add("ifb");
    endpoints.onUpdate(workload("a", { qos_controls: BOTH }));
    assert.equal(reconcile().failures.length, 1);
    kernel.missingKinds.clear();
    writes();
    assert.deepEqual(buckets(), [`${IFB_DEVICE} 2500000`, "calia 1250000"]);
  });
});
