import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { ItemKey } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";
import type { DatastoreDriver, Item, WatchEvent, WatchStream } from "../../../api/driver.ts";
import { datastoreCodeOf } from "../../../api/errors.ts";
import type { StoredObject } from "./fake-objects.ts";

/** A real or fake API server that the driver compliance suite runs against. */
export interface ComplianceServer {
  /** Opens a driver with read-only RBAC permissions: get, list and watch. */
  open(): Promise<DatastoreDriver>;
  /** Creates or replaces an object, including its status. */
  put(object: StoredObject): Promise<void>;
  remove(object: Pick<StoredObject, "apiVersion" | "kind" | "metadata">): Promise<void>;
  /** Compacts the history of Services, so that requests for older revisions fail with 410 Gone. */
  compactServices(): Promise<void>;
  stop(): Promise<void>;
}

/** The faults that a server must be configured with before the compliance suite runs. */
export interface ComplianceSetup {
  /** A Calico kind whose CRD is not installed. */
  readonly missing: DatastoreKind;
  /** A kind that the driver has no permission to list or watch. */
  readonly forbidden: DatastoreKind;
}

/** The missing and forbidden kinds that the compliance suite expects. */
export const COMPLIANCE_SETUP: ComplianceSetup = { missing: "CalicoNodeStatus", forbidden: "IPReservation" };

const NAMESPACE = "compliance";

function object(
  apiVersion: string,
  kind: string,
  name: string,
  fields: Readonly<Record<string, unknown>> = {},
  metadata: Readonly<Record<string, unknown>> = {},
): StoredObject {
  const isNamespaced = kind !== "Namespace" && kind !== "Tier" && kind !== "GlobalNetworkPolicy";
  return {
    apiVersion,
    kind,
    metadata: { name, ...(isNamespaced && { namespace: NAMESPACE }), ...metadata },
    ...fields,
  };
}

function service(name: string, labels: Readonly<Record<string, string>> = {}): StoredObject {
  const spec = { clusterIP: "None", ports: [{ port: 80, protocol: "TCP" }] };
  return object("v1", "Service", name, { spec }, { labels });
}

function pod(name: string, spec: object, annotations: object = {}): StoredObject {
  const containers = [{ name: "c", image: "i", ports: [{ name: "http", containerPort: 80, protocol: "TCP" }] }];
  return object("v1", "Pod", name, { spec: { containers, ...spec } }, { annotations });
}

const nameOf = (item: ItemKey): string => item.name;

/** Collects all pages of a list. */
async function listAll(
  driver: DatastoreDriver,
  kind: DatastoreKind,
  request: { readonly name?: string } = {},
): Promise<{ readonly items: Item[]; readonly revision: string; readonly missing: string | undefined }> {
  const items: Item[] = [];
  let lastRevision = "";
  let missing: string | undefined;
  for await (const page of driver.list({ kind, signal: AbortSignal.timeout(20_000), ...request })) {
    items.push(...page.items);
    lastRevision = page.revision;
    missing = page.missing;
  }
  return { items, revision: lastRevision, missing };
}

function watchFrom(driver: DatastoreDriver, kind: DatastoreKind, revision: string): Promise<WatchStream> {
  return driver.watch({ kind, revision, signal: AbortSignal.timeout(20_000) });
}

type Change = Exclude<WatchEvent, { readonly type: "bookmark" }>;

/** Reads from a watch until at least `count` non-bookmark events have arrived, and returns those events. */
async function readChanges(stream: WatchStream, count: number): Promise<Change[]> {
  const out: Change[] = [];
  while (out.length < count) {
    const events = await stream.next();
    assert.ok(events !== undefined, "The watch ended unexpectedly");
    for (const event of events) if (event.type !== "bookmark") out.push(event);
  }
  return out;
}

function formatEvent(event: Change): string {
  return event.type === "error" ? `error ${datastoreCodeOf(event.error)}` : `${event.type} ${event.item?.name ?? "?"}`;
}

function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "no error",
    (error: unknown) => datastoreCodeOf(error),
  );
}

