/** Checks the agent's pod address writer, with the shipped role and admission policies, on a real API server. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { openPodAddressWriter, type PodAddressWriter } from "@bulrush/datastore";
import { EARLY_ADDRESSES_ANNOTATION as KEY } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";

const RBAC = "rbac.authorization.k8s.io";
const NAME = "bulrush-early-addresses";
const PODS = "/api/v1/namespaces/default/pods";
const MIRROR = "kubernetes.io/config.mirror";
const ONLY_AGENT = /Only the Bulrush agent/;
const NOT_FOUND = { code: "DATASTORE_NOT_FOUND" };
const UNAUTHORIZED = { code: "DATASTORE_UNAUTHORIZED" };

function pod(name: string, metadata: object = {}, spec: object = { nodeName: "n1" }): KubeObject {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "default", ...metadata },
    spec: { containers: [{ name: "c", image: "none" }], ...spec },
  };
}

const idOf = ({ metadata }: KubeObject): Parameters<PodAddressWriter["write"]>[0] => ({
  namespace: "default",
  name: metadata.name ?? "",
  uid: metadata["uid"] as string,
  isStatic: false,
});

const annotate = (value: string | null): object => ({ metadata: { annotations: { [KEY]: value } } });

const forbidden = (request: Promise<unknown>, message: RegExp): Promise<void> =>
  assert.rejects(request, { status: 403, message });

describe("early pod addresses", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let admin: KubeAdmin;
  /** The token, API client and writer of the agent on node n1. */
  let token: string;
  let agent: KubeAdmin;
  let writer: PodAddressWriter;
  const clients: { close(): void }[] = [];

  function clientFor(bearer: string): KubeAdmin {
    const client = kube.clientFor(bearer);
    clients.push(client);
    return client;
  }

  /** Returns the token of a new pod on node n1. */
  async function boundToken(namespace: string, account: string): Promise<string> {
    await admin.apply({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name: account, namespace } });
    await admin.create(pod(account, { namespace }, { nodeName: "n1", serviceAccountName: account }));
    const { body } = await admin.request("POST", `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`, {
      spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name: account } },
    });
    return (body as { status: { token: string } }).status.token;
  }

  /** Opens a writer as in a pod, whose token the kubelet projects into the directory `name`. */
  async function writerFor(name: string, bearer: string): Promise<PodAddressWriter> {
    const serviceAccountDirectory = join(kube.directory, name);
    mkdirSync(serviceAccountDirectory);
    writeFileSync(join(serviceAccountDirectory, "token"), bearer);
    writeFileSync(join(serviceAccountDirectory, "ca.crt"), kube.files.caPem);
    const inCluster = { host: "127.0.0.1", port: String(kube.port) };
    const opened = await openPodAddressWriter(
      { type: "kubernetes", inCluster, serviceAccountDirectory },
      systemClock(),
    );
    clients.push(opened);
    return opened;
  }

  async function published(object: KubeObject): Promise<string | undefined> {
    return ((await admin.get(object)).metadata["annotations"] as Record<string, string> | undefined)?.[KEY];
  }

  before(async () => {
    kube = await KubeServer.start();
    admin = kube.admin;
    await installAdmissionPolicies(admin);
    await admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n1" } });
    token = await boundToken("kube-system", "bulrush-agent");
    agent = clientFor(token);
    writer = await writerFor("agent", token);
    const first = await admin.create(pod("first"));
    await waitFor("the role is in effect", () => agent.patch(first, {}, "status"));
  });

  after(async () => {
    for (const client of clients) client.close();
    await kube.stop();
  });

  test("the writer sets, changes and removes the annotation, also on a running or terminating pod", async () => {
    const owner = { apiVersion: "v1", kind: "Node", name: "n1", uid: "1" };
    const metadata = { labels: { a: "b" }, annotations: { c: "d" }, finalizers: ["a.b/c"], ownerReferences: [owner] };
    const web = await admin.apply(pod("web", metadata));
    await writer.write(idOf(web), ["10.0.0.1"]);
    assert.equal(await published(web), "10.0.0.1");
    const conditions = [{ type: "Ready", status: "True", lastTransitionTime: "2026-01-01T00:00:00Z" }];
    await admin.patch(web, { status: { phase: "Running", podIP: "10.0.0.1", conditions } }, "status");
    await writer.write(idOf(web), ["10.0.0.2", "fd00::2"]);
    assert.equal(await published(web), "10.0.0.2,fd00::2");
    await admin.delete(web);
    await writer.write(idOf(web), []);
    await writer.write(idOf(web), []);
    assert.deepEqual((await admin.get(web)).metadata["annotations"], { c: "d" });
  });

  test("the writer publishes 60 pods at once", async () => {
    const pods = await Promise.all(Array.from({ length: 60 }, (_, i) => admin.create(pod(`burst-${i}`))));
    await Promise.all(pods.map((object, i) => writer.write(idOf(object), [`10.0.1.${i}`])));
    for (const [i, object] of pods.entries()) assert.equal(await published(object), `10.0.1.${i}`);
  });

  test("the writer reports a deleted or recreated pod as not found", async () => {
    const old = await admin.create(pod("reborn"));
    for (const nodeName of ["n2", "n1"]) {
      await admin.delete(old);
      await assert.rejects(writer.write(idOf(old), ["10.0.0.1"]), NOT_FOUND);
      await admin.create(pod("reborn", {}, { nodeName }));
      for (const addresses of [["10.0.0.1"], []]) await assert.rejects(writer.write(idOf(old), addresses), NOT_FOUND);
      assert.equal(await published(old), undefined);
    }
    await writer.write({ ...idOf(old), uid: "" }, ["10.0.0.1"]);
    assert.equal(await published(old), "10.0.0.1");
  });

  test("the writer identifies a static pod by the annotation of its mirror pod", async () => {
    const mirror = await admin.create(pod("static-n1", { annotations: { [MIRROR]: "hash" } }));
    const impostor = await admin.create(pod("impostor-n1"));
    await assert.rejects(writer.write({ ...idOf(mirror), uid: "other", isStatic: true }, ["10.0.0.1"]), NOT_FOUND);
    await assert.rejects(writer.write({ ...idOf(impostor), uid: "hash", isStatic: true }, ["10.0.0.1"]), NOT_FOUND);
    await writer.write({ ...idOf(mirror), uid: "hash", isStatic: true }, ["10.0.0.2"]);
    assert.deepEqual([await published(mirror), await published(impostor)], ["10.0.0.2", undefined]);
  });

  test("the writer tells a missing permission from an invalid token, and follows token rotation", async () => {
    const id = idOf(await admin.create(pod("rotated")));
    const rotating = await writerFor("rotating", await boundToken("kube-system", "bulrush-node-cleanup"));
    await assert.rejects(rotating.write(id, ["10.0.0.1"]), UNAUTHORIZED);
    assert.deepEqual([await rotating.isPermitted(), await writer.isPermitted()], [false, true]);
    writeFileSync(join(kube.directory, "rotating", "token"), "expired");
    await assert.rejects(rotating.write(id, ["10.0.0.1"]), { code: "DATASTORE_FAILED" });
    writeFileSync(join(kube.directory, "rotating", "token"), token);
    await rotating.write(id, ["10.0.0.1"]);
  });

  test("an agent may write only the pods of its own node", async () => {
    const unbound = clientFor(await admin.createToken("kube-system", "bulrush-agent"));
    const own = await admin.create(pod("own"));
    const remote = await admin.create(pod("remote", {}, { nodeName: "n2" }));
    const unscheduled = await admin.create(pod("unscheduled", {}, {}));
    for (const object of [own, unscheduled])
      await forbidden(unbound.patch(object, annotate("10.0.0.1"), "status"), /token is bound to/);
    for (const object of [remote, unscheduled]) {
      await assert.rejects(writer.write(idOf(object), ["10.0.0.1"]), UNAUTHORIZED);
      const patch = { ...annotate("10.0.0.1"), spec: { nodeName: "n1" } };
      await forbidden(agent.patch(object, patch, "status"), /token is bound to/);
    }
  });

  // Validation precedes admission, so no policy can prevent this. The RBAC reference documents it.
  test("a validation error reveals a field of another node's pod to an agent", async () => {
    await admin.create(pod("private", {}, { nodeName: "n2", hostname: "revealed" }));
    const patch = [{ op: "copy", from: "/spec/hostname", path: "/status/podIP" }];
    const { status, body } = await agent.request(
      "PATCH",
      `${PODS}/private/status`,
      patch,
      "application/json-patch+json",
    );
    assert.equal(status, 422);
    assert.match(JSON.stringify(body), /revealed/);
  });

  test("an agent may change nothing but the annotation", async () => {
    const target = await admin.create(
      pod("target", { labels: { a: "b" }, annotations: { c: "d" }, finalizers: ["a.b/c"] }),
    );
    for (const patch of [
      ...[{ a: "x" }, { x: "x" }, null].map((labels) => ({ metadata: { labels } })),
      ...[{ c: "x" }, { x: "" }, null].map((annotations) => ({ metadata: { annotations } })),
      ...[["a.b/c", "a.b/d"], null].map((finalizers) => ({ metadata: { finalizers } })),
      { metadata: { generateName: "x" } },
      { status: { phase: "Failed" } },
      { status: { conditions: [{ type: "Ready", status: "True" }] } },
    ])
      await forbidden(agent.patch(target, patch, "status"), /may change only the annotation/);
    // The API server discards these changes, or the policy rejects them.
    for (const patch of [
      { metadata: { ownerReferences: [{ apiVersion: "v1", kind: "Node", name: "gone", uid: "1" }] } },
      { metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } },
      { metadata: { managedFields: [{}] } },
      { spec: { activeDeadlineSeconds: 1 } },
    ])
      await agent.request("PATCH", `${PODS}/target/status`, patch, "application/merge-patch+json");
    assert.deepEqual(await admin.get(target), target);
  });

  test("an agent cannot become an owner of a label, and a co-owner cannot pin the annotation", async () => {
    const labeled = pod("owned", { labels: { role: "admin" } });
    const id = idOf(await admin.apply(labeled));
    const path = `${PODS}/owned/status?fieldManager=lab`;
    const { body } = await agent.request("PATCH", path, labeled, "application/apply-patch+yaml");
    assert.match((body as { message: string }).message, /may not use server-side apply/);
    for (const addresses of [["10.0.0.2"], []]) {
      await writer.write(id, ["10.0.0.1"]);
      await admin.apply(pod("owned", { labels: { role: "admin" }, annotations: { [KEY]: "10.0.0.1" } }));
      await writer.write(id, addresses);
      assert.equal(await published(labeled), addresses[0]);
    }
  });

  test("the value must be one or two addresses", async () => {
    const target = await admin.create(pod("values"));
    const values = [
      ["0.0.0.0", "255.249.199.99", "256.0.0.1", "10.0.0.01", "10.0.0", "10.0.0.1.2", "10x0x0x1", "10.0.0.1/32"],
      ["::", "::1", "fd00::", "1:2:3:4:5:6:7:8", "1:2:3::5:6:7:8", "1:2:3:4::5:6:7:8", "1:2:3:4:5:6:7", "1::2::3"],
      [":::", ":1::2", "12345::", "g::", "", " 10.0.0.1", "10.0.0.1\n", "10.0.0.1,", "10.0.0.1,x"],
      ["fd00::1,10.0.0.1", "10.0.0.1,10.0.0.2,10.0.0.3", "1:".repeat(50_000)],
    ].flat();
    for (const value of values) {
      const addresses = value.split(",");
      const request = agent.patch(target, annotate(value), "status");
      if (addresses.length <= 2 && addresses.every((address) => isIP(address) !== 0)) await request;
      else await forbidden(request, /one or two IP addresses/);
    }
  });

  test("an administrator or a kubelet cannot set, change or remove the annotation", async () => {
    const annotations = { [KEY]: "10.0.0.9" };
    await forbidden(admin.create(pod("ghost", { annotations })), ONLY_AGENT);
    await forbidden(admin.apply(pod("ghost", { annotations })), ONLY_AGENT);
    const blank = await admin.create(pod("blank", {}, {}));
    const binding = { metadata: { name: "blank", annotations }, target: { name: "n1" } };
    for (const path of ["/api/v1/namespaces/default/bindings", `${PODS}/blank/binding`])
      assert.match(JSON.stringify((await admin.request("POST", path, binding)).body), ONLY_AGENT);
    const marked = await admin.create(pod("marked"));
    await writer.write(idOf(marked), ["10.0.0.1"]);
    for (const [object, value] of [
      [blank, "10.0.0.9"],
      [marked, "10.0.0.9"],
      [marked, null],
    ] as const) {
      for (const subresource of ["", "status"])
        await forbidden(admin.patch(object, annotate(value), subresource), ONLY_AGENT);
      for (const subresource of ["ephemeralcontainers", "resize"])
        await admin.patch(object, annotate(value), subresource);
      const kubelet = ["--as=system:node:n1", "--as-group=system:nodes", "--as-group=system:masters"];
      const patch = [
        "patch",
        `pod/${idOf(object).name}`,
        "--subresource=status",
        "-p",
        JSON.stringify(annotate(value)),
      ];
      await assert.rejects(execa(await kubectlBinary(), [`--kubeconfig=${kube.kubeconfig}`, ...kubelet, ...patch]), {
        stderr: ONLY_AGENT,
      });
    }
    assert.deepEqual([await published(blank), await published(marked)], [undefined, "10.0.0.1"]);
  });

  test("others can still update, evict and delete a pod that has the annotation", async () => {
    const [evicted, deleted] = [await admin.create(pod("evicted")), await admin.create(pod("deleted"))];
    for (const object of [evicted, deleted]) await writer.write(idOf(object), ["10.0.0.1"]);
    await admin.patch(evicted, { metadata: { labels: { a: "b" } } });
    await admin.patch(evicted, { status: { podIP: "10.0.0.1" } }, "status");
    const { metadata } = await admin.replace(await admin.get(evicted));
    const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata };
    assert.equal((await admin.request("POST", `${PODS}/evicted/eviction`, eviction)).status, 201);
    assert.equal(await admin.delete(deleted), true);
  });

  test("the role gives nothing to an agent that was moved to another namespace", async () => {
    const moved = clientFor(await boundToken("kube-public", "bulrush-agent"));
    await admin.create({
      apiVersion: `${RBAC}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name: "moved" },
      roleRef: { apiGroup: RBAC, kind: "ClusterRole", name: NAME },
      subjects: [{ kind: "ServiceAccount", name: "bulrush-agent", namespace: "kube-public" }],
    });
    const target = await admin.create(pod("moved"));
    await waitFor("the role is in effect", () => moved.patch(target, {}, "status"));
    await forbidden(moved.patch(target, { metadata: { labels: { a: "b" } } }, "status"), /only the annotation/);
    await forbidden(moved.patch(target, annotate("10.0.0.1"), "status"), ONLY_AGENT);
  });

  // This test removes the policy, so it must be the last.
  test("bulrush-pod-addresses does not take the agent for a CNI plugin", async () => {
    const target = await admin.create(pod("unconfined"));
    const apiVersion = "admissionregistration.k8s.io/v1";
    await admin.delete({ apiVersion, kind: "ValidatingAdmissionPolicyBinding", metadata: { name: NAME } });
    await waitFor("the policy is gone", () => agent.patch(target, { status: { message: "x" } }, "status"));
    await forbidden(agent.patch(target, { status: { podIP: "10.0.0.1" } }, "status"), /Only the kubelet/);
    const annotations = { "cni.projectcalico.org/podIP": "10.0.0.1/32" };
    await forbidden(agent.patch(target, { metadata: { annotations } }, "status"), /Only the CNI plugin/);
  });
});
