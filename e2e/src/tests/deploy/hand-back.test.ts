/**
 * After a trial, real Helm and kubectl manage a policy as if Bulrush had never written it. Each tool is used by a tenant
 * with rights in one namespace. To keep the matrix cheap, each run of a tool deploys the policies of all cases.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { fieldsOf, formatTimestamp } from "@bulrush/model";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ManagerProcess } from "../../harness/manager.ts";
import { CRDS } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { shippedObjects } from "./admission-cases.ts";
import { HELM_VERSIONS } from "./chart.ts";

const DEADLINE = "bulrush.io/confirm-by";
const PREVIOUS = "bulrush.io/previous-spec";
const RBAC = "rbac.authorization.k8s.io";
const TRY = "apply -f - --confirm-within 1h --force-conflicts";
const WAIT = { timeoutMs: 90_000, intervalMs: 250 };

/** The port that each direction allows. */
interface Rules {
  readonly ingress?: number;
  readonly egress?: number;
}

interface Case {
  /** What the tool deployed before the trial. Absent for a new policy. */
  readonly owned?: Rules;
  readonly end: "confirm" | "confirm-with-kubectl" | "rollback" | "deadline";
  /** The tool's next two deployments. */
  readonly next: readonly [Rules, Rules];
}

const OLD: Rules = { ingress: 80, egress: 53 };
/** Bulrush takes one list over, and shares the other. */
const TRIED: Rules = { ingress: 443, egress: 53 };
const NO_INGRESS: Rules = { egress: 54 };
const NO_EGRESS: Rules = { ingress: 81 };

const CASES: Readonly<Record<string, Case>> = {
  committed: { owned: OLD, end: "confirm", next: [TRIED, NO_INGRESS] },
  uncommitted: { owned: OLD, end: "confirm", next: [NO_INGRESS, NO_EGRESS] },
  "rolled-back": { owned: OLD, end: "rollback", next: [NO_INGRESS, NO_EGRESS] },
  expired: { owned: OLD, end: "deadline", next: [NO_EGRESS, NO_INGRESS] },
  manual: { owned: OLD, end: "confirm-with-kubectl", next: [NO_INGRESS, NO_EGRESS] },
  "new-committed": { end: "confirm", next: [TRIED, NO_INGRESS] },
  "new-rolled-back": { end: "rollback", next: [TRIED, NO_EGRESS] },
  "new-expired": { end: "deadline", next: [TRIED, NO_EGRESS] },
  "new-manual": { end: "confirm-with-kubectl", next: [TRIED, NO_EGRESS] },
};

const TOOLS = [
  ...Array.from(HELM_VERSIONS, ([title, binary]) => ({ title, binary, flags: undefined })),
  { title: "client-side apply", binary: kubectlBinary, flags: [] },
  { title: "server-side apply", binary: kubectlBinary, flags: ["--server-side", "--field-manager=deployer"] },
];

/** Returns a Kubernetes and a Calico policy. Like a chart's version, their label changes with the rules. */
function policies(namespace: string, name: string, rules: Rules): KubeObject[] {
  const header = {
    kind: "NetworkPolicy",
    metadata: { name, namespace, labels: { version: Object.values(rules).join("-") } },
  };
  const listsOf = (rule: (port: number) => object): object =>
    Object.fromEntries(Object.entries(rules).map(([direction, port]) => [direction, [rule(port)]]));
  const native = listsOf((port) => ({ ports: [{ port, protocol: "TCP" }] }));
  const calico = listsOf((port) => ({ action: "Allow", protocol: "TCP", destination: { ports: [port] } }));
  return [
    { ...header, apiVersion: "networking.k8s.io/v1", spec: { podSelector: {}, ...native } },
    { ...header, apiVersion: "projectcalico.org/v3", spec: { selector: "all()", ...calico } },
  ];
}

/** Omits the defaults that are the same without a trial. Calico's `types` are not among them. */
function contentOf(object: KubeObject): object {
  const { policyTypes: _, tier: __, ...spec } = fieldsOf(object["spec"]);
  const { name, labels, annotations } = object.metadata;
  return { name, spec, version: fieldsOf(labels)["version"], deadline: fieldsOf(annotations)[DEADLINE] };
}

const manifestOf = (items: readonly KubeObject[]): string => items.map((it) => `---\n${JSON.stringify(it)}\n`).join("");

