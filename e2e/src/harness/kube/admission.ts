import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { parseAllDocuments } from "yaml";
import { REPOSITORY } from "../paths.ts";
import type { KubeAdmin, KubeObject } from "./kube-admin.ts";

/** Applies the YAML in `text`, by default the shipped admission policies, and waits until the API server enforces it. */
export async function installAdmissionPolicies(
  admin: KubeAdmin,
  text: string = readFileSync(join(REPOSITORY, "deploy/manifests/admission.yaml"), "utf8"),
): Promise<void> {
  for (const document of parseAllDocuments(text)) await admin.apply(document.toJS() as KubeObject);

  // The API server loads admission policies asynchronously but in order. Create a sentinel policy last: once it is
  // enforced, the earlier policies are too.
  const metadata = { name: "admission-sentinel" };
  const header = { apiVersion: "admissionregistration.k8s.io/v1", metadata };
  const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["namespaces"] };
  const matchConstraints = { resourceRules: [{ ...rule, resourceNames: [metadata.name] }] };
  const validations = [{ expression: "false", reason: "Forbidden" }];
  const binding = { policyName: metadata.name, validationActions: ["Deny"] };
  const sentinels = [
    await admin.apply({ ...header, kind: "ValidatingAdmissionPolicy", spec: { matchConstraints, validations } }),
    await admin.apply({ ...header, kind: "ValidatingAdmissionPolicyBinding", spec: binding }),
  ];
  await waitFor(
    "the admission policies are enforced",
    async () => (await admin.request("POST", "/api/v1/namespaces?dryRun=All", { metadata })).status === 403,
  );
  for (const sentinel of sentinels) await admin.delete(sentinel);
}
