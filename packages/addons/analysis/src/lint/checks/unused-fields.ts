import { parseDurationNs } from "@bulrush/base";
import type { ManifestResource } from "@bulrush/convert";
import { type FieldPath, fieldsOf, isObject, isCalicoVersion } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import type { Warning } from "../warning.ts";

interface UnusedField {
  /** Completes "This setting has no effect in Bulrush: ". */
  readonly reason: string;
  /** The values that cause no warning, such as Calico's default. An empty value never causes one. */
  readonly neutral?: readonly (string | number)[];
}

function ofControllers(...neutral: (string | number)[]): UnusedField {
  return { reason: "only Calico's kube-controllers reads it", neutral };
}

const IPAM_PLUGIN = "only Calico's IPAM plugin reads it";
const POD_PEERING: UnusedField = { reason: "BGP peering with pods is not supported" };
const IPAM_FIELDS = { kubeVirtVMAddressPersistence: { reason: IPAM_PLUGIN, neutral: ["Enabled", "Disabled"] } };

/**
 * The fields below `spec` that Calico's kinds accept and Bulrush does not act on. FelixConfiguration has a table of its
 * own, and a rule's `http` a warning of its own. A test fails for a field that is neither here nor known to be used.
 */
export const UNUSED_FIELDS: Readonly<Record<string, Readonly<Record<string, UnusedField>>>> = {
  BGPConfiguration: { localWorkloadPeeringIPV4: POD_PEERING, localWorkloadPeeringIPV6: POD_PEERING },
  BGPPeer: { localWorkloadSelector: POD_PEERING },
  IPAMConfig: IPAM_FIELDS,
  IPAMConfiguration: IPAM_FIELDS,
  IPPool: {
    namespaceSelector: { reason: IPAM_PLUGIN, neutral: ["all()"] },
    assignmentMode: { reason: IPAM_PLUGIN, neutral: ["Automatic"] },
  },
  KubeControllersConfiguration: {
    logSeverityScreen: ofControllers("Info"),
    healthChecks: ofControllers("Enabled"),
    etcdV3CompactionPeriod: ofControllers("10m"),
    prometheusMetricsPort: ofControllers(9094),
    debugProfilePort: ofControllers(),
    "controllers.node.reconcilerPeriod": ofControllers("5m"),
    "controllers.node.syncLabels": ofControllers("Enabled"),
    "controllers.node.leakGracePeriod": ofControllers("15m"),
    "controllers.policy.reconcilerPeriod": ofControllers("5m"),
    "controllers.workloadEndpoint.reconcilerPeriod": ofControllers("5m"),
    "controllers.serviceAccount.reconcilerPeriod": ofControllers("5m"),
    "controllers.namespace.reconcilerPeriod": ofControllers("5m"),
    "controllers.loadBalancer.assignIPs": ofControllers("AllServices"),
    "controllers.policyMigration.enabled": ofControllers("Enabled"),
    "controllers.migration.policyNameMigrator": ofControllers("Enabled"),
  },
  WorkloadEndpoint: { ipNATs: { reason: "floating IPs are not supported" } },
};

/** Warns about fields that are set to something that Bulrush will not do. */
export function* unusedFieldWarnings({ resources }: LintContext): Iterable<Warning> {
  for (const entry of resources) {
    const { apiVersion, kind, spec } = entry.resource;
    if (!isCalicoVersion(apiVersion)) continue;
    for (const [field, { reason, neutral }] of Object.entries(UNUSED_FIELDS[kind] ?? {})) {
      const path = field.split(".");
      if (asksForSomething(valueAt(spec, path), neutral)) yield withoutEffect(entry, path, reason);
    }
    if (kind === "KubeControllersConfiguration") yield* hostEndpointWarnings(entry);
  }
}

function* hostEndpointWarnings(entry: ManifestResource): Iterable<Warning> {
  const path = ["controllers", "node", "hostEndpoint"];
  const { autoCreate, templates } = fieldsOf(valueAt(entry.resource.spec, path));
  if (autoCreate !== "Enabled") return;
  if (entry.resource.metadata.name !== "default")
    yield withoutEffect(entry, [...path, "autoCreate"], 'only the configuration named "default" is read');
  for (const [index, template] of Array.isArray(templates) ? templates.entries() : []) {
    const { interfaceCIDRs, interfacePattern } = fieldsOf(template);
    if (!asksForSomething(interfaceCIDRs) && !asksForSomething(interfacePattern))
      yield withoutEffect(entry, [...path, "templates", index], "a template needs interfaceCIDRs or interfacePattern");
  }
}

function valueAt(spec: unknown, path: readonly string[]): unknown {
  return path.reduce((value, name) => (isObject(value) ? value[name] : undefined), spec);
}

function asksForSomething(value: unknown, neutral: UnusedField["neutral"] = []): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return Boolean(value) && !neutral.some((each) => isSameSetting(value, each));
}

function isSameSetting(value: unknown, neutral: string | number): boolean {
  if (value === neutral) return true;
  // Go writes "5m" as "5m0s".
  const neutralNs = typeof neutral === "string" ? parseDurationNs(neutral) : undefined;
  return neutralNs !== undefined && typeof value === "string" && parseDurationNs(value) === neutralNs;
}

function withoutEffect(entry: ManifestResource, path: FieldPath, reason: string): Warning {
  const message = `This setting has no effect in Bulrush: ${reason}`;
  return { code: "setting-without-effect", entry, path: ["spec", ...path], message };
}
