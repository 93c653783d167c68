import { Readable } from "node:stream";
import { main, type Output } from "@bulrush/ctl";
import { waitFor } from "@bulrush/testkit";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import type { V1PolicyRule } from "@kubernetes/client-node";
import { execa } from "execa";
import { containerOf, envOf, find } from "./chart.ts";

/**
 * Runs the bulrushctl command of the chart's hook `name` in this process, with the hook's arguments, environment and
 * RBAC. `overrides` are appended to the arguments. The output includes standard error. If `program` is set, that
 * bulrushctl runs instead, because another release's chart grants only what its own hook needs.
 */
export async function runHook(
  kube: KubeServer,
  objects: readonly KubeObject[],
  name: string,
  overrides: readonly string[] = [],
  program?: string,
): Promise<{ code: number; output: string }> {
  const rbac = objects.filter(({ kind, metadata }) => metadata.name === name && /Role|ServiceAccount/.test(kind));
  const { namespace = "" } = find(objects, "ServiceAccount", name).metadata;
  for (const object of rbac) await kube.admin.apply(object);
  for (const object of rbac) {
    const rule = (object["rules"] as V1PolicyRule[] | undefined)?.at(-1);
    if (rule !== undefined)
      await waitFor(`${object.kind} ${name} is in effect`, () => isAllowed(kube, namespace, name, rule));
  }
  const container = containerOf(objects, name);
  const token = await kube.admin.createToken(namespace, name);
  const env = { ...envOf(container), KUBECONFIG: kube.kubeconfigFor(name, token) };
  const args = [...(container.args ?? []), ...overrides];
  if (program !== undefined) {
    const { exitCode = 1, all } = await execa(program, args, { env, all: true, reject: false, stdin: "ignore" });
    return { code: exitCode, output: all };
  }
  const written: string[] = [];
  const out: Output = {
    terminal: false,
    style: (_style, text) => text,
    write: (text) => Promise.resolve(void written.push(text)),
    flush: () => Promise.resolve(),
  };
  const code = await main(args, { out, err: out, env, stdin: Readable.from([]) });
  return { code, output: written.join("") };
}

/**
 * Waits for Helm, and meanwhile runs the Jobs that it creates, in place of a kubelet. A command that fails makes its Job
 * fail, and this function then rejects with its output. For `program`, see {@link runHook}.
 */
export async function withHooks(kube: KubeServer, helm: Promise<unknown>, program?: string): Promise<void> {
  let isDone = false;
  const outcome = Promise.allSettled([helm.finally(() => (isDone = true))]);
  const seen = new Set<unknown>();
  const isNew = ({ metadata, status }: KubeObject): boolean =>
    !seen.has(metadata["uid"]) && !Object.hasOwn(status ?? {}, "conditions");
  const { body: version } = await kube.admin.request("GET", "/version");
  // Kubernetes 1.30 refuses the first condition, which later versions require.
  const successConditions =
    (version as { minor: string }).minor === "30" ? ["Complete"] : ["SuccessCriteriaMet", "Complete"];
  let failure: string | undefined;
  for (;;) {
    const { job } = await waitFor("Helm creates a Job or exits", async () => {
      const job = (await kube.admin.list("batch/v1", "Job")).find(isNew);
      return (job !== undefined || isDone) && { job };
    });
    if (job === undefined) break;
    seen.add(job.metadata["uid"]);
    const { name = "", namespace = "" } = job.metadata;
    const account = { apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace } };
    const { code, output } = await runHook(kube, [account, { ...job, kind: "Job" }], name, [], program);
    if (code !== 0) failure = output;
    const now = new Date().toISOString();
    const types = code === 0 ? successConditions : ["FailureTarget", "Failed"];
    const conditions = types.map((type) => ({ type, status: "True" }));
    const status = {
      startTime: now,
      conditions,
      ...(code === 0 ? { completionTime: now, succeeded: 1 } : { failed: 1 }),
    };
    await kube.admin.patch({ ...job, apiVersion: "batch/v1", kind: "Job" }, { status }, "status");
  }
  await outcome;
  if (failure !== undefined) throw new Error(failure);
  await helm;
}

async function isAllowed(kube: KubeServer, namespace: string, account: string, rule: V1PolicyRule): Promise<boolean> {
  const review = await kube.admin.create({
    apiVersion: "authorization.k8s.io/v1",
    kind: "SubjectAccessReview",
    metadata: {},
    spec: {
      user: `system:serviceaccount:${namespace}:${account}`,
      resourceAttributes: {
        namespace,
        group: rule.apiGroups?.[0],
        resource: rule.resources?.[0],
        name: rule.resourceNames?.[0],
        verb: rule.verbs[0],
      },
    },
  });
  return (review["status"] as { allowed: boolean }).allowed;
}
