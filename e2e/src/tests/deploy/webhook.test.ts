/** Tests both webhooks with a real Typha, manager and API server, registered by the script and by the chart. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { checkWebhook, probeWebhook, runCli } from "@bulrush/ctl/testing";
import { openTransport } from "@bulrush/kube";
import { isObject, KINDS } from "@bulrush/model";
import { freePorts, IS_LONG, waitFor } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import type { V1ValidatingWebhook } from "@kubernetes/client-node";
import { execa } from "execa";
import fc from "fast-check";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ManagerProcess } from "../../harness/manager.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { prepareWebhook, type Webhook } from "../../harness/webhook.ts";
import { assertUsableWebhook, webhookOf } from "./certificates.ts";
import { runHook } from "./run-hook.ts";
import { CHART, dataOf, DEPLOY, find, MIGRATION, parseObjects, podsOf, render } from "./chart.ts";

const REGISTRATION = "ValidatingWebhookConfiguration";
/** The API server sends a cluster-scoped policy to both of Typha's webhooks, and reports the first refusal. */
const DENIED = /admission webhook "(validate|require-validation).bulrush.io" denied the request/;
const BUDGET = { BULRUSH_BUDGET: "addresses=1000" };
const EDGE_CASES: readonly unknown[] = [null, "", [], {}, true, 0, 70_000, "(((", "10.0.0.1/8", [null], { a: 1 }];

function isCovered({ rules = [] }: V1ValidatingWebhook, apiVersion: string, plural: string): boolean {
  const [version = "", group = ""] = apiVersion.split("/").reverse();
  return rules.some(
    (rule) =>
      rule.operations?.includes("UPDATE") &&
      rule.apiGroups?.includes(group) &&
      rule.apiVersions?.includes(version) &&
      rule.resources?.includes(plural),
  );
}

const globalPolicy = (spec: string, metadata = ""): string =>
  `{apiVersion: crd.projectcalico.org/v1, kind: GlobalNetworkPolicy, metadata: {name: g, ${metadata}}, spec: {${spec}}}`;

/** Returns a copy of `value` in which the nested value at position `counter.left` is replaced or its name misspelled. */
function corrupt(value: unknown, counter: { left: number }, edgeCase: number): unknown {
  if (Array.isArray(value)) return value.map((item) => corrupt(item, counter, edgeCase));
  if (!isObject(value)) return value;
  const entries = Object.entries(value).map(([name, part]) => {
    if (counter.left-- !== 0) return [name, corrupt(part, counter, edgeCase)];
    return edgeCase < EDGE_CASES.length ? [name, EDGE_CASES[edgeCase]] : [`${name}x`, part];
  });
  return Object.fromEntries(entries);
}

test("the script and cert-manager give the API server a certificate for the Service", async () => {
  const objects = parseObjects((await execa(join(DEPLOY, "certificates", "make-webhook.sh"))).stdout);
  assertUsableWebhook(objects, "kube-system");
  const managed = await render(["--set=certs.from=cert-manager"]);
  // One CA issues all of these, so only their names tell them apart.
  const namesOf = (name: string): unknown => (find(managed, "Certificate", name)["spec"] as KubeObject)["dnsNames"];
  assert.deepEqual(["typha-webhook-certs", "bulrush-manager-webhook-certs", "bulrush-manager-certs"].map(namesOf), [
    ["calico-typha.kube-system.svc", "cert-manager.bulrush.invalid"],
    ["bulrush-manager.kube-system.svc", "cert-manager.bulrush.invalid"],
    ["bulrush-manager", "cert-manager.bulrush.invalid"],
  ]);
  assert.deepEqual(find(managed, REGISTRATION, "bulrush").metadata["annotations"], {
    "admissions.enforcer/disabled": "true",
    "cert-manager.io/inject-ca-from": "kube-system/typha-webhook-certs",
  });
  // The uninstall hook keeps its right to check that nothing adds the startup taint.
  const checksTaint = '"resources":["mutatingwebhookconfigurations"],"resourceNames":["bulrush"],"verbs":["get"]';
  for (const args of [MIGRATION, ["--set=webhook.enabled=false"]]) {
    const text = JSON.stringify(await render(args));
    assert.doesNotMatch(text.replace(checksTaint, ""), /webhook/i);
  }
});

