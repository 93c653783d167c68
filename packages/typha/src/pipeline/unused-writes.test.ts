/**
 * Proves for every kind in the registry that a write to a part that no consumer reads sends no frame on any stream. A
 * new kind fails here until it has a sample, and a new status field unless it is dropped or listed as used.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { must } from "@bulrush/base";
import { createSyncers } from "@bulrush/datastore";
import {
  applyDefaults,
  fieldsOf,
  isBlocking,
  isObject,
  KIND_BY_KEY,
  type KindInfo,
  lookupKind,
  type Resource,
  SYNCER_TYPES,
  validateResource,
} from "@bulrush/model";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import { BgpFeed } from "../bgp/bgp-feed.ts";
import { createServerMetrics } from "../server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS } from "../server/settings.ts";
import { SyncServer } from "../server/sync-server.ts";
import { FakeTransport } from "../testing/fake-transport.ts";
import { HistoryStore, LaggingDriver } from "../testing/lagging-datastore.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { testHello } from "../testing/websocket-client.ts";

type Kind = keyof typeof KIND_BY_KEY;
type Patches = Partial<Record<Kind, readonly object[]>>;

const METRICS = createServerMetrics(createMetrics());
const SAMPLES = JSON.parse(
  readFileSync(new URL("../../../datastore/testdata/every-field.json", import.meta.url), "utf8"),
) as readonly Resource[];
/** The specs of the kinds that have no sample. */
const SPECS: Partial<Record<Kind, object>> = {
  IPAMConfig: { strictAffinity: true, autoAllocateBlocks: true },
  KubernetesAdminNetworkPolicy: { priority: 1, subject: { namespaces: {} } },
  KubernetesBaselineAdminNetworkPolicy: { subject: { namespaces: {} } },
};

const NOT_STREAMED = /^(?:IPAMConfig|IPAMConfiguration|IPAMHandle|IPReservation|KubeControllersConfiguration)$/;
/** The kinds that selectors match. */
const HAS_USED_LABELS = /(?:Endpoint|NetworkSet|Node|Namespace|Pod|ServiceAccount)$/;
const USED_STATUS: Partial<Record<Kind, readonly string[]>> = {
  KubernetesNode: ["addresses"],
  KubernetesPod: ["phase", "podIP", "podIPs"],
  KubernetesService: ["loadBalancer"],
  Node: ["wireguardPublicKey", "wireguardPublicKeyV6", "podCIDRs", "podNetworkAddresses", "hasStartupTaint"],
};

const annotate = (key: string, value: string): object => ({ metadata: { annotations: { [key]: value } } });
const TIME = "2026-02-02T00:00:00Z";
const RELABEL = { metadata: { labels: { rack: "r7" } } };

/** The fields of meta/v1 `ObjectMeta` that controllers update, and the usual status. Each write has a new resourceVersion. */
const UNUSED_IN_ALL: readonly object[] = [
  {},
  annotate("example.com/last-sync", TIME),
  annotate("kubectl.kubernetes.io/last-applied-configuration", "{}"),
  { metadata: { generation: 7 } },
  { metadata: { managedFields: [{ manager: "operator", time: TIME }] } },
  { metadata: { finalizers: ["example.com/cleanup"] } },
  { metadata: { ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "owner", uid: "1" }] } },
  { status: { observedGeneration: 7, conditions: [{ type: "Ready", status: "True", lastHeartbeatTime: TIME }] } },
];
const UNUSED: Patches = {
  IPAMBlock: [{ spec: { sequenceNumber: 99 } }],
  KubernetesNamespace: [{ spec: { finalizers: ["kubernetes"] } }],
  KubernetesNode: [
    { spec: { unschedulable: true, taints: [{ key: "example.com/busy", effect: "NoSchedule" }] } },
    { status: { images: [{ names: ["web"] }], allocatable: { cpu: "3" } } },
    annotate("projectcalico.org/Interfaces", '[{"name":"eth7"}]'),
  ],
  KubernetesPod: [
    { spec: { tolerations: [{ operator: "Exists" }] } },
    { status: { containerStatuses: [{ name: "web", restartCount: 3 }] } },
    annotate("k8s.v1.cni.cncf.io/network-status", '[{"name":"storage"}]'),
  ],
  KubernetesService: [{ spec: { sessionAffinity: "ClientIP" } }],
  KubernetesServiceAccount: [{ secrets: [{ name: "token" }] }],
};
/** Near misses, which must be sent. */
const USED: Patches = {
  BGPConfiguration: [annotate("bulrush.io/bfd", "true")],
  BGPPeer: [annotate("bulrush.io/bfd", "true")],
  FelixConfiguration: [annotate("config.projectcalico.org/LogSeverityScreen", "Error")],
  KubernetesEndpointSlice: [{ metadata: { labels: { "kubernetes.io/service-name": "other" } } }],
  KubernetesNode: [
    annotate("projectcalico.org/BulrushNetworking", "CrossSubnet"),
    { spec: { taints: [{ key: "startup-taint.cluster-autoscaler.kubernetes.io/bulrush", effect: "NoSchedule" }] } },
    { spec: { taints: [{ key: "startup-taint.cluster-autoscaler.kubernetes.io/bulrush2", effect: "NoSchedule" }] } },
    annotate("flannel.alpha.coreos.com/backend-type", "vxlan"),
    { status: { addresses: [{ type: "InternalIP", address: "192.0.2.77" }] } },
  ],
  KubernetesService: [{ status: { loadBalancer: { ingress: [{ ip: "192.0.2.78" }] } } }],
};

