import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type ResourceId, withRollback } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { applyResource } from "../../../api/apply.ts";
import type { DatastoreWriter, StoredResource } from "../../../api/writer.ts";
import { datastoreCodeOf } from "../../../api/errors.ts";
import type { StoredObject } from "./fake-objects.ts";

/** A real or fake API server that the writer compliance suite runs against. */
export interface WriterServer {
  openWriter(): Promise<DatastoreWriter>;
  /** Reads the raw stored object, bypassing the writer. */
  read(object: Pick<StoredObject, "apiVersion" | "kind" | "metadata">): Promise<StoredObject>;
  create(object: StoredObject): Promise<void>;
  stop(): Promise<void>;
}

const V3 = "projectcalico.org/v3";
const CRD = "crd.projectcalico.org/v1";
const NAMESPACE = "writes";

function policy(name: string, fields: { readonly metadata?: object; readonly spec?: object } = {}): Resource {
  return {
    apiVersion: V3,
    kind: "NetworkPolicy",
    metadata: { name, namespace: NAMESPACE, ...fields.metadata },
    spec: { selector: "all()", ingress: [{ action: "Allow" }], ...fields.spec },
  };
}

function idOf(kind: string, name: string, namespace = NAMESPACE, apiVersion = V3): ResourceId {
  return { apiVersion, kind, namespace, name };
}

function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "no error",
    (error: unknown) => datastoreCodeOf(error),
  );
}

