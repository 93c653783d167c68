/** Compares the shortcuts for protobuf pods with the plain conversion. The runner prints the seed. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { converterOf, KeyTracker } from "@bulrush/convert";
import { EncodedPod, listAll as listObjects, openTransport } from "@bulrush/kube";
import { CALICO_V3, EARLY_ADDRESSES_ANNOTATION, MIRROR_ANNOTATION } from "@bulrush/model";
import { IS_LONG, ManualClock, testRandom } from "@bulrush/testkit";
import type { DatastoreDriver, Item, WatchEvent } from "../../../api/driver.ts";
import { type DriverFixture, driverFixture, listAll } from "../testing/driver-fixture.ts";
import { readObject } from "./read-object.ts";
import { collectionOf, sourcesOf } from "./source.ts";

const ROUNDS = IS_LONG ? 30_000 : 1500;
const [SOURCE = assert.fail()] = sourcesOf("WorkloadEndpoint", CALICO_V3);
const CNI = "cni.projectcalico.org/";

/** A protobuf field. Its content is a varint, or bytes as Latin-1 text. Undefined omits the field. */
function field(id: number, content: string | number | undefined): string {
  if (content === undefined) return "";
  return typeof content === "number"
    ? varint(id * 8) + varint(content)
    : varint(id * 8 + 2) + varint(content.length) + content;
}

function varint(value: number): string {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode(128 + (value % 128)) + varint(Math.floor(value / 128));
}

const entry = (id: number, key: string, value: string | undefined): string =>
  value === undefined ? "" : field(id, field(1, key) + field(2, value));
const port = (name: string, number: number): string => field(6, field(1, name) + field(3, number) + field(4, "TCP"));
const envelope = (kind: string, raw: string): string => `k8s\0${field(1, field(2, kind))}${field(2, raw)}`;

/** The values of each field of a pod. The first is ordinary. The first nine fields differ between replicas. */
const VALUES = {
  name: ["web-a", "web-b", "w.c--d", "Web", "web-", "", "a/b", "w".repeat(253), "w".repeat(254)],
  uid: ["u1", "u2", "\xff\xc3\xa9", "", undefined],
  createdAt: [1_790_000_000, 1_790_000_001, 1, 0, 253_402_300_799, 253_402_300_800, 2 ** 52, undefined],
  node: ["n1", "n-2", "n.3", "N", "-n", "n/1", "", undefined],
  addresses: [
    ["10.0.0.1"],
    ["10.0.0.2"],
    ["FD00::0:1"],
    ["10.0.0.1", "fd00::1"],
    ["::ffff:10.0.0.3"],
    ["10.0.0.0/8"],
    ["10.0.0.1/32"],
    ["010.0.0.1"],
    [""],
    [],
    ["10.0.0.1", "x"],
    Array.from({ length: 65 }, (_, i) => `10.1.0.${i}`),
  ],
  containerID: ["c1", "c2", "\xff", "", "c".repeat(300), "c".repeat(20_000), "c".repeat(270_000), undefined],
  annotatedIP: ["10.9.0.1/32", "10.9.0.2/32", "", "10.0.0.0/8", undefined],
  annotatedIPs: ["10.9.0.1/32", "10.9.0.3/32,fd00::9/128", "", "x", undefined],
  podIP: ["first", "10.0.0.7", "x", "", undefined],
  namespace: ["shop", "bank", "Shop", undefined],
  generateName: ["web-", "api-", undefined],
  deletedAt: [undefined, 1_790_000_100, 0],
  label: ["web", "api", "", "not valid", "\xff", "x".repeat(20_000), undefined],
  labelKey: ["app", "__proto__", "projectcalico.org/namespace", "pcns.team", `${CNI}podIP`],
  annotationKey: [
    "note",
    MIRROR_ANNOTATION,
    EARLY_ADDRESSES_ANNOTATION,
    "k8s.v1.cni.cncf.io/network-status",
    "not valid",
    `${CNI}allowedSourcePrefixes`,
    `${CNI}podIPx`,
    "qos.projectcalico.org/dscp",
    "vpc.amazonaws.com/pod-ips",
  ],
  annotation: ["10", "12", "", '["10.5.0.0/16"]', "10.9.0.5", `\n\x1b${CNI}podIP\x12\x00`],
  account: ["default", "admin", "a".repeat(63), undefined],
  hostNetwork: [0, 1],
  ports: [port("http", 80), port("http", 81), port("web", 80), port("Not valid", 80), port("http", 70_000), ""],
  containerField: [2, 20],
  phase: ["Running", "Pending", "Succeeded", undefined],
  unread: ["a", "b", "c"],
} as const;

type Name = keyof typeof VALUES;
type Pod = { readonly [K in Name]: (typeof VALUES)[K][number] };
const NAMES = Object.keys(VALUES) as Name[];
const ORDINARY = Object.fromEntries(NAMES.map((name) => [name, VALUES[name][0]])) as Pod;