/** Registers the tests that the Kubernetes driver must pass against both real and fake API servers. */
export function driverCompliance(
  label: string,
  start: () => Promise<ComplianceServer>,
  options: { readonly skip?: string | false } = {},
): void {
  void describe(`KubernetesDriver on ${label}`, options, () => {
    let server: ComplianceServer;
    const drivers: DatastoreDriver[] = [];
    const open = async (): Promise<DatastoreDriver> => {
      const driver = await server.open();
      drivers.push(driver);
      return driver;
    };

    before(async () => {
      server = await start();
      await server.put(object("v1", "Namespace", NAMESPACE, {}, { labels: { team: "a" } }));
    });

    after(async () => {
      await Promise.all(drivers.map((driver) => driver.close()));
      await server.stop();
    });

    void test("list() returns the stored items, and watch() delivers later changes in order", async () => {
      const driver = await open();
      await server.put(service("order-a"));
      const { items, revision } = await listAll(driver, "KubernetesService");
      const listed = items.find((item) => item.name === "order-a");
      assert.equal(listed?.value?.kind, "Service");
      assert.ok(BigInt(listed.revision) > 0n && BigInt(listed.revision) <= BigInt(revision));
      const stream = await watchFrom(driver, "KubernetesService", revision);
      await server.put(service("order-b"));
      await server.put(service("order-b", { changed: "yes" }));
      await server.remove(service("order-a"));
      const events = await readChanges(stream, 3);
      assert.deepEqual(events.map(formatEvent), ["added order-b", "modified order-b", "deleted order-a"]);
      const [added, modified] = events;
      assert.ok(added?.type === "added" && modified?.type === "modified");
      assert.notEqual(added.item.revision, modified.item.revision);
      assert.deepEqual(modified.encoded?.read(Buffer.from(modified.encoded.bytes)), modified.item);
      stream.close();
      assert.equal(await stream.next(), undefined);
    });

    void test("watch() replays the changes after its start revision", async () => {
      const driver = await open();
      const { revision } = await listAll(driver, "KubernetesService");
      await server.put(service("resume-a"));
      await server.put(service("resume-b"));
      const first = await watchFrom(driver, "KubernetesService", revision);
      const [added] = await readChanges(first, 1);
      first.close();
      assert.ok(added?.type === "added");
      const second = await watchFrom(driver, "KubernetesService", added.revision ?? added.item.revision);
      assert.deepEqual((await readChanges(second, 1)).map(formatEvent), ["added resume-b"]);
      second.close();
    });

    void test("list() and watch() filter by name", async () => {
      const driver = await open();
      await server.put(service("named-a"));
      await server.put(service("named-b"));
      const { items, revision } = await listAll(driver, "KubernetesService", { name: "named-b" });
      assert.deepEqual(items.map(nameOf), ["named-b"]);
      const signal = AbortSignal.timeout(20_000);
      const stream = await driver.watch({ kind: "KubernetesService", name: "named-b", revision, signal });
      await server.remove(service("named-a"));
      await server.remove(service("named-b"));
      assert.deepEqual((await readChanges(stream, 1)).map(formatEvent), ["deleted named-b"]);
      stream.close();
    });

    void test("list() returns all items of a multi-page list", async () => {
      const names = Array.from({ length: 620 }, (_, i) => `many-${String(i).padStart(3, "0")}`);
      const account = (name: string): StoredObject => object("v1", "ServiceAccount", name);
      for (let i = 0; i < names.length; i += 20)
        await Promise.all(names.slice(i, i + 20).map((name) => server.put(account(name))));
      const expected = names.map((name) => `ksa.${NAMESPACE}.${name}`);
      const { items } = await listAll(await open(), "Profile");
      const found = items.map(nameOf).filter((name) => name.includes("many-"));
      assert.deepEqual(found.sort(), expected);
    });

    void test("watch() reports a compacted revision, and a new list recovers", async () => {
      const driver = await open();
      const { revision } = await listAll(driver, "KubernetesService");
      await server.put(service("expired-a"));
      await server.put(service("expired-b"));
      await server.compactServices();
      let code = "no error";
      try {
        const stream = await watchFrom(driver, "KubernetesService", revision);
        const [event] = await readChanges(stream, 1);
        if (event?.type === "error") code = datastoreCodeOf(event.error);
        stream.close();
      } catch (error) {
        code = datastoreCodeOf(error);
      }
      assert.equal(code, "DATASTORE_EXPIRED");
      const { items } = await listAll(driver, "KubernetesService");
      assert.ok(items.some((item) => item.name === "expired-a"));
    });

    void test("list() reports a missing CRD as empty, and probe() fails with DATASTORE_NOT_FOUND", async () => {
      const driver = await open();
      const { items, revision, missing } = await listAll(driver, COMPLIANCE_SETUP.missing);
      assert.deepEqual([items, revision], [[], ""]);
      assert.match(missing ?? "", /^The API server does not serve caliconodestatuses \(crd\.projectcalico\.org\/v1\)$/);
      const probed = await codeOf(driver.probe(COMPLIANCE_SETUP.missing, AbortSignal.timeout(20_000)));
      assert.equal(probed, "DATASTORE_NOT_FOUND");
    });

    void test("list() of an unserved native kind fails with DATASTORE_NOT_FOUND", async () => {
      const driver = await open();
      assert.equal(await codeOf(listAll(driver, "KubernetesAdminNetworkPolicy")), "DATASTORE_NOT_FOUND");
    });

    void test("list(), watch() and probe() of a forbidden kind fail without affecting other kinds", async () => {
      const driver = await open();
      const { forbidden } = COMPLIANCE_SETUP;
      const signal = AbortSignal.timeout(20_000);
      assert.equal(await codeOf(listAll(driver, forbidden)), "DATASTORE_UNAUTHORIZED");
      assert.equal(await codeOf(watchFrom(driver, forbidden, "1")), "DATASTORE_UNAUTHORIZED");
      assert.equal(await codeOf(driver.probe(forbidden, signal)), "DATASTORE_UNAUTHORIZED");
      await listAll(driver, "Tier");
      await driver.probe("Profile", signal);
    });

    void test("only scheduled pods without hostNetwork become endpoints, and a malformed pod does not stop the watch", async () => {
      const driver = await open();
      const { revision } = await listAll(driver, "WorkloadEndpoint");
      const stream = await watchFrom(driver, "WorkloadEndpoint", revision);
      await server.put(pod("unscheduled", {}));
      await server.put(pod("on-host", { nodeName: "node-1", hostNetwork: true }));
      await server.put(pod("bad", { nodeName: "node-1" }, { "cni.projectcalico.org/podIPs": "garbage" }));
      await server.put(pod("good", { nodeName: "node-1" }, { "cni.projectcalico.org/podIP": "10.65.0.2/32" }));
      const [bad, good] = await readChanges(stream, 2);
      stream.close();
      assert.ok(bad?.type === "added" && good?.type === "added");
      assert.equal(bad.item.value, undefined);
      const [issue] = bad.item.issues ?? [];
      assert.equal(issue?.path.join("."), "metadata.annotations.cni.projectcalico.org/podIPs");
      assert.equal(bad.item.subject?.name, "bad");
      assert.equal(good.item.name, "node--1-k8s-good-eth0");
      assert.deepEqual(good.encoded?.read(Buffer.from(good.encoded.bytes)), good.item);
      const { ipNetworks } = (good.item.value?.spec ?? {}) as { readonly ipNetworks?: unknown };
      assert.deepEqual(ipNetworks, ["10.65.0.2/32"]);
      const listed = (await listAll(driver, "WorkloadEndpoint")).items;
      assert.deepEqual(listed.map(nameOf).sort(), ["node--1-k8s-bad-eth0", "node--1-k8s-good-eth0"]);
    });

    void test("a resumed Profile watch misses no Namespace or ServiceAccount changes", async () => {
      const driver = await open();
      await server.put(object("v1", "ServiceAccount", "to-delete"));
      const { items, revision } = await listAll(driver, "Profile");
      const names = items.map(nameOf);
      assert.ok(names.includes(`kns.${NAMESPACE}`) && names.includes(`ksa.${NAMESPACE}.to-delete`));
      assert.equal(names.filter((name) => name === "projectcalico-default-allow").length, 1);
      assert.match(revision, /^\d+\/\d+$/);
      const first = await watchFrom(driver, "Profile", revision);
      await server.put(object("v1", "Namespace", NAMESPACE, {}, { labels: { team: "b" } }));
      const [event] = await readChanges(first, 1);
      first.close();
      assert.ok(event?.type === "modified");
      assert.match(event.revision ?? "", /^\d+\/\d+$/);
      // Delete a ServiceAccount and update a Namespace while no watch is open. The resumed Profile watch must report
      // the deletion, even though the Namespace has a later revision.
      await server.remove(object("v1", "ServiceAccount", "to-delete"));
      await server.put(object("v1", "Namespace", NAMESPACE, {}, { labels: { team: "c" } }));
      const second = await watchFrom(driver, "Profile", event.revision ?? "");
      const after = (await readChanges(second, 2)).map(formatEvent);
      second.close();
      assert.deepEqual(after.sort(), [`deleted ksa.${NAMESPACE}.to-delete`, `modified kns.${NAMESPACE}`]);
    });

    void test("a policy is keyed by its stored name and has its original metadata", async () => {
      const driver = await open();
      const stored = object(
        "crd.projectcalico.org/v1",
        "NetworkPolicy",
        "default.web",
        { spec: { tier: "default", selector: "app == 'web'", ingress: [{ action: "Allow" }] } },
        {
          annotations: {
            "projectcalico.org/metadata": JSON.stringify({
              name: "web",
              labels: { own: "yes" },
              creationTimestamp: null,
            }),
          },
        },
      );
      await server.put(stored);
      const { items } = await listAll(driver, "NetworkPolicy");
      assert.deepEqual(items.map(nameOf), ["default.web"]);
      const { metadata, spec, apiVersion } = items[0]?.value ?? { metadata: { name: "" } };
      assert.equal(apiVersion, "projectcalico.org/v3");
      assert.deepEqual([metadata.name, metadata.labels], ["default.web", { own: "yes" }]);
      assert.deepEqual((spec as { readonly types: unknown }).types, ["Ingress", "Egress"]);
      await server.remove(stored);
    });
  });
}
