import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyResource, type DatastoreWriter, type StoredResource } from "@bulrush/datastore";
import { resourceIdOf } from "@bulrush/convert";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { calico, codeOf, openWriter, networkSet, timeoutSignal } from "./fixture.ts";

const ROOT = "/calico/resources/v3/projectcalico.org";

describe("EtcdWriter on a real etcd", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  let writer: DatastoreWriter;
  before(async () => {
    etcd = await EtcdServer.start();
    writer = await openWriter({ endpoints: [etcd.endpoint] });
  });
  after(async () => {
    await writer.close();
    await etcd.stop();
  });

  const id = (kind: string, name: string, namespace = "") => resourceIdOf(calico(kind, name, namespace));
  const mustGet = async (kind: string, name: string, namespace = ""): Promise<StoredResource> => {
    const stored = await writer.get(id(kind, name, namespace), timeoutSignal());
    assert.ok(stored !== undefined, `${kind} ${name} does not exist`);
    return stored;
  };

  test("create() stores a new resource in Calico's format and rejects a duplicate", async () => {
    const policy = calico("NetworkPolicy", "p", "ns", { egress: [{ action: "Allow" }] }, { own: "x" });
    const { resource, revision } = await writer.create(policy, timeoutSignal());
    assert.equal(revision, String(await etcd.revision()));
    assert.equal(resource.metadata.resourceVersion, revision);
    const stored = JSON.parse(await etcd.ctl("get", `${ROOT}/networkpolicies/ns/p`, "--print-value-only")) as {
      readonly metadata: Record<string, unknown>;
    };
    const { uid, creationTimestamp, ...metadata } = stored.metadata;
    assert.match(String(uid), /^[0-9a-f]{8}-[0-9a-f-]{27}$/);
    assert.match(String(creationTimestamp), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
    assert.deepEqual(
      { ...stored, metadata },
      {
        apiVersion: "projectcalico.org/v3",
        kind: "NetworkPolicy",
        metadata: {
          name: "p",
          namespace: "ns",
          labels: { own: "x", "projectcalico.org/tier": "default" },
          annotations: { "projectcalico.org/metadata": '{"name":"p"}' },
        },
        spec: { tier: "default", egress: [{ action: "Allow" }], types: ["Egress"] },
      },
    );
    assert.deepEqual(await mustGet("NetworkPolicy", "p", "ns"), { resource, revision });
    assert.equal(await codeOf(writer.create(policy, timeoutSignal())), "DATASTORE_ALREADY_EXISTS");
  });

  test("update() succeeds only at the current revision", async () => {
    const first = await writer.create(networkSet("u"), timeoutSignal());
    const second = await writer.update(networkSet("u", "11.0.0.0/8"), first.revision, timeoutSignal());
    assert.deepEqual(second.resource.spec, { nets: ["11.0.0.0/8"] });
    assert.equal(second.resource.metadata.uid, first.resource.metadata.uid);
    assert.equal(second.resource.metadata.creationTimestamp, first.resource.metadata.creationTimestamp);
    assert.equal(await codeOf(writer.update(networkSet("u"), first.revision, timeoutSignal())), "DATASTORE_CONFLICT");
    assert.equal(
      await codeOf(writer.update(networkSet("nobody"), first.revision, timeoutSignal())),
      "DATASTORE_NOT_FOUND",
    );
    assert.deepEqual(await mustGet("GlobalNetworkSet", "u"), second);
  });

  test("exactly one of several concurrent updates succeeds", async () => {
    const { revision } = await writer.create(networkSet("race"), timeoutSignal());
    const codes = await Promise.all(
      ["12.0.0.0/8", "13.0.0.0/8", "14.0.0.0/8"].map((net) =>
        codeOf(writer.update(networkSet("race", net), revision, timeoutSignal())),
      ),
    );
    assert.deepEqual([...codes].sort(), ["DATASTORE_CONFLICT", "DATASTORE_CONFLICT", "done"]);
  });

  test("update() preserves the stored status when the resource has none", async () => {
    const node = { ...calico("CalicoNodeStatus", "s", "", { node: "n" }), status: { lastUpdated: "x" } };
    const { revision } = await writer.create(node, timeoutSignal());
    const { resource } = await writer.update(
      calico("CalicoNodeStatus", "s", "", { node: "m" }),
      revision,
      timeoutSignal(),
    );
    assert.deepEqual([resource.spec, resource.status], [{ node: "m" }, { lastUpdated: "x" }]);
  });

  test("delete() checks the revision only if one is specified", async () => {
    const { revision } = await writer.create(networkSet("d"), timeoutSignal());
    const newer = await writer.update(networkSet("d", "11.0.0.0/8"), revision, timeoutSignal());
    const resourceId = id("GlobalNetworkSet", "d");
    assert.equal(await codeOf(writer.delete(resourceId, revision, timeoutSignal())), "DATASTORE_CONFLICT");
    assert.equal(await codeOf(writer.delete(resourceId, "garbage", timeoutSignal())), "DATASTORE_CONFLICT");
    assert.equal(await codeOf(writer.delete(resourceId, newer.revision, timeoutSignal())), "done");
    assert.equal(await codeOf(writer.delete(resourceId, undefined, timeoutSignal())), "DATASTORE_NOT_FOUND");
    assert.equal(await writer.get(resourceId, timeoutSignal()), undefined);
    await writer.create(networkSet("d"), timeoutSignal());
    assert.equal(await codeOf(writer.delete(resourceId, undefined, timeoutSignal())), "done");
  });

  test("list() returns resources sorted by namespace and name, optionally filtered by namespace", async () => {
    for (const [namespace, name] of [
      ["a-b", "x"],
      ["a", "y"],
      ["b", "x"],
      ["a", "x"],
    ] as const)
      await writer.create(calico("NetworkSet", name, namespace), timeoutSignal());
    const listNames = async (namespace?: string): Promise<string[]> => {
      const names: string[] = [];
      const type = { apiVersion: "projectcalico.org/v3", kind: "NetworkSet" };
      const request = { ...type, ...(namespace !== undefined && { namespace }) };
      for await (const page of writer.list(request, timeoutSignal()))
        names.push(...page.map(({ resource }) => `${resource.metadata.namespace}/${resource.metadata.name}`));
      return names;
    };
    assert.deepEqual(await listNames(), ["a/x", "a/y", "a-b/x", "b/x"]);
    assert.deepEqual(await listNames("a"), ["a/x", "a/y"]);
  });

  test("gets, updates and deletes a policy stored with a tier prefix by its unprefixed name", async () => {
    const key = `${ROOT}/globalnetworkpolicies/default.old`;
    const old = calico("GlobalNetworkPolicy", "default.old", "", { tier: "default" });
    await etcd.ctl("put", key, JSON.stringify(old));
    const { resource, revision } = await mustGet("GlobalNetworkPolicy", "old");
    assert.equal(resource.metadata.name, "old");
    assert.equal(await writer.get(id("GlobalNetworkPolicy", "default.old"), timeoutSignal()), undefined);
    const unprefixed = calico("GlobalNetworkPolicy", "old", "", { tier: "default", order: 1 });
    assert.equal(await codeOf(writer.create(unprefixed, timeoutSignal())), "DATASTORE_ALREADY_EXISTS");
    await writer.update(unprefixed, revision, timeoutSignal());
    assert.equal(await etcd.ctl("get", "--prefix", "--keys-only", `${ROOT}/globalnetworkpolicies/`), `${key}\n\n`);
    assert.equal((await mustGet("GlobalNetworkPolicy", "old")).resource.metadata.name, "old");
    await writer.delete(id("GlobalNetworkPolicy", "old"), undefined, timeoutSignal());
    assert.equal(await etcd.ctl("get", key), "");
  });

  test("reports a malformed stored value and allows deleting it", async () => {
    await etcd.ctl("put", `${ROOT}/tiers/broken`, "{");
    assert.equal(await codeOf(writer.get(id("Tier", "broken"), timeoutSignal())), "DATASTORE_MALFORMED");
    const problems: string[] = [];
    const request = { ...id("Tier", ""), onMalformed: (problem: string) => void problems.push(problem) };
    for await (const page of writer.list(request, timeoutSignal())) assert.deepEqual(page, []);
    assert.equal(problems.length, 1);
    assert.match(problems[0] ?? "", /\/tiers\/broken: Invalid JSON: /);
    await writer.delete(id("Tier", "broken"), undefined, timeoutSignal());
    assert.equal(await writer.get(id("Tier", "broken"), timeoutSignal()), undefined);
  });

  test("stores IPAM resources under Calico's IPAM keys", async () => {
    const block = { cidr: "10.0.0.0/30", affinity: "host:n-1", allocations: [null], unallocated: [0], attributes: [] };
    const cases: readonly (readonly [string, string, object, string])[] = [
      ["IPAMBlock", "10-0-0-0-30", block, "/calico/ipam/v2/assignment/ipv4/block/10.0.0.0-30"],
      [
        "BlockAffinity",
        "n-1-10-0-0-0-30",
        { node: "n-1", cidr: "10.0.0.0/30", type: "host", state: "confirmed" },
        "/calico/ipam/v2/host/n-1/ipv4/block/10.0.0.0-30",
      ],
      ["IPAMHandle", "h", { handleID: "h", block: { "10.0.0.0/30": 1 } }, "/calico/ipam/v2/handle/h"],
      ["IPAMConfig", "default", { strictAffinity: true, autoAllocateBlocks: true }, "/calico/ipam/v2/config"],
    ];
    for (const [kind, name, spec, key] of cases) {
      const { revision } = await writer.create(calico(kind, name, "", spec), timeoutSignal());
      assert.equal(await etcd.ctl("get", "--keys-only", key), `${key}\n\n`);
      assert.deepEqual((await mustGet(kind, name)).resource.spec, spec);
      await writer.update(calico(kind, name, "", spec), revision, timeoutSignal());
      await writer.delete(id(kind, name), undefined, timeoutSignal());
      assert.equal(await etcd.ctl("get", key), "");
    }
  });

  test("rejects unsupported kinds and names that are not valid keys", async () => {
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "p", namespace: "ns" } };
    assert.equal(await codeOf(writer.create(pod, timeoutSignal())), "DATASTORE_NOT_SUPPORTED");
    assert.equal(await codeOf(writer.get(resourceIdOf(pod), timeoutSignal())), "DATASTORE_NOT_SUPPORTED");
    assert.equal(await codeOf(writer.create(calico("Tier", "a/b"), timeoutSignal())), "DATASTORE_INVALID");
    assert.equal(await codeOf(writer.create(networkSet("x".repeat(2 << 20)), timeoutSignal())), "DATASTORE_INVALID");
  });

  test("applyResource() creates, updates or skips a resource as needed", async () => {
    const apply = async (net: string): Promise<string> =>
      (await applyResource(writer, networkSet("applied", net), timeoutSignal())).action;
    assert.equal(await apply("10.0.0.0/8"), "created");
    assert.equal(await apply("10.0.0.0/8"), "unchanged");
    assert.equal(await apply("11.0.0.0/8"), "configured");
  });

  test("legacyVersion() returns the version that Calico v2 stored", async () => {
    assert.equal(await writer.legacyVersion?.(timeoutSignal()), undefined);
    await etcd.ctl("put", "/calico/v1/config/CalicoVersion", "v2.6.12");
    assert.equal(await writer.legacyVersion?.(timeoutSignal()), "v2.6.12");
  });
});