function encode(pod: Pod, revision: number): string {
  const time = (id: number, seconds: number | undefined): string =>
    field(id, seconds === undefined ? undefined : field(1, seconds));
  const metadata = [
    field(1, pod.name) + field(2, pod.generateName) + field(3, pod.namespace) + field(5, pod.uid),
    field(6, `${revision}`) + time(8, pod.createdAt) + time(9, pod.deletedAt) + entry(11, pod.labelKey, pod.label),
    entry(12, `${CNI}containerID`, pod.containerID) + entry(12, `${CNI}podIP`, pod.annotatedIP),
    entry(12, `${CNI}podIPs`, pod.annotatedIPs) + entry(12, pod.annotationKey, pod.annotation) + field(17, pod.unread),
  ];
  const container = field(pod.containerField, field(1, "app") + field(2, pod.unread) + pod.ports);
  const spec = container + field(8, pod.account) + field(10, pod.node) + field(11, pod.hostNetwork);
  const status = [
    field(1, pod.phase) + field(2, pod.unread) + field(6, pod.podIP === "first" ? pod.addresses[0] : pod.podIP),
    ...pod.addresses.map((ip) => field(12, field(1, ip))),
  ];
  return field(1, metadata.join("")) + field(2, spec) + field(3, status.join(""));
}

function pick<T>(values: readonly T[]): T {
  return values[Math.floor(testRandom() * values.length)] as T;
}

/** Returns pods of which each differs from the previous one in at most two fields, and is often nearly ordinary. */
function randomPods(): Pod[] {
  let pod = ORDINARY;
  const change = (name: Name): Pod => ({ ...pod, [name]: pick<unknown>(VALUES[name]) });
  return Array.from({ length: ROUNDS }, () => {
    if (testRandom() < 0.25) pod = ORDINARY;
    else if (testRandom() < 0.5) pod = change(pick(NAMES));
    return (pod = change(pick(testRandom() < 0.6 ? NAMES.slice(0, 9) : NAMES)));
  });
}

const EVENTS_PER_WATCH = 20;

/** Serves a list of pods at revisions 1, 2 and so on. A watch gets the events after its revision. */
async function serve(
  t: TestContext,
  listed: readonly Pod[],
  modified: readonly Pod[] = [],
  typeAt = (_revision: number) => "MODIFIED",
): Promise<DriverFixture> {
  const fixture = await driverFixture(t, { qps: 1e6, burst: 1e6 });
  fixture.server.faults.push(({ path, query }, response) => {
    if (path !== "/api/v1/pods") return undefined;
    const start = Number(query.get(query.has("watch") ? "resourceVersion" : "continue"));
    const limit = query.has("limit") ? 100 : Infinity;
    const end = start + (query.has("watch") ? EVENTS_PER_WATCH : limit);
    const pods = [...listed, ...(query.has("watch") ? modified : [])].slice(start, end);
    const encoded = pods.map((pod, i) => encode(pod, start + i + 1));
    const frames = encoded.map((pod, i) => {
      const event = field(1, typeAt(start + i + 1)) + field(2, field(1, envelope("Pod", pod)));
      return Buffer.from(event.length.toString(16).padStart(8, "0"), "hex").toString("latin1") + event;
    });
    const metadata = field(1, field(2, `${listed.length}`) + field(3, end < listed.length ? `${end}` : undefined));
    const list = envelope("PodList", metadata + encoded.map((pod) => field(2, pod)).join(""));
    response.setHeader("content-type", "application/vnd.kubernetes.protobuf");
    response.end(query.has("watch") ? frames.join("") : list, "latin1");
    return true;
  });
  return fixture;
}

/** Reads `count` modifications, with as many watches as that takes. */
async function watch(driver: DatastoreDriver, from: number, count: number, signal: AbortSignal): Promise<WatchEvent[]> {
  const all: WatchEvent[] = [];
  for (let revision = `${from}`; Number(revision) < from + count; ) {
    const end = Number(revision) + EVENTS_PER_WATCH;
    const stream = await driver.watch({ kind: "WorkloadEndpoint", revision, signal });
    for (let events = await stream.next(); events !== undefined; events = await stream.next())
      for (const event of events) {
        if (event.type === "error") throw event.error;
        revision = event.revision ?? revision;
        all.push(event);
      }
    // The deletion of a malformed pod has no revision.
    if (revision === "") revision = `${end}`;
  }
  return all;
}

/** Returns what the protobuf library decodes from each pod. */
async function decodeAll(t: TestContext, pods: readonly Pod[]): Promise<object[]> {
  const { server } = await serve(t, pods);
  const transport = await openTransport({ kubeconfigInline: server.kubeconfig() }, new ManualClock());
  t.after(() => transport.close());
  const collection = collectionOf({ source: SOURCE });
  return (await listObjects(transport, collection, t.signal, (pod) => (pod as EncodedPod).decode())).items;
}

function plainItem(decoded: object): Item[] {
  const result = readObject(structuredClone(decoded), SOURCE, {});
  return result.type === "item" ? [result.item] : [];
}

