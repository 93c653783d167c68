import assert from "node:assert/strict";
import { test } from "node:test";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "../api/errors.ts";
import { memoryWriter } from "../testing/memory-writer.ts";
import { specOfClusterInformation, nextClusterInformation } from "./cluster-information.ts";
import { ensureInitialized } from "./ensure-initialized.ts";
import { findLegacyData, legacyDataError } from "./legacy-data.ts";

const GUID = "0123456789abcdef0123456789abcdef";

function information(spec: object): Resource {
  return { apiVersion: CALICO_V3, kind: "ClusterInformation", metadata: { name: "default" }, spec };
}

const FULL = { clusterGUID: "g", calicoVersion: "v3.30.0", clusterType: "k8s,typha", datastoreReady: true };

const merges: readonly [
  title: string,
  spec: object | undefined,
  version: string,
  type: string,
  next: object | undefined,
][] = [
  [
    "creates the resource when it is missing",
    undefined,
    "v3.31.0",
    "typha",
    { calicoVersion: "v3.31.0", clusterType: "typha", clusterGUID: GUID, datastoreReady: true },
  ],
  ["omits an empty version", undefined, "", "", { clusterGUID: GUID, datastoreReady: true }],
  ["changes nothing when the resource is up to date", FULL, "", "typha", undefined],
  ["changes nothing for the same version", FULL, "v3.30.0", "typha,k8s", undefined],
  ["replaces a different version", FULL, "v3.29.0", "", { ...FULL, calicoVersion: "v3.29.0" }],
  ["appends new cluster type tokens", FULL, "", "a,typha,b", { ...FULL, clusterType: "k8s,typha,a,b" }],
  ["drops a trailing comma", { ...FULL, clusterType: "k8s,bgp," }, "", "kdd", { ...FULL, clusterType: "k8s,bgp,kdd" }],
  ["preserves datastoreReady: false", { ...FULL, datastoreReady: false }, "", "typha", undefined],
  [
    "fills in a missing ready flag and an empty GUID",
    { ...FULL, datastoreReady: undefined, clusterGUID: "" },
    "",
    "",
    { ...FULL, clusterGUID: GUID },
  ],
  ["preserves unknown fields", { ...FULL, variant: "X" }, "v4", "", { ...FULL, variant: "X", calicoVersion: "v4" }],
];
for (const [title, spec, version, clusterType, next] of merges) {
  test(`nextClusterInformation() ${title}`, () => {
    const existing = spec === undefined ? undefined : information(spec);
    assert.deepEqual(nextClusterInformation(existing, { version, clusterType }, () => GUID)?.spec, next);
  });
}

function options(clock = new ManualClock()) {
  const { signal } = new AbortController();
  return { version: "", clusterType: "typha", clock, signal, newGuid: () => GUID };
}

test("ensureInitialized() creates ClusterInformation and the three tiers, once", async () => {
  const writer = memoryWriter({ type: "kubernetes" });
  await ensureInitialized(writer, options());
  assert.deepEqual(writer.calls, [
    "create ClusterInformation default",
    "create Tier kube-admin",
    "create Tier default",
    "create Tier kube-baseline",
  ]);
  assert.deepEqual(specOfClusterInformation(writer.find("ClusterInformation", "default")), {
    clusterType: "typha,kdd",
    clusterGUID: GUID,
    datastoreReady: true,
  });
  assert.deepEqual(writer.find("Tier", "kube-admin")?.spec, { order: 1000, defaultAction: "Pass" });
  assert.deepEqual(writer.find("Tier", "default")?.spec, { order: 1_000_000, defaultAction: "Deny" });
  assert.deepEqual(writer.find("Tier", "kube-baseline")?.spec, { order: 10_000_000, defaultAction: "Pass" });
  writer.calls.length = 0;
  await ensureInitialized(writer, options());
  assert.deepEqual(writer.calls, []);
});

test("ensureInitialized() adds kdd only for the Kubernetes datastore", async () => {
  const writer = memoryWriter({ type: "etcdv3" });
  await ensureInitialized(writer, options());
  assert.equal(specOfClusterInformation(writer.find("ClusterInformation", "default")).clusterType, "typha");
});

