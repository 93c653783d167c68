import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { seededRandom, systemClock } from "@bulrush/base";
import {
  createSyncer,
  type DatastoreDriver,
  type DatastoreWriter,
  ensureInitialized,
  type Syncer,
} from "@bulrush/datastore";
import { convertResources, resourceIdOf } from "@bulrush/convert";
import { formatKey, type Resource, type SyncStatus, type SyncerType, type Update } from "@bulrush/model";
import { Choices, FaultProxy, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { calico, openDriver, openWriter, timeoutSignal } from "./fixture.ts";

const clock = systemClock({ keepAlive: true });

/** Runs a syncer and records the state, deletions and statuses that it emits. */
class SyncerRecorder {
  readonly state = new Map<string, unknown>();
  readonly deleted: string[] = [];
  readonly statuses: SyncStatus[] = [];
  readonly syncer: Syncer;

  constructor(type: SyncerType, driver: DatastoreDriver, nodeName = "") {
    const callbacks = {
      onStatusUpdated: (status: SyncStatus) => {
        this.statuses.push(status);
      },
      onUpdates: (updates: readonly Update[]) => {
        for (const update of updates) this.#apply(update);
      },
    };
    this.syncer = createSyncer(type, { driver, clock, callbacks, nodeName });
    this.syncer.start();
  }

  /** Waits until the syncer is in sync with the expected state. On timeout, fails with a diff. */
  async waitForState(expected: () => Promise<ReadonlyMap<string, unknown>>): Promise<void> {
    try {
      await waitFor(async () => this.statuses.at(-1) === "in-sync" && isDeepStrictEqual(this.state, await expected()));
    } catch {
      assert.equal(this.statuses.at(-1), "in-sync");
      assert.deepEqual(this.state, await expected());
    }
  }

  /** Waits until the syncer is in sync, then asserts that it has exactly the expected keys. */
  async assertKeys(expected: readonly string[]): Promise<void> {
    await waitFor(() => this.statuses.at(-1) === "in-sync");
    assert.deepEqual([...this.state.keys()].sort(), [...expected].sort());
  }

  #apply({ key, value }: Update): void {
    const path = formatKey(key);
    if (value === undefined) {
      this.state.delete(path);
      this.deleted.push(path);
    } else this.state.set(path, value);
  }
}

/** Wraps a driver so that `onRequest` is called whenever a list or watch starts. */
function withRequestCount(driver: DatastoreDriver, onRequest: () => void): DatastoreDriver {
  return {
    type: driver.type,
    ...(driver.usePodCIDR !== undefined && { usePodCIDR: driver.usePodCIDR }),
    list: (request) => {
      onRequest();
      return driver.list(request);
    },
    watch: (request) => {
      onRequest();
      return driver.watch(request);
    },
    probe: (kind, signal) => driver.probe(kind, signal),
    problems: () => driver.problems(),
    close: () => driver.close(),
  };
}

const KINDS = ["GlobalNetworkPolicy", "NetworkPolicy", "GlobalNetworkSet", "NetworkSet", "Tier", "Profile", "IPPool"];

