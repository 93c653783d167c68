/**
 * Tests the generated certificates through installs, upgrades and rollbacks by the real Helm. No kubelet runs, so the
 * tests run the command of each hook's Job themselves, with its RBAC, and then mark the Job as complete.
 */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { IS_LONG, tempDirectory, waitFor } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { assertSeparateManager, assertUsableCertificates, assertUsableWebhook, keyPairOf } from "./certificates.ts";
import { CHART, dataOf, DEPLOY, find, HELM_VERSIONS, parseObjects, render } from "./chart.ts";
import { runHook, withHooks } from "./run-hook.ts";

/** The release name 456 and the namespace 123 would parse as numbers if a template left them unquoted. */
const [RELEASE, NAMESPACE] = ["456", "123"];
const MANAGER_OBJECTS = ["certs", "webhook-certs", "webhook-token"]
  .map((name) => `secret/bulrush-manager-${name}`)
  .concat("configmap/bulrush-manager-ca");
const GENERATED = ["typha-certs", "node-certs", "typha-webhook-certs", "typha-webhook-token"]
  .map((name) => `secret/${name}`)
  .concat("configmap/typha-ca", MANAGER_OBJECTS);
const QUICK = "--set=admissionPolicies.enabled=false,crds.install=false";

describe("generated certificates", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(join(CRDS, "projectcalico.org"));
    await kube.admin.create({ apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } });
  });
  after(() => kube.stop());

  async function run(tool: () => Promise<string>, ...args: string[]): Promise<string> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await tool(), [`--namespace=${NAMESPACE}`, ...args], { env })).stdout;
  }
  const kubectl = (...args: string[]): Promise<string> => run(kubectlBinary, ...args);

  /** Asserts that the cluster's certificates and token fit together. Returns the objects, and their files in a list. */
  async function usable(): Promise<{ objects: KubeObject[]; files: string[] }> {
    const others = ["deployment/calico-typha", "daemonset/bulrush-agent", "validatingwebhookconfiguration/bulrush"];
    const { items } = JSON.parse(await kubectl("get", ...GENERATED, ...others, "-o=json")) as { items: KubeObject[] };
    assertUsableCertificates(items);
    assertSeparateManager(items);
    assertUsableWebhook(items, NAMESPACE);
    return { objects: items, files: items.flatMap((object) => Object.values(dataOf(object))) };
  }

  for (const [version, binary] of HELM_VERSIONS) {
    const helm = (...args: string[]): Promise<void> => withHooks(kube, run(binary, ...args));
    const upgrade = async (...args: string[]): Promise<string[]> => {
      await helm("upgrade", "--install", RELEASE, CHART, QUICK, ...args);
      return (await usable()).files;
    };
    const uninstall = async (): Promise<void> => {
      await helm("uninstall", RELEASE, "--no-hooks", "--ignore-not-found");
      await kubectl("delete", ...GENERATED, "--ignore-not-found");
    };

    // The next test covers upgrades and rotation with both versions.
    if (version === "Helm 4")
      test(`${version} keeps the certificates on upgrade, and replaces those that belong together`, async (t) => {
        t.after(uninstall);
        const first = await upgrade("--set=admissionPolicies.enabled=true");
        const second = run(binary, "install", "bulrush", CHART, "--namespace=kube-system", "--no-hooks");
        await assert.rejects(second, /exists and cannot be imported/, "a second release must be refused");
        assert.deepEqual(await upgrade(), first);
        const owners = await kubectl("get", ...GENERATED, "-o=jsonpath={..ownerReferences[*].name}");
        assert.deepEqual(owners.split(" "), Array<string>(GENERATED.length).fill("bulrush-typha"));

        // The manager's objects are replaced without the key of Typha's CA.
        const typhaFiles = (): Promise<string> =>
          kubectl("get", ...GENERATED.filter((id) => !MANAGER_OBJECTS.includes(id)), "-o=jsonpath={..data}");
        const original = await typhaFiles();
        await kubectl("delete", ...MANAGER_OBJECTS);
        await upgrade("--set=webhook.failClosed=true");
        assert.equal(await typhaFiles(), original);

        await kubectl("delete", "secret/node-certs", "secret/typha-webhook-certs");
        const kept = (await upgrade()).filter((file) => first.includes(file));
        assert.deepEqual(kept, [dataOf(find((await usable()).objects, "Secret", "typha-webhook-token"))["token"]]);

        await kubectl("delete", "secret/typha-webhook-token");
        await upgrade("--set=webhook.token=providedbytheuser");
        await helm("rollback", RELEASE);
        await usable();
      });

    test(`${version} registers the webhooks although its wait times out, and leaves no Secret`, async (t) => {
      t.after(uninstall);
      const timeOut = async (): Promise<string[]> => {
        // No pod becomes ready. The initialize hook is not one of Helm's here, so the short timeout cannot affect it.
        const upgrade = run(binary, "upgrade", "--install", RELEASE, chart, QUICK, "--wait", "--timeout=5s");
        await assert.rejects(upgrade, /deadline|timed out/);
        const { code, output } = await runHook(kube, initialize, "bulrush-initialize");
        assert.equal(code, 0, output);
        return (await usable()).files;
      };
      const initialize = await render([QUICK, `--namespace=${NAMESPACE}`]);
      const chart = tempDirectory();
      cpSync(CHART, chart, { recursive: true, filter: (path) => !/hooks.(initialize|cleanup)/.test(path) });
      const first = await timeOut();
      assert.deepEqual(await timeOut(), first);

      // A certificate that lacks the Service's name is replaced.
      const { cert, key } = keyPairOf((await usable()).objects, "typha-certs");
      const data = { "tls.crt": btoa(cert), "tls.key": btoa(key) };
      await kubectl("patch", "secret/typha-webhook-certs", `--patch=${JSON.stringify({ data })}`);
      await timeOut();

      await run(binary, "uninstall", RELEASE);
      assert.equal(await kubectl("get", ...GENERATED, "--ignore-not-found"), "");
      await kubectl("delete", "serviceaccount,role,rolebinding,clusterrole,clusterrolebinding", "bulrush-initialize");
    });

    test(`${version} keeps the certificates of the values after a switch to generated ones, and rotates them`, async (t) => {
      t.after(uninstall);
      const first = await upgrade(...(await certificateValues()));
      assert.deepEqual(await upgrade("--reset-values"), first);
      // Helm 3 cannot take over an existing object in a rollback, so the upgrade guide says to delete these first.
      if (version === "Helm 3")
        await kubectl("delete", "secret/typha-certs", "secret/node-certs", "configmap/typha-ca");
      await helm("rollback", RELEASE, "1");
      assert.deepEqual((await usable()).files, first);

      await kubectl(
        "delete",
        "secret/typha-certs",
        "secret/typha-webhook-certs",
        "secret/typha-webhook-token",
        ...MANAGER_OBJECTS,
      );
      const rotated = await upgrade();
      assert.ok(!rotated.some((file) => first.includes(file)));
      assert.deepEqual(await upgrade(), rotated);
    });
  }

  const skip = !IS_LONG && "waits five minutes for the kubelets";
  test("rotates in stages while agents run, and then drops the old CA", { skip, timeout: 600_000 }, async (t) => {
    const helm = (...args: string[]): Promise<void> => withHooks(kube, run(helmBinary, ...args));
    t.after(async () => {
      await helm("uninstall", RELEASE, "--no-hooks");
      await kubectl("delete", ...GENERATED, "--ignore-not-found");
    });
    const readCa = (): Promise<string> => kubectl("get", "configmap/typha-ca", "-o=jsonpath={.data.caBundle}");
    await helm("install", RELEASE, CHART, QUICK, "--set=certs.node.commonName=custom");
    const old = await readCa();
    const patch = '--patch={"status":{"currentNumberScheduled":1}}';
    await kubectl("patch", "daemonset/bulrush-agent", "--subresource=status", "--type=merge", patch);
    await kubectl("delete", "secret/typha-certs");
    const trustsBoth = async (): Promise<boolean> => {
      const bundle = await readCa();
      return bundle !== old && bundle.includes(old);
    };
    await Promise.all([helm("upgrade", RELEASE, CHART, "--reuse-values"), waitFor("both CAs", trustsBoth)]);
    await usable();
    assert.equal((await readCa()).includes(old), false);
  });

  test("keeps a manager's certificate that the user provides with its CA", async (t) => {
    t.after(() => kubectl("delete", ...MANAGER_OBJECTS, "--ignore-not-found"));
    const args = ["initialize", `--namespace=${NAMESPACE}`, "--generate=manager-certificate"];
    const initialize = () => runCli(args, "", { KUBECONFIG: kube.kubeconfig });
    await kubectl("create", "secret", "generic", "bulrush-manager-certs", "--from-literal=a=b");
    assert.match((await initialize()).err, /Cannot replace Secret 123\/bulrush-manager-certs.*provide both/);
    await kubectl("create", "configmap", "bulrush-manager-ca", "--from-literal=caBundle=c");
    assert.match((await initialize()).out, /bulrush-manager-certs unchanged/);
    assert.equal(await kubectl("get", "secret/bulrush-manager-certs", "-o=jsonpath={.data}"), '{"a":"Yg=="}');
  });

  test("refuses to replace a generated Secret that cert-manager has taken over", async (t) => {
    t.after(() => kubectl("delete", ...GENERATED, "--ignore-not-found"));
    const args = ["initialize", `--namespace=${NAMESPACE}`, "--generate=certificates"];
    const initialize = () => runCli(args, "", { KUBECONFIG: kube.kubeconfig });
    assert.equal((await initialize()).code, 0);
    await kubectl("annotate", "secret/typha-certs", "cert-manager.io/certificate-name=typha-certs");
    await kubectl("patch", "secret/typha-certs", `--patch={"data":{"tls.crt":"${btoa("another CA's")}"}}`);
    assert.match((await initialize()).err, /Cannot replace Secret 123\/typha-certs.*cert-manager/);
  });

  test("Typha's URI SAN comes from the values, or else from its existing Secret", async (t) => {
    t.after(() => kubectl("delete", "secret/typha-certs"));
    await kubectl("create", "secret", "generic", "typha-certs", "--from-literal=uri-san=spiffe://stored");
    const uris = async (values: string): Promise<string[]> => {
      const text = await run(helmBinary, "template", CHART, "--dry-run=server", `--set=certs.from=existing${values}`);
      return [...text.matchAll(/(\w+)_TYPHAURISAN\s+value: (.*)/g)].map(([, prefix, uri]) => `${prefix} ${uri}`).sort();
    };
    assert.deepEqual(await uris(""), ["FELIX spiffe://stored", "MANAGER spiffe://stored"]);
    assert.deepEqual(await uris(",certs.typha.uriSan=spiffe://set"), ["FELIX spiffe://set", "MANAGER spiffe://set"]);
  });

  test("refuses to replace a Secret that Bulrush did not create, and rejects an unknown group", async () => {
    await kubectl("create", "secret", "generic", "node-certs", "--from-literal=a=b");
    const initialize = (group: string) =>
      runCli(["initialize", `--namespace=${NAMESPACE}`, `--generate=${group}`], "", { KUBECONFIG: kube.kubeconfig });
    assert.match((await initialize("certificates")).err, /Cannot replace Secret 123\/node-certs.*certs.from=existing/);
    assert.equal(await kubectl("get", ...GENERATED, "--ignore-not-found", "-o=jsonpath={..data}"), '{"a":"Yg=="}');
    assert.match((await initialize("keys")).err, /--generate keys is not one of/);
  });
});

/** Returns the Helm arguments for `certs.from=values`, with new certificates. */
async function certificateValues(): Promise<string[]> {
  const objects = parseObjects((await execa("sh", [join(DEPLOY, "certificates/make-secrets.sh")])).stdout);
  const caBundle = dataOf(find(objects, "ConfigMap", "typha-ca"))["caBundle"];
  const typha = { ...keyPairOf(objects, "typha-certs"), caBundle };
  return [`--set-json=certs=${JSON.stringify({ from: "values", typha, node: keyPairOf(objects, "node-certs") })}`];
}