const failures: readonly [
  title: string,
  fails: Readonly<Record<string, DatastoreErrorCode>>,
  code: DatastoreErrorCode | undefined,
  calls: number,
][] = [
  [
    "continues after an error and throws the first error",
    { "create ClusterInformation default": "DATASTORE_UNAUTHORIZED", "create Tier default": "DATASTORE_TIMEOUT" },
    "DATASTORE_UNAUTHORIZED",
    4,
  ],
  ["ignores a permission error for a tier", { "create Tier default": "DATASTORE_UNAUTHORIZED" }, undefined, 4],
  ["ignores a tier that was created concurrently", { "create Tier default": "DATASTORE_ALREADY_EXISTS" }, undefined, 4],
  ["throws other tier errors", { "create Tier default": "DATASTORE_TIMEOUT" }, "DATASTORE_TIMEOUT", 4],
];
for (const [title, fails, code, calls] of failures) {
  test(`ensureInitialized() ${title}`, async () => {
    const writer = memoryWriter({ type: "kubernetes", fails });
    const thrown = await ensureInitialized(writer, options()).then(
      () => undefined,
      (error: unknown) => datastoreCodeOf(error),
    );
    assert.deepEqual([thrown, writer.calls.length], [code, calls]);
  });
}

test("ensureInitialized() rereads and retries one second after a conflict", async () => {
  const clock = new ManualClock();
  const writer = memoryWriter({
    type: "kubernetes",
    fails: { "create ClusterInformation default": "DATASTORE_ALREADY_EXISTS" },
    onFailure: (self) => self.put(information({ clusterGUID: "theirs", datastoreReady: false })),
  });
  const done = ensureInitialized(writer, options(clock));
  await clock.advance(999);
  assert.deepEqual(writer.calls, ["create ClusterInformation default"]);
  await clock.advance(1);
  await done;
  assert.deepEqual(writer.calls.slice(0, 2), [
    "create ClusterInformation default",
    "update ClusterInformation default",
  ]);
  assert.deepEqual(specOfClusterInformation(writer.find("ClusterInformation", "default")), {
    clusterGUID: "theirs",
    datastoreReady: false,
    clusterType: "typha,kdd",
  });
});

test("ensureInitialized() stops when its signal aborts", async () => {
  const abort = new AbortController();
  const fails = { "create ClusterInformation default": "DATASTORE_CONFLICT" } as const;
  const writer = memoryWriter({ type: "kubernetes", fails });
  const done = ensureInitialized(writer, { ...options(), signal: abort.signal });
  abort.abort(new Error("too long"));
  await assert.rejects(done, /too long/);
});

const versions: readonly [
  title: string,
  spec: object | undefined,
  v1: string | undefined,
  found: string | RegExp | undefined,
][] = [
  ["accepts v3 data", { calicoVersion: "v3.0.1" }, "v2.6.0", undefined],
  ["accepts later major versions", { calicoVersion: "v10" }, undefined, undefined],
  ["accepts an empty datastore", undefined, undefined, undefined],
  ["detects 2.x from ClusterInformation", { calicoVersion: "2.6.5" }, undefined, "2.6.5 ClusterInformation default"],
  ["detects 1.x from ClusterInformation", { calicoVersion: "v1.9" }, undefined, "v1.9 ClusterInformation default"],
  ["rejects an invalid version", { calicoVersion: "master" }, undefined, /has an invalid Calico version "master"/],
  ["checks v1 data when ClusterInformation is missing", undefined, "v2.6.1", "v2.6.1 v1 GlobalConfig CalicoVersion"],
  [
    "checks v1 data when ClusterInformation has no version",
    { calicoVersion: "" },
    "2.5",
    "2.5 v1 GlobalConfig CalicoVersion",
  ],
  ["rejects v1 data with a v3 version", undefined, "v3.1.0", /must be older than 3\.0/],
  ["treats forbidden data as absent", undefined, "DATASTORE_UNAUTHORIZED", undefined],
  ["propagates connection errors", undefined, "DATASTORE_CONNECTION_REFUSED", /unreachable/],
];
for (const [title, spec, v1, expected] of versions) {
  test(`findLegacyData() ${title}`, async () => {
    const legacyVersion = (): Promise<string | undefined> =>
      v1?.startsWith("DATASTORE_") === true
        ? Promise.reject(new DatastoreError("unreachable", { code: v1 as DatastoreErrorCode }))
        : Promise.resolve(v1);
    const writer = { ...memoryWriter({ type: "kubernetes" }), legacyVersion };
    if (spec !== undefined) writer.put(information(spec));
    const finding = findLegacyData(writer, new AbortController().signal);
    if (expected instanceof RegExp) await assert.rejects(finding, expected);
    else {
      const data = await finding;
      assert.equal(data === undefined ? undefined : `${data.version} ${data.where}`, expected);
      assert.deepEqual(writer.calls, []);
    }
  });
}