/** Registers the tests that the Kubernetes writer must pass against a server with the crd.projectcalico.org/v1 CRDs. */
export function writerCompliance(
  label: string,
  start: () => Promise<WriterServer>,
  options: { readonly skip?: string | false } = {},
): void {
  void describe(`KubernetesWriter on ${label}`, options, () => {
    const { signal } = new AbortController();
    let server: WriterServer;
    let writer: DatastoreWriter;

    before(async () => {
      server = await start();
      writer = await server.openWriter();
      await server.create({ apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } });
    });

    after(async () => {
      await writer.close();
      await server.stop();
    });

    const mustGet = async (id: ResourceId): Promise<StoredResource> => {
      const stored = await writer.get(id, signal);
      assert.ok(stored !== undefined, `${id.kind} ${id.name} must exist`);
      return stored;
    };

    void test("create() stores a policy in Calico's format, and get() restores its original metadata", async () => {
      const metadata = { labels: { team: "a" }, annotations: { note: "x" } };
      const created = await writer.create(policy("web", { metadata }), signal);
      const stored = await server.read({
        apiVersion: CRD,
        kind: "NetworkPolicy",
        metadata: { name: "web", namespace: NAMESPACE },
      });
      const annotations = stored.metadata["annotations"] as Readonly<Record<string, string>>;
      assert.deepEqual(JSON.parse(annotations["projectcalico.org/metadata"] ?? ""), {
        name: "web",
        labels: { team: "a", "projectcalico.org/tier": "default" },
        annotations: { note: "x" },
      });
      assert.deepEqual(stored.metadata["labels"], { "projectcalico.org/tier": "default" });
      const got = await mustGet(idOf("NetworkPolicy", "web"));
      assert.deepEqual([got.resource, got.revision], [created.resource, created.revision]);
      assert.equal(got.resource.apiVersion, V3);
      assert.equal(got.revision, got.resource.metadata.resourceVersion);
      assert.deepEqual(got.resource.metadata.labels, { team: "a", "projectcalico.org/tier": "default" });
      assert.notEqual(got.resource.metadata.uid, stored.metadata["uid"]);
      const { tier, types } = got.resource.spec as { readonly tier: unknown; readonly types: unknown };
      assert.deepEqual([tier, types], ["default", ["Ingress"]]);
      assert.equal(await codeOf(writer.create(policy("web"), signal)), "DATASTORE_ALREADY_EXISTS");
    });

    void test("update() preserves uid and creationTimestamp and requires the current revision", async () => {
      const created = await writer.create(policy("changed", { metadata: { labels: { a: "b" } } }), signal);
      const next = policy("changed", { spec: { selector: "a == 'b'" } });
      const updated = await writer.update(next, created.revision, signal);
      assert.equal(updated.resource.metadata.uid, created.resource.metadata.uid);
      assert.equal(updated.resource.metadata.creationTimestamp, created.resource.metadata.creationTimestamp);
      assert.deepEqual(updated.resource.metadata.labels, { "projectcalico.org/tier": "default" });
      assert.equal((updated.resource.spec as { readonly selector: unknown }).selector, "a == 'b'");
      assert.equal(await codeOf(writer.update(next, created.revision, signal)), "DATASTORE_CONFLICT");
      const other = { ...next, metadata: { ...next.metadata, uid: "00000000-0000-4000-8000-ffffffffffff" } };
      assert.equal(await codeOf(writer.update(other, updated.revision, signal)), "DATASTORE_CONFLICT");
      assert.equal(await codeOf(writer.update(policy("never"), "1", signal)), "DATASTORE_NOT_FOUND");
    });

    void test("delete() removes a resource and rejects a stale revision", async () => {
      const created = await writer.create(policy("gone"), signal);
      const updated = await writer.update(policy("gone", { spec: { order: 5 } }), created.revision, signal);
      const id = idOf("NetworkPolicy", "gone");
      assert.equal(await codeOf(writer.delete(id, created.revision, signal)), "DATASTORE_CONFLICT");
      await writer.delete(id, updated.revision, signal);
      assert.equal(await writer.get(id, signal), undefined);
      assert.equal(await codeOf(writer.delete(id, undefined, signal)), "DATASTORE_NOT_FOUND");
    });

    void test("a policy stored with the default. prefix is updated under its stored name", async () => {
      const text = JSON.stringify({ name: "old", creationTimestamp: null });
      await server.create({
        apiVersion: CRD,
        kind: "NetworkPolicy",
        metadata: { name: "default.old", namespace: NAMESPACE, annotations: { "projectcalico.org/metadata": text } },
        spec: { selector: "all()" },
      });
      const got = await mustGet(idOf("NetworkPolicy", "old"));
      assert.equal(got.resource.metadata.name, "old");
      assert.equal(await codeOf(writer.create(policy("old"), signal)), "DATASTORE_ALREADY_EXISTS");
      const applied = await applyResource(writer, policy("old", { spec: { order: 7 } }), signal);
      assert.equal(applied.action, "configured");
      const reference = {
        apiVersion: CRD,
        kind: "NetworkPolicy",
        metadata: { name: "default.old", namespace: NAMESPACE },
      };
      assert.equal(((await server.read(reference))["spec"] as { readonly order: unknown }).order, 7);
      assert.equal(await writer.get(idOf("NetworkPolicy", "default.old"), signal), undefined);
      await writer.delete(idOf("NetworkPolicy", "old"), undefined, signal);
    });

    void test("a deadline is stored where kubectl can remove it", async () => {
      const written = withRollback(policy("pending"), { deadlineMs: 1000, previous: { order: 1 } });
      await writer.create(written, signal);
      const { metadata } = await server.read({ ...written, apiVersion: CRD } as StoredObject);
      const { "projectcalico.org/metadata": text, ...own } = metadata["annotations"] as Record<string, string>;
      assert.deepEqual(Object.keys(own), ["bulrush.io/confirm-by", "bulrush.io/previous-spec"]);
      assert.doesNotMatch(text ?? "", /bulrush/);
    });

    void test("removing a deadline changes nothing else in a policy that kubectl wrote", async () => {
      const metadata = { labels: { team: "a" }, annotations: { note: "x" }, finalizers: ["a.example/b"] };
      const confirmed = { ...policy("managed", { metadata, spec: { tier: "default" } }), apiVersion: CRD };
      await server.create(withRollback(confirmed, { deadlineMs: 1000 }) as StoredObject);
      const { resource, revision } = await mustGet(idOf("NetworkPolicy", "managed"));
      await writer.update(withRollback(resource, undefined), revision, signal);
      const stored = await server.read(confirmed as StoredObject);
      assert.partialDeepStrictEqual(stored, confirmed);
      assert.deepEqual([stored.metadata["annotations"], stored["spec"]], [metadata.annotations, confirmed.spec]);
    });

    void test("applyResource() is idempotent", async () => {
      const pool: Resource = { apiVersion: V3, kind: "IPPool", metadata: { name: "p" }, spec: { cidr: "10.0.0.0/16" } };
      assert.equal((await applyResource(writer, pool, signal)).action, "created");
      assert.equal((await applyResource(writer, pool, signal)).action, "unchanged");
      assert.equal((await applyResource(writer, policy("twice"), signal)).action, "created");
      assert.equal((await applyResource(writer, policy("twice"), signal)).action, "unchanged");
    });

    void test("list() returns the resources of a namespace in name order", async () => {
      const names = Array.from({ length: 3 }, (_, i) => `listed-${i}`);
      for (const name of names) await writer.create(policy(name), signal);
      const found: string[] = [];
      for await (const page of writer.list({ apiVersion: V3, kind: "NetworkPolicy", namespace: NAMESPACE }, signal))
        found.push(...page.map(({ resource }) => resource.metadata.name));
      assert.deepEqual(
        found.filter((name) => name.startsWith("listed-")),
        names,
      );
      assert.deepEqual(found, [...found].sort());
    });

    void test("create() writes the status subresource, and update() preserves it", async () => {
      const status: Resource = {
        apiVersion: V3,
        kind: "CalicoNodeStatus",
        metadata: { name: "s" },
        spec: { node: "n", classes: ["Agent"], updatePeriodSeconds: 10 },
        status: { lastUpdated: "2026-01-01T00:00:00Z" },
      };
      const created = await writer.create(status, signal);
      assert.deepEqual(created.resource.status, status.status);
      const { status: _, ...rest } = status;
      const updated = await writer.update(
        { ...rest, spec: { node: "n", classes: ["BGP"], updatePeriodSeconds: 10 } },
        created.revision,
        signal,
      );
      assert.deepEqual(updated.resource.status, status.status);
      assert.deepEqual((updated.resource.spec as { readonly classes: unknown }).classes, ["BGP"]);
    });

    void test("a Calico Node is written as annotations on the Kubernetes Node", async () => {
      await server.create({ apiVersion: "v1", kind: "Node", metadata: { name: "node-1", labels: { zone: "z" } } });
      const id = idOf("Node", "node-1", "");
      const { resource, revision } = await mustGet(id);
      assert.equal(resource.apiVersion, V3);
      const spec = { bgp: { ipv4Address: "10.0.0.1/24", asNumber: 64512 }, ipv4VXLANTunnelAddr: "192.168.1.1" };
      const labels = { ...resource.metadata.labels, rack: "r1" };
      const changed = { ...resource, metadata: { ...resource.metadata, labels }, spec };
      const written = await writer.update(changed, revision, signal);
      const read = written.resource.spec as { readonly bgp: unknown; readonly ipv4VXLANTunnelAddr: unknown };
      assert.deepEqual(read.bgp, { ipv4Address: "10.0.0.1/24", asNumber: "64512" });
      assert.equal(read.ipv4VXLANTunnelAddr, "192.168.1.1");
      assert.deepEqual(written.resource.metadata.labels, { zone: "z", rack: "r1" });
      const cleared = await writer.update({ ...written.resource, spec: {} }, written.revision, signal);
      assert.equal((cleared.resource.spec as { readonly bgp?: unknown }).bgp, undefined);
      assert.equal(await codeOf(writer.update(changed, revision, signal)), "DATASTORE_CONFLICT");
      assert.equal(await codeOf(writer.create(changed, signal)), "DATASTORE_NOT_SUPPORTED");
      assert.equal(await codeOf(writer.delete(id, undefined, signal)), "DATASTORE_NOT_SUPPORTED");
    });

    void test("native Kubernetes kinds are written unchanged", async () => {
      const kubernetes: Resource = {
        apiVersion: "networking.k8s.io/v1",
        kind: "NetworkPolicy",
        metadata: { name: "native", namespace: NAMESPACE },
        spec: { podSelector: {}, policyTypes: ["Ingress"] },
      };
      assert.equal((await applyResource(writer, kubernetes, signal)).action, "created");
      const got = await mustGet(idOf("NetworkPolicy", "native", NAMESPACE, "networking.k8s.io/v1"));
      assert.deepEqual(got.resource.spec, kubernetes.spec);
      await writer.delete(idOf("NetworkPolicy", "native", NAMESPACE, "networking.k8s.io/v1"), got.revision, signal);
    });

    void test("get() rejects derived kinds and unserved kinds", async () => {
      assert.equal(await codeOf(writer.get(idOf("WorkloadEndpoint", "w"), signal)), "DATASTORE_NOT_SUPPORTED");
      assert.equal(await codeOf(writer.get(idOf("Profile", "p", ""), signal)), "DATASTORE_NOT_SUPPORTED");
      assert.equal(await codeOf(writer.get(idOf("BGPFilter", "f", ""), signal)), "DATASTORE_NOT_FOUND");
      assert.equal(await writer.legacyVersion?.(signal), undefined);
    });
  });
}