describe("handing a policy back", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let typha: TyphaProcess;
  let manager: ManagerProcess;

  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(join(CRDS, "projectcalico.org"));
    const [port = 0, managerPort = 0] = await freePorts(2);
    const webhook = await prepareWebhook(port, managerPort);
    // A webhook that times out on a busy machine would lose its warnings.
    for (const hook of webhook.registration["webhooks"] as { timeoutSeconds: number }[]) hook.timeoutSeconds = 30;
    const objects = [...shippedObjects(/Role|ServiceAccount|Admission/), ...webhook.objects];
    await installAdmissionPolicies(kube.admin, manifestOf(objects));
    typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfig, env: webhook.env });
    await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
    manager = await ManagerProcess.start({
      ...webhook.managerEnv,
      DATASTORE_TYPE: "kubernetes",
      KUBECONFIG: kube.kubeconfigFor("manager", await kube.admin.createToken("kube-system", "bulrush-manager")),
      MANAGER_TYPHAADDR: `127.0.0.1:${typha.syncPort}`,
    });
    await manager.waitUntilReady();
  });
  after(async () => {
    await Promise.all([manager.stop(), typha.stop()]);
    await kube.stop();
  });

  /** Creates a namespace and its tenant, and returns the tenant's commands. They reject unless the exit code is 0. */
  async function createTenant(namespace: string) {
    const metadata = { name: "tenant", namespace };
    await kube.admin.create({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } });
    await kube.admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata });
    const rules = [{ apiGroups: ["projectcalico.org"], resources: ["networkpolicies"], verbs: ["*"] }];
    await kube.admin.create({ apiVersion: `${RBAC}/v1`, kind: "Role", metadata, rules });
    // No controller aggregates the role "admin" here, so its parts are bound.
    for (const name of ["tenant", "system:aggregate-to-view", "system:aggregate-to-edit", "bulrush-deadlines"])
      await kube.admin.create({
        apiVersion: `${RBAC}/v1`,
        kind: "RoleBinding",
        metadata: { name, namespace },
        roleRef: { apiGroup: RBAC, kind: name === "tenant" ? "Role" : "ClusterRole", name },
        subjects: [{ kind: "ServiceAccount", name: "tenant" }],
      });
    const KUBECONFIG = kube.kubeconfigFor(namespace, await kube.admin.createToken(namespace, "tenant"));
    const env = { KUBECONFIG, KUBECACHEDIR: kube.directory, DATASTORE_TYPE: "kubernetes" };
    const run = async (binary: () => Promise<string>, args: readonly string[], input = ""): Promise<string> =>
      (await execa(await binary(), [...args, "-n", namespace], { env, input, all: true })).all;
    const apply = (items: readonly KubeObject[], ...flags: string[]): Promise<string> =>
      run(kubectlBinary, ["apply", "--validate=false", "-f", "-", ...flags], manifestOf(items));
    const bulrushctl = async (line: string, items: readonly KubeObject[]): Promise<void> => {
      const { code, out, err } = await runCli(line.split(" "), manifestOf(items), env);
      assert.equal(code, 0, out + err);
    };
    await waitFor("the roles", () => bulrushctl(`${TRY} --dry-run`, policies(namespace, "probe", OLD)), WAIT);
    return { run, apply, bulrushctl };
  }

  async function expectStored(items: readonly KubeObject[]): Promise<void> {
    const stored = await Promise.all(items.map((item) => kube.admin.get(item)));
    assert.deepEqual(stored.map(contentOf), items.map(contentOf));
  }

  /** Removes the annotations, and leaves the owners as they are. */
  async function confirmWithKubectl(items: readonly KubeObject[]): Promise<void> {
    const annotations = { [DEADLINE]: null, [PREVIOUS]: null };
    for (const item of items) await kube.admin.patch(item, { metadata: { annotations } });
  }

  async function bringDeadlineForward(items: readonly KubeObject[]): Promise<void> {
    for (const item of items)
      await waitFor("a deadline is stored before it passes", () =>
        kube.admin.patch(item, { metadata: { annotations: { [DEADLINE]: formatTimestamp(Date.now() + 2000) } } }),
      );
  }

  for (const { title, binary, flags } of TOOLS)
    test(`${title} is warned during a trial, and changes and removes every rule afterward`, async () => {
      const namespace = title.toLowerCase().replaceAll(" ", "-");
      const { run, apply, bulrushctl } = await createTenant(namespace);
      const chart = tempDirectory();
      mkdirSync(join(chart, "templates"));
      writeFileSync(join(chart, "Chart.yaml"), "{apiVersion: v2, name: app, version: 1.0.0}");
      const deploy = (items: readonly KubeObject[], ...helmFlags: string[]): Promise<string> => {
        if (flags) return apply(items, ...flags);
        writeFileSync(join(chart, "templates/policies.yaml"), manifestOf(items));
        return run(binary, ["upgrade", "--install", "--disable-openapi-validation", "app", chart, ...helmFlags]);
      };
      const select = (rulesOf: (each: Case) => Rules | undefined): KubeObject[] =>
        Object.entries(CASES).flatMap(([name, each]) => {
          const rules = rulesOf(each);
          return rules ? policies(namespace, name, rules) : [];
        });
      const endingIn = (wanted: Case["end"]): KubeObject[] => select(({ end }) => (end === wanted ? TRIED : undefined));

      await deploy(select(({ owned }) => owned));
      const pending = policies(namespace, "pending", TRIED);
      await bulrushctl(TRY, [...select(() => TRIED), ...pending]);
      await bringDeadlineForward(endingIn("deadline"));
      await confirmWithKubectl(endingIn("confirm-with-kubectl"));
      await bulrushctl("confirm -f -", [...endingIn("confirm"), ...endingIn("confirm-with-kubectl")]);
      await bulrushctl("rollback -f -", endingIn("rollback"));
      const expectEvents = async (): Promise<void> => {
        const events = await run(kubectlBinary, ["get", "events", "--field-selector=reason=Reverted"]);
        assert.equal(events.match(/\/expired +Restored the previous spec/g)?.length, 2, events);
        assert.equal(events.match(/\/new-expired +Deleted the new policy/g)?.length, 2, events);
      };
      await waitFor("the Events", expectEvents, { ...WAIT, ...manager.program.whileRunning });

      const first = select(({ next }) => next[0]);
      const warned = await deploy([...first, ...pending], "--take-ownership");
      assert.deepEqual(
        new Set(warned.match(/Policy .* at the deadline/g)),
        new Set(["Policy pending will be deleted at the deadline"]),
      );
      await expectStored(first);

      await bulrushctl("confirm -f -", pending);
      const second = [...select(({ next }) => next[1]), ...policies(namespace, "pending", NO_INGRESS)];
      assert.doesNotMatch(warned + (await deploy(second)), /kept the existing rules/);
      await expectStored(second);
    });

  test("a first apply that omits confirmed rules removes them, or warns that it cannot", async () => {
    const { apply, bulrushctl } = await createTenant("first");
    const version = (name: string, rules: Rules): KubeObject[] => policies("first", name, rules);
    const tried = ["client", "server", "own"].flatMap((name) => version(name, TRIED));
    await bulrushctl(TRY, tried);
    await bulrushctl("confirm -f -", tried);
    // A second trial must not bring the owner back.
    await bulrushctl(TRY, version("server", OLD));
    await bulrushctl("rollback -f -", version("server", OLD));

    await apply(version("client", NO_INGRESS));
    await expectStored(version("client", NO_INGRESS));
    const warned = await apply(version("server", NO_INGRESS), "--server-side", "--field-manager=deployer");
    assert.match(warned, /spec.ingress: server-side apply kept the existing rules of server/);
    const unlabeled = version("own", NO_INGRESS).map((it) => ({
      ...it,
      metadata: { name: "own", namespace: "first" },
    }));
    await bulrushctl("apply -f -", unlabeled);
    await expectStored(unlabeled);
  });

  test("a tool that applies only the egress rules does not inherit the others", async () => {
    const { apply, bulrushctl } = await createTenant("partial");
    const tried = policies("partial", "web", TRIED);
    const metadata = { name: "web", namespace: "partial" };
    const egress = tried.map((it) => ({ ...it, metadata, spec: { egress: fieldsOf(it["spec"])["egress"] } }));
    await bulrushctl(TRY, tried);
    await apply(egress, "--server-side", "--field-manager=operator");
    await bulrushctl("confirm -f -", tried);
    await apply(egress, "--server-side", "--field-manager=operator");
    await expectStored(tried);
  });
});