test("listed replicas convert to the same items and updates as each pod does alone", async (t) => {
  const pods = randomPods();
  const expected = (await decodeAll(t, pods)).flatMap(plainItem);
  const decode = t.mock.method(EncodedPod.prototype, "decode");
  const { items } = await listAll((await serve(t, pods)).driver, "WorkloadEndpoint");
  assert.ok(decode.mock.callCount() < 0.95 * pods.length, "the shortcut is exercised");
  assert.equal(items.length, expected.length);
  const newTracker = (): KeyTracker => new KeyTracker(converterOf("WorkloadEndpoint", {}));
  const shared = newTracker();
  const sent = (tracker: KeyTracker, item: Item): unknown => {
    const { updates } = tracker.set(item, item.revision);
    return [updates, tracker.takeEmittedBytes(), tracker.delete(item, "0")];
  };
  const actual = items.map((item) => sent(shared, item));
  for (const [i, item] of expected.entries()) {
    assert.deepEqual(items[i], item);
    if (i % 4 === 0) assert.deepEqual(actual[i], sent(newTracker(), item));
  }
});

test("a list decodes one pod of a template", async (t) => {
  const pods = [0, 1, 2].map(
    (i): Pod => ({
      ...ORDINARY,
      ...Object.fromEntries(NAMES.slice(0, 7).map((name) => [name, VALUES[name][i]])),
      unread: VALUES.unread[i] ?? "a",
    }),
  );
  const decode = t.mock.method(EncodedPod.prototype, "decode");
  assert.equal((await listAll((await serve(t, pods)).driver, "WorkloadEndpoint")).items.length, 3);
  assert.equal(decode.mock.callCount(), 1);
});

test("a watch delivers every pod event that changes a decoded field", async (t) => {
  const pods = randomPods();
  const decoded = await decodeAll(t, pods);
  const events = await watch((await serve(t, [], pods)).driver, 0, pods.length, t.signal);
  const delivered = new Set(
    events.flatMap(({ type, ...event }) => (type === "modified" && "revision" in event ? Number(event.revision) : [])),
  );
  const latest = new Map<string, unknown>();
  for (const [i, { namespace, name }] of pods.entries()) {
    const pod = decoded[i] as { metadata: object };
    const content = { ...pod, metadata: { ...pod.metadata, resourceVersion: "" } };
    if (!isDeepStrictEqual(latest.get(`${namespace}/${name}`), content) && plainItem(pod).length > 0)
      assert.ok(delivered.has(i + 1), `event ${i + 1}`);
    latest.set(`${namespace}/${name}`, content);
  }
});

test("a watch delivers the items and keys that each pod converts to alone", async (t) => {
  const pods = randomPods();
  const types = pods.map(() => pick(["ADDED", "ADDED", "DELETED"]));
  const expected = (await decodeAll(t, pods)).flatMap((pod, i) =>
    plainItem(pod).map((item) =>
      types[i] === "ADDED" ? item : { kind: item.kind, namespace: item.namespace, name: item.name },
    ),
  );
  const { driver } = await serve(t, [], pods, (revision) => types[revision - 1] ?? "");
  const events = await watch(driver, 0, pods.length, t.signal);
  assert.deepEqual(
    events.flatMap((event) => ("item" in event && event.item) || []),
    expected,
  );
});

test("a watch decodes no deleted or hidden pod, and no replica of a pod that still exists", async (t) => {
  const replica: Pod = { ...ORDINARY, name: "web-b" };
  const hidden: Pod[] = [
    { ...replica, node: "" },
    { ...replica, hostNetwork: 1 },
  ];
  const types = ["ADDED", "ADDED", "ADDED", "DELETED", "DELETED", "ADDED"];
  const pods = [...hidden, replica, replica, ORDINARY, replica];
  const { driver } = await serve(t, [ORDINARY], pods, (revision) => types[revision - 2] ?? "");
  await listAll(driver, "WorkloadEndpoint");
  const decode = t.mock.method(EncodedPod.prototype, "decode");
  await watch(driver, 1, pods.length, t.signal);
  assert.deepEqual(
    decode.mock.calls.map((call) => (call.this as EncodedPod).revision),
    ["7"],
  );
});

test("events that change no decoded field become bookmarks, after a list and in later watches", async (t) => {
  const noOps = Array.from({ length: 30 }, (_, i): Pod => ({ ...ORDINARY, unread: i % 2 ? "b" : "c" }));
  const { driver } = await serve(t, [ORDINARY], [...noOps, { ...ORDINARY, label: "api" }, ORDINARY, ...noOps]);
  await listAll(driver, "WorkloadEndpoint");
  const changesAfter = async (revision: number): Promise<unknown[]> =>
    (await watch(driver, revision, 63 - revision, t.signal)).flatMap((event) =>
      event.type === "modified" ? event.revision : [],
    );
  assert.deepEqual(await changesAfter(1), ["32", "33"]);
  // The driver does not know which version a watch from another revision starts with.
  assert.deepEqual(await changesAfter(32), ["33"]);
});