/** Applies a JSON merge patch (RFC 7386) that deletes nothing. */
function merge(target: unknown, patch: unknown): unknown {
  if (!isObject(target) || !isObject(patch)) return patch;
  const merged = Object.entries(patch).map(([name, value]) => [name, merge(target[name], value)]);
  return { ...target, ...Object.fromEntries(merged) };
}

/** Returns a valid write for each field that the status schema declares and no consumer reads. */
function statusPatches(kind: Kind, sample: Resource): object[] {
  const declared = Object.keys(fieldsOf(fieldsOf(KIND_BY_KEY[kind].status)["entries"]));
  const used = USED_STATUS[kind] ?? [];
  for (const field of used) assert.ok(declared.includes(field), `the schema lacks status.${field}`);
  const unused = declared.filter((field) => !used.includes(field));
  return unused.map((field) => {
    const patches = [TIME, 1, true, {}, []].map((value) => ({ status: { [field]: value } }));
    const valid = patches.find((patch) => !validateResource(merge(sample, patch)).some(isBlocking));
    return must(valid, `a valid value of status.${field}`);
  });
}

function samplesOf(key: Kind, info: KindInfo): Resource[] {
  const samples = SAMPLES.filter(({ apiVersion, kind }) => lookupKind(apiVersion, kind) === info);
  if (samples.length > 0) return samples;
  const spec = must(SPECS[key], `a sample of ${key}`);
  return [{ apiVersion: info.apiVersion, kind: info.kind, metadata: { name: "default" }, spec }];
}

/** Connects a client to each stream, and a scoped one. `write` returns the messages that a write sends to them. */
async function startReplica(t: TestContext): Promise<{ write(resource: Resource): Promise<string[]> }> {
  const clock = new ManualClock(1e9);
  const store = new HistoryStore();
  const pipelines = SYNCER_TYPES.map((type) => testPipeline({ type, clock }));
  const bgp = new BgpFeed(must(pipelines[SYNCER_TYPES.indexOf("bgp")], "the bgp pipeline").consumer.callbacks);
  const consumers = pipelines.map(({ consumer }) => {
    if (consumer.type === "felix") return { ...consumer, callbacks: bgp.wrap(consumer.callbacks) };
    return consumer.type === "bgp" ? { ...consumer, callbacks: bgp } : consumer;
  });
  const syncers = createSyncers(consumers, { driver: new LaggingDriver(store), clock });
  for (const [i, syncer] of syncers.entries())
    pipelines[i]?.start(syncer, { kinds: syncer.kinds, hasSharedRevisions: true });
  const server = new SyncServer({
    settings: { ...DEFAULT_SERVER_SETTINGS, pingIntervalMs: 600_000 },
    streams: pipelines.map(({ stream }) => stream),
    clock,
    random: () => 0.5,
    defer: setImmediate,
    logger: silentLogger,
    metrics: METRICS,
  });
  t.after(async () => {
    server.close();
    await Promise.all(pipelines.map((pipeline) => pipeline.stop()));
  });
  const hellos = [
    ...SYNCER_TYPES.map((syncer) => ({ ...testHello(syncer), syncer })),
    { ...testHello("scoped"), hostname: "n", scope: { namespaces: ["ns"], allPeers: true } },
  ];
  const clients = hellos.map((hello) => {
    const client = new FakeTransport(hello.clientId);
    server.accept(client);
    client.send(hello);
    return client;
  });
  const settle = async (): Promise<string[]> => {
    // Long enough for the flush window, and for the scopes' periodic messages.
    for (const ms of [0, 100, 2000, 10_000]) {
      await clock.advance(ms);
      for (let i = 0; i < 6; i++) await turn();
    }
    for (const client of clients) assert.ok(!client.closed, client.takeReceived().join("\n"));
    return clients.flatMap(({ peer, messages }) => messages.splice(0).map(({ type }) => `${peer} ${type}`));
  };
  const opening = await settle();
  assert.equal(opening.filter((message) => message.endsWith("snapshot-end")).length, clients.length);
  return {
    write(resource) {
      store.put(resource);
      return settle();
    },
  };
}

for (const [kind, info] of Object.entries(KIND_BY_KEY) as [Kind, KindInfo][]) {
  test(`a write to a ${kind} is sent only if it changes what a consumer reads`, async (t) => {
    const replica = await startReplica(t);
    for (const sample of samplesOf(kind, info)) {
      let resource = applyDefaults(sample);
      const update = (patch: object): Promise<string[]> => {
        resource = merge(resource, patch) as Resource;
        return replica.write(resource);
      };
      const created = await update({});
      assert.equal(created.length === 0, NOT_STREAMED.test(kind), "the creation");
      const unused = [...UNUSED_IN_ALL, ...statusPatches(kind, resource), ...(UNUSED[kind] ?? [])];
      const used = [...(USED[kind] ?? [])];
      (HAS_USED_LABELS.test(kind) ? used : unused).push(RELABEL);
      for (const patch of unused) assert.deepEqual(await update(patch), [], JSON.stringify(patch));
      for (const patch of used) assert.ok((await update(patch)).includes("felix delta"), JSON.stringify(patch));
    }
  });
}