test("legacyDataError() includes the version, its source and the remedy", () => {
  const error = legacyDataError({ version: "2.6.5", where: "ClusterInformation default" }, { type: "etcdv3" });
  assert.equal(error.code, "DATASTORE_LEGACY_DATA");
  assert.match(error.message, /Calico 2\.6\.5 \(ClusterInformation default\).*upgrade from 2\.6 to 3\.x/);
});

const RECORD = "bulrush.io/auto-host-endpoints";
const controllers = (autoCreate: string): Resource => ({
  apiVersion: CALICO_V3,
  kind: "KubeControllersConfiguration",
  metadata: { name: "default" },
  spec: { controllers: { node: { hostEndpoint: { autoCreate } } } },
});
const hostEndpoint = (creator: string): Resource => ({
  apiVersion: CALICO_V3,
  kind: "HostEndpoint",
  metadata: { name: "n1-auto-hep", labels: { "projectcalico.org/created-by": creator } },
  spec: { node: "n1", interfaceName: "*" },
});

for (const [title, stored, record] of [
  ["an empty datastore", [], "Enabled"],
  ["a restore without a ClusterInformation", [controllers("Enabled")], "Disabled"],
  ["a first install beside Calico", [controllers("Enabled"), hostEndpoint("calico-kube-controllers")], "Enabled"],
  ["an upgrade without autoCreate", [information(FULL), controllers("Disabled")], "Enabled"],
  [
    "an upgrade with an ignored autoCreate",
    [information(FULL), controllers("Enabled"), hostEndpoint("me")],
    "Disabled",
  ],
  ["a migration", [information(FULL), controllers("Enabled"), hostEndpoint("calico-kube-controllers")], "Enabled"],
] as const)
  test(`ensureInitialized() records ${record} for ${title}, once`, async () => {
    const writer = memoryWriter({ type: "kubernetes" });
    for (const resource of stored) writer.put(resource);
    for (const later of ["Disabled", "Enabled", "Enabled"]) {
      await ensureInitialized(writer, options());
      assert.equal(writer.find("ClusterInformation", "default")?.metadata.annotations?.[RECORD], record);
      writer.put(controllers(later));
    }
  });

for (const [autoCreate, record] of [
  ["Enabled", "Disabled"],
  ["Disabled", "Enabled"],
] as const)
  test(`ensureInitialized() records ${record} for a directory without a GUID if autoCreate is ${autoCreate}`, async () => {
    const writer = memoryWriter({ type: "file" });
    writer.put(information({ datastoreReady: true }));
    writer.put(controllers(autoCreate));
    await ensureInitialized(writer, options());
    assert.equal(writer.find("ClusterInformation", "default")?.metadata.annotations?.[RECORD], record);
  });

test("ensureInitialized() records nothing if it may not read the configuration", async () => {
  const writer = memoryWriter({ type: "kubernetes" });
  const get: typeof writer.get = (id, signal) =>
    id.kind === "KubeControllersConfiguration"
      ? Promise.reject(new DatastoreError("Forbidden", { code: "DATASTORE_UNAUTHORIZED" }))
      : writer.get(id, signal);
  await ensureInitialized({ ...writer, get }, options());
  const stored = writer.find("ClusterInformation", "default");
  assert.equal(specOfClusterInformation(stored).clusterGUID, GUID);
  assert.equal(stored?.metadata.annotations, undefined);
});
