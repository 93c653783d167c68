import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must, systemClock } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, type Resource, SYNCER_TYPES } from "@bulrush/model";
import { createSyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { testRandom, waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { fetchClients } from "../../harness/endpoints.ts";
import { HeapSnapshot, snapshotEnv } from "../../harness/heap/heap-snapshot.ts";
import { invalidCopy, LOCAL_NODE, markerOf, uniqueObjects } from "../../harness/heap/unique-objects.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, ADMIN_URL, SYNC_PORT, WORK_DIR } from "../../harness/lab/layout.ts";
import { reconcilePods } from "../../harness/lab/reconcile-pods.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { planLab } from "../../harness/lab/plan.ts";
import { SyncObserver } from "../../harness/lab/sync-observer.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { calico } from "../../harness/resources.ts";
import { clientTlsParameters } from "../../harness/tls.ts";

/**
 * Each round has this many groups of each sort: valid or invalid, on the local node or on another. A leak therefore adds
 * at least this many objects.
 */
const GROUPS = 10;
const TIMEOUT_MS = 120_000;
/** The kinds that only streams other than `felix` carry. */
const OTHER_STREAMS: ReadonlySet<string> = new Set(["BGPFilter", "BlockAffinity", "CalicoNodeStatus"]);
/**
 * These may stay, because they are bounded and in use: the addresses of the last 8,192 deleted pods, whose next owners
 * are reported; Typha's recently changed addresses and their nodes, for agents that reconnect;
 * the last 256 local pods that changed and the addresses that just changed owners, whose flows may still arrive;
 * the last 16 label indexes that no selector uses; the write rates of the namespaces that wrote in the
 * last minute; and the encodings of live nftables statements, of which a garbage collection can leave several copies.
 */
const BOUNDED =
  /AddressReleases\.#recent > .* > 10\.[\d./]+$|AddressFeed\.#(recent|pending) > .* > [\w.-]+(\/32)?$|OwnEnds\.#former|Spool\.#changes|LabelIndex\.#keyIndexes|FairQueue\.#accounts|encoding cache.* > Map$/;
const THREADS = { Typha: "typha.0", "the agent's main thread": "agent.0", "the dataplane worker": "agent.1" };

/** The objects that stay. `step` makes each state distinct from the previous one. */
function baseline(step: number): Resource[] {
  const annotations = { "projectcalico.org/IPv4VXLANTunnelAddr": "10.65.0.0" };
  const addresses = [{ type: "InternalIP", address: "192.0.2.1" }];
  return [
    { apiVersion: "v1", kind: "Node", metadata: { name: LOCAL_NODE, annotations }, status: { addresses } },
    calico("IPPool", "pods", { cidr: "10.65.0.0/16", vxlanMode: "Always", natOutgoing: true }),
    calico("GlobalNetworkSet", "step", { nets: [`203.0.113.${step}/32`] }),
  ];
}

/**
 * Returns Bulrush's classes and the collections, which reveal a leak that holds no name. Plain objects and arrays are
 * not counted, because timers, histograms and lazily loaded modules change their number with time.
 */
function countedClasses(): Set<string> {
  const sources = globSync(["packages/{,lib/,addons/}*/src/**/*.ts", "proto/src/**/*.ts"], { cwd: REPOSITORY });
  const text = sources.map((path) => readFileSync(join(REPOSITORY, path), "utf8")).join("\n");
  return new Set(["Map", "Set", ...(text.match(/(?<=^(?:export )?class )\w+/gm) ?? [])]);
}

labTests(import.meta.filename, () => {
  test("the heaps of Typha and the agent return to their baseline after unique objects of every kind come and go", async (t) => {
    const manifestDir = join(WORK_DIR, "manifests");
    const file = join(manifestDir, "all.json");
    writeManifest(file, baseline(0));
    const cluster = await Lab.create({ workDir: WORK_DIR, manifestDir });
    t.after(() => cluster.stop());
    cluster.startTypha(snapshotEnv(join(WORK_DIR, "typha")));
    cluster.reconcile(baseline(0), []);
    const agent = cluster.startAgent(LOCAL_NODE, {
      ...snapshotEnv(join(WORK_DIR, "agent")),
      FELIX_PROMETHEUSMETRICSENABLED: "true",
      FELIX_ENDPOINTSTATUSPATHPREFIX: WORK_DIR,
    });
    const server = { host: FABRIC_ADDRESS, port: SYNC_PORT };
    const observer = new SyncObserver({ ...server, tls: cluster.tls.client, name: "test/observer" });
    t.after(() => observer.stop());
    const tls = must(tlsFromParameters(clientTlsParameters(cluster.tls.client)), "TLS");
    for (const syncer of ["bgp", "tunnel-ip-allocation", "node-status"] as const) {
      const client = startTestClient(
        { servers: [server], tls, syncer, hostname: `test/${syncer}`, backoffMaxMs: 250 },
        {},
      );
      t.after(() => client.stop());
    }

    const interfaces: string[] = [];
    let step = 0;
    /** Replaces the objects, and waits until the agent has applied `served`, which Typha should make of them. */
    const apply = async (objects: readonly Resource[], served = objects): Promise<void> => {
      step++;
      const resources = [...baseline(step), ...served].map((each) => applyDefaults(each));
      const { updates } = convertResources(resources.filter(({ kind }) => !OTHER_STREAMS.has(kind)));
      const plan = planLab(resources, updates);
      const pods = plan.pods.filter(({ host }) => host === LOCAL_NODE).map((pod) => ({ ...pod, ports: [] }));
      interfaces.push(...pods.map(({ interfaceName }) => interfaceName));
      reconcilePods(cluster, { ...plan, pods });
      writeManifest(file, [...baseline(step), ...objects]);
      const sequence = await observer.waitForState(updates, TIMEOUT_MS);
      const isApplied = async (): Promise<boolean> =>
        (await fetchClients(ADMIN_PORT)).some(
          ({ hostname, appliedSequence }) => hostname === LOCAL_NODE && (appliedSequence ?? -1) >= sequence,
        );
      await waitFor("the agent has applied the objects", isApplied, { timeoutMs: TIMEOUT_MS, ...agent.whileRunning });
    };
    /** Returns the metrics and the fleet's reports. Reading them also creates the state that serves them. */
    const reports = async (): Promise<string> => {
      const urls = [`${ADMIN_URL}/api/v1/fleet`, `${ADMIN_URL}/api/v1/nodes`, "http://127.0.0.1:9093/metrics"];
      const pages = await Promise.all(urls.map(async (url) => (await fetch(url)).text()));
      const { namespace } = must(cluster.network.host(LOCAL_NODE), LOCAL_NODE);
      return [...pages, (await getInside(namespace, 9091, "/metrics")).text].join("\n");
    };
    /** The snapshot that Typha reuses for new clients holds later changes by design. A client with state replaces it. */
    const renewCachedSnapshots = async (): Promise<void> => {
      for (const syncer of SYNCER_TYPES) {
        const callbacks = { onUpdates() {}, onStatusUpdated() {} };
        const options = { servers: [server], tls, syncer, hostname: "test/renew", info: "test", callbacks };
        const client = createSyncClient({ ...options, clock: systemClock(), random: testRandom });
        client.restore({ kvs: [{ path: "/calico/v1/config/x", value: "x" }], position: [] });
        client.start();
        await waitFor("a new snapshot", () => client.state().status === "in-sync").finally(() => client.stop());
      }
    };
    const churn = async (round: number): Promise<void> => {
      const groups = (first: number, version: number): Resource[] =>
        Array.from({ length: 2 * GROUPS }, (_, i) => uniqueObjects(round, first + i, version)).flat();
      const invalid = groups(2 * GROUPS, 0).map(invalidCopy);
      await apply([...groups(0, 0), ...invalid]);
      const changed = [...groups(0, 1), ...invalid];
      await apply(changed);
      // A policy that becomes invalid keeps its last good version.
      await apply(
        changed.map((each) => (each.kind === "GlobalNetworkPolicy" ? invalidCopy(each) : each)),
        changed,
      );
      await waitFor("the reports name the objects", async () => assert.match(await reports(), markerOf(round)));
      await apply([]);
      await waitFor("the reports no longer name the objects", async () =>
        assert.doesNotMatch(await reports(), markerOf(round)),
      );
      await apply([]);
      await renewCachedSnapshots();
    };
    const snapshot = (socket: string) => HeapSnapshot.take(join(WORK_DIR, socket), BOUNDED);

    await apply([]);
    await churn(1);
    const names = new RegExp([markerOf(1).source, ...new Set(interfaces)].join("|"));
    const before = await Promise.all(Object.values(THREADS).map(snapshot));
    // The second round displaces whatever holds only the latest value, such as the last regular expression match.
    await churn(2);
    const classes = countedClasses();
    const leaks = await Promise.all(
      Object.entries(THREADS).map(async ([thread, socket], i) => {
        const heap = await snapshot(socket);
        const found = [...heap.findStrings(names), ...heap.findGrowth(must(before[i], thread), classes, GROUPS)];
        return found.map((leak) => `${thread}: ${leak}`);
      }),
    );
    assert.equal(existsSync(join(WORK_DIR, "agent.2")), false, "a new worker would have hidden the first one's leaks");
    assert.ok(leaks.flat().length === 0, leaks.flat().join("\n"));
  });
});
