import type { ManifestResource } from "@bulrush/convert";
import type { Policy, Update } from "@bulrush/model";
import { compatibilityWarnings } from "./checks/compatibility.ts";
import { domainWarnings } from "./checks/domains.ts";
import { hostWarnings } from "./checks/hosts.ts";
import { namespaceWarnings } from "./checks/namespaces.ts";
import { networkWarnings } from "./checks/networks.ts";
import { poolWarnings } from "./checks/pools.ts";
import { portNameWarnings } from "./checks/port-names.ts";
import { ruleWarnings } from "./checks/rules.ts";
import { selectorWarnings } from "./checks/selectors.ts";
import { servicePortWarnings } from "./checks/service-ports.ts";
import { settingWarnings } from "./checks/settings.ts";
import { shadowWarnings } from "./checks/shadows.ts";
import { tierWarnings } from "./checks/tiers.ts";
import { unusedFieldWarnings } from "./checks/unused-fields.ts";
import type { LintContext } from "./context.ts";
import { policyViews } from "./policy-view.ts";
import { buildInventory, type StoredObjects } from "./inventory.ts";
import type { Warning } from "./warning.ts";

const CHECKS: readonly ((context: LintContext) => Iterable<Warning>)[] = [
  ruleWarnings,
  tierWarnings,
  selectorWarnings,
  portNameWarnings,
  shadowWarnings,
  networkWarnings,
  domainWarnings,
  poolWarnings,
  namespaceWarnings,
  servicePortWarnings,
  hostWarnings,
  settingWarnings,
  unusedFieldWarnings,
  compatibilityWarnings,
];

/**
 * Finds likely mistakes in valid resources. Checks that depend on pods, such as unmatched selectors and named ports,
 * run only if the manifests contain pods or endpoints.
 *
 * @param resources Valid resources only, so that errors are not repeated as warnings.
 * @param updates The v1 key-value pairs converted from all resources.
 * @param stored The objects of a running cluster, to which the resources are about to be added.
 * @returns Warnings in the order of `resources`.
 */
export function lint(
  resources: readonly ManifestResource[],
  updates: readonly Update[],
  stored?: StoredObjects,
): readonly Warning[] {
  const policies = policyViews(resources, updates);
  const values = stored?.values ?? [];
  const storedPolicies = values.flatMap(({ key, value }) =>
    key.type === "Policy" ? { key, v1: value as Policy, isStaged: key.kind.startsWith("Staged") } : [],
  );
  const context: LintContext = {
    resources,
    policies,
    knownPolicies: [...policies, ...storedPolicies],
    stored: values,
    inventory: buildInventory(resources, updates, stored),
  };
  const order = new Map(resources.map((entry, i) => [entry, i]));
  const warnings = CHECKS.flatMap((check) => [...check(context)]);
  return warnings.sort((a, b) => (order.get(a.entry) ?? 0) - (order.get(b.entry) ?? 0));
}