describe("a syncer on a real etcd", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  let proxy: FaultProxy;
  let writer: DatastoreWriter;
  let driver: DatastoreDriver;
  let requests = 0;
  const syncers: Syncer[] = [];
  const startSyncer = (type: SyncerType, nodeName?: string): SyncerRecorder => {
    const recorder = new SyncerRecorder(type, driver, nodeName);
    syncers.push(recorder.syncer);
    return recorder;
  };

  before(async () => {
    etcd = await EtcdServer.start();
    proxy = await FaultProxy.start(etcd.port);
    writer = await openWriter({ endpoints: [etcd.endpoint] });
    const settings = { endpoints: [proxy.url], watchIdleMs: 200, watchResponseTimeoutMs: 500, pageItems: 20 };
    driver = withRequestCount(await openDriver(settings), () => {
      requests++;
    });
    await ensureInitialized(writer, {
      version: "v3.32.0",
      clusterType: "lab",
      clock,
      signal: timeoutSignal(),
      newGuid: () => "0".repeat(32),
    });
  });
  after(async () => {
    await Promise.all(syncers.map((syncer) => syncer.stop()));
    await driver.close();
    await writer.close();
    proxy.close();
    await etcd.stop();
  });

  const listResources = async (): Promise<Resource[]> => {
    const all: Resource[] = [];
    for (const kind of [...KINDS, "ClusterInformation", "Node", "IPAMBlock", "BlockAffinity"]) {
      const type = { apiVersion: "projectcalico.org/v3", kind };
      for await (const page of writer.list(type, timeoutSignal())) all.push(...page.map(({ resource }) => resource));
    }
    return all;
  };

  /** Lists the datastore directly and returns the state that the felix syncer should have emitted. */
  const expectedState = async (): Promise<Map<string, unknown>> =>
    new Map(convertResources(await listResources()).updates.map(({ path, value }) => [path, value]));

  test("the felix syncer matches a fresh list after random changes, a restart, a pause and a compaction", async () => {
    const choices = new Choices(seededRandom(7));
    const felix = startSyncer("felix");
    await felix.waitForState(expectedState);
    const removed = new Set<string>();
    for (let i = 0; i < 300; i++) {
      if (i === 80) await etcd.daemon.restart();
      if (i === 160) {
        await felix.waitForState(expectedState);
        etcd.daemon.pause();
        // A new request shows that the syncer has detected the unresponsive etcd.
        const before = requests;
        await waitFor(() => requests > before);
        etcd.daemon.resume();
      }
      // Disconnect the syncer and compact the revisions that it misses, which forces a relist.
      if (i === 220) proxy.refuse();
      if (i === 280) {
        await etcd.compact();
        proxy.restore();
      }
      const kind = choices.pick(KINDS);
      const n = choices.below(12);
      const resource = randomResource(kind, n, i);
      const id = resourceIdOf(resource);
      const existing = await writer.get(id, timeoutSignal());
      if (existing === undefined) await writer.create(resource, timeoutSignal());
      else if (choices.chance(2 / 3)) await writer.update(resource, existing.revision, timeoutSignal());
      else {
        for (const { path } of convertResources([existing.resource]).updates) removed.add(path);
        await writer.delete(id, existing.revision, timeoutSignal());
      }
    }
    await felix.waitForState(expectedState);
    for (const path of felix.deleted) assert.ok(removed.has(path), `The syncer emitted a spurious delete for ${path}`);
    assert.ok(felix.deleted.length > 0);
    // The syncer keeps its in-sync status while it relists after a lost etcd connection.
    assert.equal(felix.statuses.at(-1), "in-sync");
  });

  test("the bgp and tunnel-ip-allocation syncers emit pools, nodes and only the local node's block affinities", async () => {
    for (const name of ["n1", "n2"]) {
      await writer.create(calico("Node", name), timeoutSignal());
      const affinity = {
        node: name,
        type: "host",
        state: "confirmed",
        cidr: name === "n1" ? "10.1.0.0/26" : "10.2.0.0/26",
      };
      await writer.create(calico("BlockAffinity", `${name}-x`, "", affinity), timeoutSignal());
    }
    await writer.create(calico("BGPPeer", "peer", "", { peerIP: "10.0.0.9", asNumber: 64_512 }), timeoutSignal());
    const bgp = startSyncer("bgp", "n1");
    const tunnel = startSyncer("tunnel-ip-allocation", "n2");
    const pools = [...(await expectedState()).keys()].filter((path) => path.startsWith("/calico/v1/ipam/"));
    const v3 = "/calico/resources/v3/projectcalico.org";
    await bgp.assertKeys([
      ...pools,
      `${v3}/nodes/n1`,
      `${v3}/nodes/n2`,
      `${v3}/bgppeers/peer`,
      "/calico/ipam/v2/host/n1/ipv4/block/10.1.0.0-26",
    ]);
    await tunnel.assertKeys([...pools, `${v3}/nodes/n2`]);
  });
});

function randomResource(kind: string, n: number, salt: number): Resource {
  const name = `r${n}`;
  switch (kind) {
    case "GlobalNetworkPolicy":
      return calico(kind, name, "", { order: salt, selector: `x == "${salt}"`, ingress: [{ action: "Allow" }] });
    case "NetworkPolicy":
      return calico(kind, name, `ns${n % 3}`, { order: salt, egress: [{ action: "Deny" }] });
    case "NetworkSet":
      return calico(kind, name, `ns${n % 3}`, { nets: [`10.${n}.${salt % 200}.0/24`] });
    case "GlobalNetworkSet":
      return calico(kind, name, "", { nets: [`10.${n}.${salt % 200}.0/24`] }, { salt: String(salt) });
    case "Tier":
      return calico(kind, name, "", { order: salt, defaultAction: "Pass" });
    case "Profile":
      return calico(kind, name, "", { labelsToApply: { salt: String(salt) }, ingress: [{ action: "Allow" }] });
    default:
      // Some IPPools deliberately share a CIDR.
      return calico(kind, name, "", { cidr: `10.${n % 5}.0.0/16`, natOutgoing: salt % 2 === 0, blockSize: 26 });
  }
}
