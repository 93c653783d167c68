/** The manager restores expired policies with the shipped roles, admission policies and webhook, beside real kubectl and Helm. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { resourceIdOf, withPreviousSpec } from "@bulrush/convert";
import { runCli } from "@bulrush/ctl/testing";
import { datastoreConfigFromEnvironment, withDatastoreWriter } from "@bulrush/datastore";
import { formatTimestamp, type Resource } from "@bulrush/model";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ManagerProcess } from "../../harness/manager.ts";
import { CRDS } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { shippedObjects } from "./admission-cases.ts";
import { HELM_VERSIONS } from "./chart.ts";

const [DEADLINE, PREVIOUS] = ["bulrush.io/confirm-by", "bulrush.io/previous-spec"];
const WAIT = { timeoutMs: 90_000, intervalMs: 250 };
const NOT_A_RESTORE = /"(restore|validate).bulrush.io" denied the request: .*may only restore/;

/** Returns a policy that allows ingress on `port`, or none. */
type Make = (name: string, port?: number) => KubeObject;

const native: Make = (name, port) => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace: "default" },
  spec: { podSelector: {}, ...(port && { ingress: [{ ports: [{ port, protocol: "TCP" }] }] }) },
});
const calico: Make = (name, port) => ({
  apiVersion: "crd.projectcalico.org/v1",
  kind: "GlobalNetworkPolicy",
  metadata: { name: `team.${name}` },
  spec: {
    tier: "team",
    ...(port && { ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }] }),
  },
});
const cluster: Make = (name, port) => ({
  apiVersion: "policy.networking.k8s.io/v1alpha2",
  kind: "ClusterNetworkPolicy",
  metadata: { name },
  spec: {
    tier: "Admin",
    priority: 1,
    subject: { namespaces: {} },
    ...(port && { ingress: [{ name: `port-${port}`, action: "Deny", from: [{ namespaces: {} }] }] }),
  },
});
const KINDS = [native, calico, cluster];

const ingressOf = (object: KubeObject): unknown => (object["spec"] as { ingress?: unknown }).ingress;
const annotationsOf = ({ metadata }: KubeObject) => (metadata["annotations"] ?? {}) as Record<string, string>;