describe("validating webhook", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let typha: TyphaProcess;
  let manager: ManagerProcess;
  let webhook: Webhook;
  let port = 0;

  async function run(tool: () => Promise<string>, args: readonly string[], input = ""): Promise<string> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await tool(), args, { env, input, all: true })).all;
  }
  const apply = (manifest: string, ...flags: string[]): Promise<string> =>
    run(kubectlBinary, ["apply", "-f", "-", ...flags], manifest);

  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
    await apply(globalPolicy("selecter: all()", "finalizers: [example.com/a]"));
    const ports = await freePorts(2);
    [port = 0] = ports;
    webhook = await prepareWebhook(port, ports[1]);
    typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfig, env: { ...webhook.env, ...BUDGET } });
    await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
    manager = await ManagerProcess.start({
      ...webhook.managerEnv,
      DATASTORE_TYPE: "kubernetes",
      KUBECONFIG: kube.kubeconfig,
      MANAGER_TYPHAADDR: `127.0.0.1:${typha.syncPort}`,
    });
    await manager.waitUntilReady();
    await kube.admin.apply(webhook.registration);
    await typha.until("the webhook is called", () =>
      assert.rejects(apply(globalPolicy("a: 1"), "--dry-run=server"), DENIED),
    );
    await typha.until("the manager advises", async () =>
      assert.match(await apply(globalPolicy("tier: missing"), "--dry-run=server"), /does not exist/),
    );
  });
  after(async () => {
    await Promise.all([manager.stop(), typha.stop()]);
    await kube.stop();
  });

  test("an invalid stored policy can be labeled, deleted and freed of its finalizer", async () => {
    assert.match(await run(kubectlBinary, ["label", "gnp/g", "a=b"]), /Warning: spec.selecter: Unknown field/);
    await run(kubectlBinary, ["delete", "gnp/g", "--wait=false"]);
    await run(kubectlBinary, ["patch", "gnp/g", "--type=merge", '--patch={"metadata":{"finalizers":null}}']);
    assert.deepEqual(await kube.admin.list("crd.projectcalico.org/v1", "GlobalNetworkPolicy"), []);
  });

  test("kubectl shows the field and the reason of each typo that would cut off every pod", async () => {
    await apply(globalPolicy(`selector: "app == 'db'"`));
    for (const [spec, reason] of [
      [`selecter: "app == 'db'"`, /spec.selecter: Unknown field; did you mean "selector"/],
      [`selector: "app = 'db'"`, /denied the request: spec.selector: /],
      [
        "types: [Egress], egress: [{action: Deny, destination: {domains: [a.example.com]}}]",
        /spec.egress\[0\].*domains/,
      ],
      ["description: text, ingress: [{action: Allow}]", /spec.description: Unknown field/],
    ] as const)
      await assert.rejects(apply(globalPolicy(spec), "--validate=false"), reason);
  });

  test("refuses a field that the API server dropped from a Kubernetes NetworkPolicy, and warns in a dry run", async () => {
    const policy = (spec: string): string =>
      `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {podSelector: {}, ${spec}}}`;
    await assert.rejects(
      apply(policy("ingress: [{form: [{podSelector: {}}]}]"), "--validate=false"),
      /ingress\[0\].form: Unknown field/,
    );
    assert.match(
      await apply(policy("policyTypes: [Ingress, Egress], ingress: [{}]"), "--dry-run=server"),
      /Warning: spec.policyTypes: Egress is in/,
    );
    const printed = await apply(globalPolicy("tier: missing"), "--dry-run=server");
    assert.match(printed, /Warning: spec.tier: Tier "missing" does not exist/);
    assert.doesNotMatch(printed, /not checked/);
  });

  test("warns about the rules that kubectl's first apply keeps, with a remedy that works", async () => {
    const policy = (rules: string): string =>
      `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: kept}, spec: {podSelector: {}, ${rules}}}`;
    const storedRules = (): Promise<string> =>
      run(kubectlBinary, ["get", "netpol/kept", "-o=jsonpath={.spec.ingress}"]);
    await apply(policy("ingress: [{}]"), "--server-side", "--field-manager=bulrush");
    assert.match(await apply(policy("")), /Warning: spec.ingress: kubectl kept/);
    assert.equal(await storedRules(), "[{}]");
    assert.doesNotMatch(await apply(policy("ingress: []")), /kubectl kept/);
    assert.equal(await storedRules(), "");
    await run(kubectlBinary, ["delete", "netpol/kept"]);
  });

  test("gives no advice on the policies of helm test", async () => {
    const policies = (await render([]))
      .flatMap((it) => (it["items"] as KubeObject[] | undefined) ?? it)
      .filter(({ kind }) => kind === "NetworkPolicy");
    const { metadata, ...probe } = policies[0] ?? assert.fail("The chart has no policy");
    const spec = { podSelector: {}, policyTypes: ["Ingress", "Egress"], ingress: [{}] };
    const dryRun = (labels: unknown): Promise<string> =>
      apply(JSON.stringify({ ...probe, metadata: { name: "probe", labels }, spec }), "--dry-run=server");
    assert.match(await dryRun({}), /Warning/);
    assert.doesNotMatch(await dryRun(metadata["labels"]), /Warning/);
  });

  test("counts the stored objects of a namespace toward its budget", async () => {
    const networkSet = (name: string, size: number): KubeObject => ({
      apiVersion: "crd.projectcalico.org/v1",
      kind: "NetworkSet",
      metadata: { name, namespace: "default" },
      spec: { nets: Array.from({ length: size }, (_, i) => `10.${i >> 8}.${i & 255}.0/24`) },
    });
    await kube.admin.create(networkSet("first", 600));
    await waitFor(() => assert.rejects(kube.admin.dryRun(networkSet("second", 600)), /1,200 of 1,000 addresses/));
    assert.match(await apply(JSON.stringify(networkSet("second", 200))), /Warning: Namespace default uses 80%/);
  });

  test("covers every policy kind in every version, and no kind that machines write", () => {
    const registered = webhookOf([webhook.registration]);
    // An administrator writes these, and is warned about their fields that have no effect.
    const settings = /^(FelixConfiguration|IPAMConfig|IPAMConfiguration|KubeControllersConfiguration)$/;
    for (const { kind, plural, apiVersion, apiVersions = [apiVersion] } of KINDS)
      for (const version of apiVersion === "projectcalico.org/v3"
        ? [apiVersion, "crd.projectcalico.org/v1"]
        : apiVersions)
        assert.equal(
          isCovered(registered, version, plural),
          /NetworkPolicy|NetworkSet|^BGP|^(Tier|HostEndpoint|IPPool)$/.test(kind) || settings.test(kind),
          `${version} ${kind}`,
        );
  });

  test("the webhook refuses exactly the objects that bulrushctl validate calls invalid, for the same reasons", async () => {
    const file = join(REPOSITORY, "packages/datastore/testdata/every-field.json");
    const examples = (JSON.parse(readFileSync(file, "utf8")) as KubeObject[]).filter(({ apiVersion, kind }) =>
      KINDS.some((info) => info.kind === kind && isCovered(webhookOf([webhook.registration]), apiVersion, info.plural)),
    );
    const verdicts = new Set<boolean>();
    await fc.assert(
      fc.asyncProperty(
        fc.constantFrom(...examples),
        fc.nat(1000),
        fc.nat(EDGE_CASES.length + 3),
        async (example, position, edgeCase) => {
          const counter = { left: -1 };
          corrupt(example["spec"], counter, 0);
          const { name, namespace, labels } = example.metadata;
          const spec = corrupt(example["spec"], { left: position % -counter.left }, edgeCase);
          const object = { ...example, metadata: { name: name ?? "", ...(namespace && { namespace }), labels }, spec };
          const { code, out } = await runCli(["validate", "-f", "-", "-o", "json"], JSON.stringify(object), BUDGET);
          const [result] = JSON.parse(out) as { errors: { path: string; message: string }[] }[];
          const expected = result?.errors.map(({ path, message }) => (path ? `${path}: ${message}` : message)) ?? [];
          const { allowed, status } = await webhook.review(object);
          // The webhook leaves a Kubernetes policy that Bulrush could enforce to the API server's own validation.
          if (allowed && code !== 0 && object.apiVersion === "networking.k8s.io/v1") {
            const path = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies?dryRun=All";
            const response = await kube.admin.request("POST", path, { ...object, metadata: { name } });
            assert.equal(response.status, 422, expected.join("\n"));
            return;
          }
          assert.equal(allowed, code === 0);
          if (expected.length <= 10) assert.deepEqual(status?.message.split("\n").sort() ?? [], expected.sort());
          verdicts.add(allowed);
        },
      ),
      { numRuns: IS_LONG ? 5000 : 150 },
    );
    assert.equal(verdicts.size, 2);
  });

  test("a caller without the token learns nothing about the cluster", async () => {
    const [object] = parseObjects(globalPolicy("tier: missing"));
    const body = JSON.stringify({ request: { uid: "1", object } });
    assert.match((await webhook.review(object as KubeObject, "advise")).warnings.join(), /does not exist/);
    // The refusal does not wait for the body.
    for (const path of ["/validate", "/validate/", "/validate/wrong", "/", "/advise", "/advise/wrong"])
      assert.equal((await webhook.post("", path, 1000)).status, 403);
    assert.equal((await webhook.post("{")).status, 400);
    for (const file of ["token", "manager/token"]) rmSync(join(webhook.directory, file));
    for (const path of ["/validate", "/advise"])
      assert.match((await webhook.post(body, path)).body, /"allowed":true,"warnings":\[\]/);
  });

  test("Helm keeps the webhook's Secrets, and its test detects a certificate that the API server does not trust", async () => {
    await kube.admin.delete(webhook.registration);
    const upgrade = async (): Promise<Readonly<Record<string, string>>> => {
      await run(helmBinary, [
        "upgrade",
        "--install",
        "bulrush",
        CHART,
        "-n=kube-system",
        "--no-hooks",
        `--set=webhook.port=${port},admissionPolicies.enabled=false`,
      ]);
      for (const hook of ["bulrush-initialize", "bulrush-register"]) {
        const { code, output } = await runHook(kube, await render(["--set=crds.install=false"]), hook);
        assert.equal(code, 0, output);
      }
      const secrets = (await kube.admin.list("v1", "Secret")).map((secret) => ({ ...secret, kind: "Secret" }));
      return {
        ...dataOf(find(secrets, "Secret", "typha-webhook-certs")),
        ...dataOf(find(secrets, "Secret", "typha-webhook-token")),
      };
    };
    const files = await upgrade();
    assert.deepEqual(await upgrade(), files);
    // This replaces kube-proxy. The API server still verifies the Service's own DNS name.
    const service = { apiVersion: "v1", kind: "Service", metadata: { name: "calico-typha", namespace: "kube-system" } };
    await kube.admin.patch(service, { spec: { type: "ExternalName", externalName: "127.0.0.1" } });
    const hooks = (await render()).filter(
      ({ kind, metadata: { name = "" } }) => /^bulrush-(test|probe)$/.test(name) && !/Pod|ReplicaSet/.test(kind),
    );
    for (const object of hooks) await kube.admin.apply(object);
    const kubeconfig = [kube.kubeconfigFor("test", await kube.admin.createToken("kube-system", "bulrush-test"))];
    const transport = await openTransport({ kubeconfig }, systemClock());
    const out = {
      terminal: false,
      style: (_: unknown, text: string) => text,
      write: () => Promise.resolve(),
      flush: () => Promise.resolve(),
    };
    const probe = (): Promise<readonly string[]> => probeWebhook({ namespace: "kube-system", transport }, { out }, 0);

    const asAdmin = await openTransport({ kubeconfig: [kube.kubeconfig] }, systemClock());
    const spec = podsOf(await render([`--set=webhook.port=${port}`])).get("calico-typha") ?? assert.fail();
    const typhaPod = { spec, status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } };
    const check = async (user = asAdmin): Promise<string> =>
      JSON.stringify(await checkWebhook({ namespace: "kube-system", transport: user }, [typhaPod]));

    await waitFor(async () =>
      assert.match((await probe()).join(), /admitted an invalid policy.*webhook.enabled=false/),
    );
    assert.match(await check(), new RegExp(`WebhookUnreachable.*TCP port ${port} .*webhook.failClosed=false`));
    assert.equal(await check(transport), "[]", "a user who may not create policies");
    for (const [name, data] of Object.entries(files)) writeFileSync(join(webhook.directory, name), atob(data));
    await waitFor(async () => assert.deepEqual(await probe(), []));
    assert.equal(await check(), "[]");
    transport.close();
    asAdmin.close();
  });

  test("Typha refuses while the manager is down, and namespaced writes succeed while both are", async () => {
    await manager.stop();
    await assert.rejects(apply(globalPolicy(`selector: "app = 'db'"`)), DENIED);
    await typha.stop();
    await apply(
      `{apiVersion: crd.projectcalico.org/v1, kind: NetworkPolicy, metadata: {name: typo}, spec: {selector: "app = 'db'"}}`,
    );
    await assert.rejects(apply(globalPolicy(`selector: "app = 'db'"`)), /failed calling webhook "require-validation/);
  });

  test("a cluster-scoped policy is refused while Typha is down, but not its deletion", async () => {
    const kubectl = (...args: string[]): Promise<string> => run(kubectlBinary, args);
    const deadline = (time: string): string => `bulrush.io/confirm-by=2100-01-01T${time}Z`;
    await kube.admin.delete(webhook.registration);
    await waitFor(() => apply(globalPolicy("order: 1", "finalizers: [example.com/a]")));
    await kubectl("annotate", "gnp/g", deadline("00:00:00"));
    const values = [`--set=webhook.port=${port},crds.install=false`];
    const objects = await render(values);
    const runJob = async (name: string): Promise<void> => {
      const { code, output } = await runHook(kube, objects, name);
      assert.equal(code, 0, output);
    };
    await kube.admin.create(find(objects, REGISTRATION, "bulrush"));
    await runJob("bulrush-register");

    const unvalidated = /failed calling webhook "require-validation.bulrush.io"/;
    const changed = globalPolicy("order: 2");
    await waitFor(() => assert.rejects(apply(changed, "--dry-run=server"), unvalidated));
    await assert.rejects(kubectl("annotate", "--overwrite", "gnp/g", deadline("01:00:00")), unvalidated);
    await kubectl("annotate", "gnp/g", "bulrush.io/confirm-by-");
    await apply("{apiVersion: crd.projectcalico.org/v1, kind: NetworkPolicy, metadata: {name: local}, spec: {}}");
    await kubectl("delete", "gnp/g", "--wait=false");
    await kubectl("patch", "gnp/g", "--type=merge", '--patch={"metadata":{"finalizers":null}}');
    assert.deepEqual(await kube.admin.list("crd.projectcalico.org/v1", "GlobalNetworkPolicy"), []);
    await assert.rejects(apply(changed), unvalidated);
    for (const hook of ["bulrush-initialize", "bulrush-rollback"]) {
      await kubectl("delete", "tiers.crd.projectcalico.org/kube-admin");
      await runJob(hook);
    }

    typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfig, env: webhook.env });
    await typha.until("a valid policy is admitted", () => apply(changed));
    await assert.rejects(apply(globalPolicy(`selector: "app = 'db'"`)), /denied the request: spec.selector/);
  });
});