function withTrial(object: KubeObject, deadlineMs: number, previous?: KubeObject): KubeObject {
  const annotations = {
    [DEADLINE]: formatTimestamp(deadlineMs),
    ...(previous && { [PREVIOUS]: JSON.stringify(previous["spec"]) }),
  };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

describe("restoring expired policies", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let typha: TyphaProcess;
  let manager: ManagerProcess;
  let asManager: KubeAdmin;

  async function run(tool: () => Promise<string>, args: readonly string[], input = ""): Promise<string> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await tool(), args, { env, input, all: true })).all;
  }
  const list = (items: readonly KubeObject[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });
  const kubectl = (items: readonly KubeObject[], ...flags: string[]): Promise<string> =>
    run(kubectlBinary, ["apply", "--validate=false", "-f", "-", ...flags], list(items));
  const bulrushctl = (line: string, items: readonly KubeObject[]) =>
    runCli(line.split(" "), list(items), { DATASTORE_TYPE: "kubernetes", KUBECONFIG: kube.kubeconfig });

  async function tryOut(items: readonly KubeObject[]): Promise<void> {
    const { code, out, err } = await bulrushctl("apply -f - --confirm-within 1h --force-conflicts", items);
    assert.equal(code, 0, out + err);
  }

  async function succeed(line: string, items: readonly KubeObject[]): Promise<string> {
    const { code, out, err } = await bulrushctl(line, items);
    assert.equal(code, 0, out + err);
    return out;
  }
  const labeled = (items: readonly KubeObject[], labels: Record<string, string>): KubeObject[] =>
    items.map((item) => ({ ...item, metadata: { ...item.metadata, labels } }));
  const metadataOf = (items: readonly KubeObject[]) =>
    Promise.all(
      items.map(async (item) => {
        const stored = await kube.admin.get(item);
        const { "bulrush.io/status": _, ...annotations } = annotationsOf(stored);
        return [stored.metadata["labels"], annotations];
      }),
    );

  /** Brings the deadlines forward and waits for them, so that no earlier step races with one. */
  async function expire(items: readonly KubeObject[]): Promise<void> {
    let deadlineMs = 0;
    for (const item of items) {
      await waitFor("a deadline is stored before it passes", () => {
        deadlineMs = Date.now() + 2000;
        return kube.admin.patch(item, { metadata: { annotations: { [DEADLINE]: formatTimestamp(deadlineMs) } } });
      });
    }
    await waitFor("the deadline", () => Date.now() >= deadlineMs);
  }

  async function expectStored(items: readonly KubeObject[]): Promise<void> {
    for (const item of items) {
      const stored = await kube.admin.get(item);
      const { [DEADLINE]: deadline, [PREVIOUS]: previous } = annotationsOf(stored);
      assert.deepEqual([ingressOf(stored), deadline, previous], [ingressOf(item), undefined, undefined], item.kind);
    }
  }
  const expectRestored = (items: readonly KubeObject[]): Promise<unknown> =>
    waitFor("the restore", () => expectStored(items), { ...WAIT, ...manager.program.whileRunning });

  before(async () => {
    kube = await KubeServer.start();
    for (const group of ["crd.projectcalico.org", "policy.networking.k8s.io"])
      await kube.admin.installCrds(join(CRDS, group));
    await kube.admin.create({
      apiVersion: "crd.projectcalico.org/v1",
      kind: "Tier",
      metadata: { name: "team" },
      spec: {},
    });
    const [port = 0] = await freePorts(1);
    const webhook = await prepareWebhook(port);
    const objects = [...shippedObjects(/Role|ServiceAccount|Admission/), ...webhook.objects];
    await installAdmissionPolicies(kube.admin, objects.map((object) => JSON.stringify(object)).join("\n---\n"));
    const token = await kube.admin.createToken("kube-system", "bulrush-manager");
    asManager = kube.clientFor(token);
    typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfig, env: webhook.env });
    await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
    manager = await ManagerProcess.start({
      DATASTORE_TYPE: "kubernetes",
      KUBECONFIG: kube.kubeconfigFor("manager", token),
      MANAGER_TYPHAADDR: `127.0.0.1:${typha.syncPort}`,
    });
    await manager.waitUntilReady();
  });
  after(async () => {
    asManager.close();
    await Promise.all([manager.stop(), typha.stop()]);
    await kube.stop();
  });

  test("deletes a new policy, which its file then creates again", async () => {
    const created = KINDS.map((make) => make("new", 80));
    await tryOut(created);
    await expire(created);
    for (const item of created) await waitFor("the deletion", () => assert.rejects(kube.admin.get(item), /404/), WAIT);
    await kubectl(created);
    await expectStored(created);
  });

  for (const author of ["bulrushctl", "kubectl"])
    test(`apply removes what a file that ${author} applied no longer has, and keeps the metadata of others`, async () => {
      const version = (port?: number) => KINDS.map((make) => make(`own-${author}`, port));
      const first = labeled(version(80), { mine: "yes" });
      await (author === "kubectl" ? kubectl(first) : succeed("apply -f -", first));
      const theirs = { labels: { theirs: "yes" }, finalizers: ["example.com/keep"] };
      for (const item of first) await kube.admin.patch(item, { metadata: theirs });
      await tryOut(labeled(version(443), { mine: "no" }));
      await succeed("rollback -f -", first);
      await expectStored(first);
      assert.doesNotMatch(await succeed("apply -f -", first), /configured/);
      await succeed("apply -f -", version());
      await expectStored(version());
      for (const item of first) {
        const { metadata } = await kube.admin.get(item);
        assert.partialDeepStrictEqual(metadata, theirs);
        assert.doesNotMatch(
          JSON.stringify([metadata["labels"], annotationsOf({ ...item, metadata })["projectcalico.org/metadata"]]),
          /mine/,
        );
      }
      assert.doesNotMatch(await succeed("apply -f -", version()), /configured/);
      await succeed("apply -f - --confirm-within 1h", first);
      await succeed("confirm -f -", first);
      await expectStored(first);
    });

  test("apply removes a policy type that only the earlier file implied", async () => {
    const policy = native("types");
    await kubectl([{ ...policy, spec: { podSelector: { matchLabels: { a: "b" } }, egress: [{}] } }]);
    await succeed("apply -f -", [policy]);
    assert.deepEqual((await kube.admin.get(policy))["spec"], { podSelector: {}, policyTypes: ["Ingress"] });
  });

  // The reverted file omits a field of the restored spec, so applying it again must remove that field.
  for (const [name, flags] of Object.entries({ client: [], server: ["--server-side", "--field-manager=owner"] }))
    for (const author of ["bulrushctl", "kubectl"])
      test(`after a trial by ${author}, a ${name}-side apply of the same file stores it without a conflict`, async () => {
        const [old = [], next = []] = [80, undefined].map((port) =>
          KINDS.map((make) => make(`${name}-${author}`, port)),
        );
        await kubectl(old, ...flags);
        if (author === "bulrushctl") await tryOut(next);
        else
          await kubectl(
            next.map((item, i) => withTrial(item, Date.now() + 3_600_000, old[i])),
            ...flags,
          );
        await expire(next);
        await expectRestored(old);
        assert.match((await bulrushctl("confirm -f -", next)).err, /has no change to confirm/);
        await kubectl(next, ...flags);
        await expectStored(next);
      });

  for (const [version, helm] of HELM_VERSIONS)
    test(`${version} upgrades a chart's policies after a restore`, async () => {
      const [chart, name] = [tempDirectory(), `helm${version.at(-1)}`];
      mkdirSync(join(chart, "templates"));
      writeFileSync(join(chart, "Chart.yaml"), "{apiVersion: v2, name: app, version: 1.0.0}");
      const upgrade = async (items: readonly KubeObject[]): Promise<void> => {
        writeFileSync(join(chart, "templates/policies.yaml"), items.map((it) => JSON.stringify(it)).join("\n---\n"));
        await run(helm, ["upgrade", "--install", "--disable-openapi-validation", name, chart]);
        await expectStored(items);
      };
      const versionWith = (port?: number) => [native(name, port), calico(name, port)];
      await upgrade(versionWith(80));
      for (const [restored, next] of [
        [80, 81],
        [81, undefined],
      ]) {
        await tryOut(versionWith(443));
        await expire(versionWith(443));
        await expectRestored(versionWith(restored));
        await upgrade(versionWith(next));
      }
      await upgrade(labeled(versionWith(80), { chart: "1" }));
      const before = await metadataOf(versionWith());
      const trial = labeled(versionWith(), { chart: "2", trial: "yes" });
      const refused = await bulrushctl("apply -f -", versionWith());
      assert.equal(refused.err.match(/\.spec\.ingress \(managed by "helm"\)/g)?.length, 2, refused.err);
      await tryOut(trial);
      await expire(trial);
      await expectRestored(versionWith(80));
      assert.deepEqual(await metadataOf(trial), before);
      await tryOut(trial);
      for (const [, annotations] of await metadataOf(trial))
        assert.partialDeepStrictEqual(annotations, { "meta.helm.sh/release-name": name });
      await succeed("rollback -f -", trial);
      await expectStored(versionWith(80));
      assert.deepEqual(await metadataOf(trial), before);
      await upgrade(labeled(versionWith(), { chart: "3" }));
    });

  test("refuses a controller that applies the expired deadline again, and says why", async () => {
    const [old, next] = [native("gitops", 80), native("gitops", 443)];
    await kubectl([old], "--server-side");
    await kubectl([withTrial(next, Date.now() + 3_600_000, old)], "--server-side");
    await expire([next]);
    await expectRestored([old]);
    await assert.rejects(kubectl([withTrial(next, Date.now() - 1000, old)], "--server-side"), /deadline .* has passed/);
    await expectStored([old]);
  });

  test("no restored policy was ever absent from the stream", () => {
    assert.deepEqual(
      typha.deleted.filter((path) => /Policy/.test(path) && !path.endsWith("new")),
      [],
    );
  });

  test("a restore loses to a confirmation since its read", async () => {
    await manager.stop();
    const [old, next] = [native("raced", 80), native("raced", 443)];
    await kube.admin.create(old);
    await tryOut([next]);
    const revision = String((await kube.admin.get(next)).metadata["resourceVersion"]);
    assert.equal((await bulrushctl("confirm -f -", [next])).code, 0);
    const config = datastoreConfigFromEnvironment({ DATASTORE_TYPE: "kubernetes", KUBECONFIG: kube.kubeconfig });
    const restore = withDatastoreWriter(
      config,
      { clock: systemClock({ keepAlive: true }), timeoutMs: 60_000 },
      async (writer, signal) => writer.restore?.(resourceIdOf(next as Resource), revision, signal),
    );
    await assert.rejects(restore, { code: "DATASTORE_CONFLICT" });
    await expectStored([next]);
  });

  test("without the manager, a tenant's apply is all or nothing, and its rollback is exact", async () => {
    const [apiGroup, subjects] = ["rbac.authorization.k8s.io", [{ kind: "ServiceAccount", name: "tenant" }]];
    const header = { apiVersion: `${apiGroup}/v1`, metadata: { name: "tenant", namespace: "default" } };
    const verbs = ["get", "create", "patch", "update", "delete"];
    const rules = [{ apiGroups: ["networking.k8s.io"], resources: ["networkpolicies"], verbs }];
    await kube.admin.create({ ...header, apiVersion: "v1", kind: "ServiceAccount" });
    await kube.admin.create({ ...header, kind: "Role", rules });
    for (const [kind, name] of Object.entries({ Role: "tenant", ClusterRole: "bulrush-deadlines" })) {
      const metadata = { ...header.metadata, name };
      await kube.admin.create({
        ...header,
        metadata,
        kind: "RoleBinding",
        roleRef: { apiGroup, kind, name },
        subjects,
      });
    }
    const KUBECONFIG = kube.kubeconfigFor("tenant", await kube.admin.createToken("default", "tenant"));
    const asTenant = (line: string, items: readonly KubeObject[]) =>
      runCli(line.split(" "), list(items), { DATASTORE_TYPE: "kubernetes", KUBECONFIG });
    const [old, created] = [labeled([native("tenant", 80)], { a: "old" }), native("tenant-new", 80)];
    const trial = [...labeled([native("tenant")], { b: "new" }), created];
    await kubectl(old);
    const before = await metadataOf(old);
    const expectUntouched = async (): Promise<void> => {
      await expectStored(old);
      assert.deepEqual(await metadataOf(old), before);
      await assert.rejects(kube.admin.get(created), /404/);
    };
    const apply = "apply -f - --confirm-within 1h";
    await waitFor("the roles", async () => assert.equal((await asTenant(`${apply} --dry-run`, trial)).err, ""));

    // Only the API server knows that this finalizer's name is invalid.
    const refused = { ...created, metadata: { name: "refused", namespace: "default", finalizers: ["a/b/c"] } };
    assert.match((await asTenant(apply, [...trial, refused])).err, /finalizers.*1 of 3 .* nothing was written/s);
    await expectUntouched();
    assert.match((await asTenant(apply, trial)).out, /configured\n.*created\n$/);
    assert.match((await asTenant("rollback -f -", trial)).out, /restored\n.*deleted\n$/);
    await expectUntouched();

    await asTenant(apply, trial);
    await run(kubectlBinary, ["annotate", "networkpolicy.networking.k8s.io/tenant", `${DEADLINE}-`, `${PREVIOUS}-`]);
    assert.doesNotMatch(JSON.stringify(await metadataOf(old)), /bulrush/);
  });

  test("apply creates a namespace together with its policy", async () => {
    const policy = { ...native(""), metadata: { name: "first", namespace: "fresh" } };
    await succeed("apply -f -", [policy, { apiVersion: "v1", kind: "Namespace", metadata: { name: "fresh" } }]);
    await expectStored([policy]);
  });

  test("the manager's account can only restore the previous spec, after the deadline, and a successor completes that", async () => {
    const [old, edited, created] = [native("edited", 80), native("edited", 443), native("created", 443)];
    const restored = async () => withPreviousSpec((await kube.admin.get(edited)) as KubeObject & Resource);
    await kube.admin.create(old);
    await tryOut([edited, created]);
    await assert.rejects(asManager.replace(await restored()), NOT_A_RESTORE);
    await assert.rejects(asManager.delete(created), NOT_A_RESTORE);
    await assert.rejects(asManager.patch(edited, { metadata: { annotations: { [DEADLINE]: null } } }), NOT_A_RESTORE);
    await expire([edited]);
    await assert.rejects(asManager.replace({ ...(await restored()), spec: native("", 8080)["spec"] }), NOT_A_RESTORE);
    await assert.rejects(asManager.delete(edited), /403/);
    await asManager.replace(await restored());
    await manager.restart();
    await expectRestored([old]);
  });

  test("the manager's account can restore nothing while Typha does not answer", async () => {
    await Promise.all([manager.stop(), typha.stop()]);
    const expired = await kube.admin.create(withTrial(native("unchecked", 80), 1000));
    await assert.rejects(asManager.delete(expired), /failed calling webhook "restore.bulrush.io"/);
    await asManager.patch(expired, { metadata: { annotations: { "bulrush.io/status": "Unknown" } } });
  });
});
