import { FELIX_CONFIGURATION_DEFAULTS } from "@bulrush/config";
import { NAMESPACE_LABEL, ORCHESTRATOR_LABEL, SERVICE_ACCOUNT_LABEL } from "../v1/well-known.ts";
import { CALICO_CRD_V1, CALICO_V3, lookupKind } from "./kind.ts";
import { blockSizesOf, IP_POOL_DEFAULTS } from "./ipam.ts";
import { withCanonicalAddresses } from "./legacy-addresses.ts";
import type { Resource, ResourceMetadata } from "./resource.ts";
import { calicoPolicyTypes, kubernetesPolicyTypes, tierDefaults } from "./policy-defaults.ts";
import { isObject, type JsonObject } from "./json-object.ts";

type Defaulter = (spec: JsonObject, resource: Resource) => JsonObject;

const calicoPolicy: Defaulter = (spec) => ({
  ...spec,
  tier: spec["tier"] === undefined || spec["tier"] === "" ? "default" : spec["tier"],
  ...(spec["stagedAction"] === "Delete" ? {} : calicoPolicyTypes(spec)),
});

const kubernetesPolicy: Defaulter = (spec) => {
  const out: JsonObject = { ...spec, ...(spec["stagedAction"] === "Delete" ? {} : kubernetesPolicyTypes(spec)) };
  for (const direction of ["ingress", "egress"]) {
    const rules = spec[direction];
    if (Array.isArray(rules)) out[direction] = rules.map(withPortDefaults);
  }
  return out;
};

const ipPool: Defaulter = (spec) => ({
  blockSize: blockSizesOf(typeof spec["cidr"] === "string" ? spec["cidr"] : "").default,
  ...IP_POOL_DEFAULTS,
  ...withoutEmpty(spec),
});

const felixConfiguration: Defaulter = (spec, resource) =>
  resource.metadata.name === "default" ? { ...FELIX_CONFIGURATION_DEFAULTS, ...spec } : spec;

const ipamConfig: Defaulter = (spec) => ({ ...spec, autoAllocateBlocks: spec["autoAllocateBlocks"] ?? true });

const pod: Defaulter = (spec) => {
  const account = spec["serviceAccountName"] || spec["serviceAccount"] || "default";
  return {
    ...spec,
    serviceAccountName: account,
    ...(Array.isArray(spec["containers"]) && { containers: spec["containers"].map(withPortDefaults) }),
    ...(Array.isArray(spec["initContainers"]) && { initContainers: spec["initContainers"].map(withPortDefaults) }),
  };
};

const service: Defaulter = (spec) => ({ type: "ClusterIP", ...withPortDefaults(spec) });

const DEFAULTERS: Readonly<Record<string, Defaulter>> = {
  [`${CALICO_V3} NetworkPolicy`]: calicoPolicy,
  [`${CALICO_V3} GlobalNetworkPolicy`]: calicoPolicy,
  [`${CALICO_V3} StagedNetworkPolicy`]: calicoPolicy,
  [`${CALICO_V3} StagedGlobalNetworkPolicy`]: calicoPolicy,
  [`${CALICO_V3} StagedKubernetesNetworkPolicy`]: kubernetesPolicy,
  [`${CALICO_V3} Tier`]: (spec, resource) => ({ ...tierDefaults(resource.metadata.name), ...withoutEmpty(spec) }),
  [`${CALICO_V3} IPPool`]: ipPool,
  [`${CALICO_V3} IPAMConfig`]: ipamConfig,
  [`${CALICO_V3} IPAMConfiguration`]: ipamConfig,
  [`${CALICO_V3} FelixConfiguration`]: felixConfiguration,
  "networking.k8s.io/v1 NetworkPolicy": kubernetesPolicy,
  "v1 Pod": pod,
  "v1 Service": service,
};

/**
 * Returns a workload endpoint's labels with the namespace, orchestrator and service account labels overwritten, as
 * Calico's client does. Policies depend on these labels to select the endpoint.
 */
function endpointLabels({ metadata, spec }: Resource, namespace: string): Readonly<Record<string, string>> {
  const { orchestrator, serviceAccountName: account } = isObject(spec) ? spec : {};
  return {
    ...metadata.labels,
    [NAMESPACE_LABEL]: namespace,
    ...(typeof orchestrator === "string" && orchestrator !== "" && { [ORCHESTRATOR_LABEL]: orchestrator }),
    ...(typeof account === "string" && account !== "" && { [SERVICE_ACCOUNT_LABEL]: account }),
  };
}

/**
 * Returns the resource with the defaults that an API server would apply, such as the namespace, tier, policy types,
 * port protocols and identity labels. Removes the namespace from cluster-scoped kinds, and rewrites legacy spellings of
 * addresses. Malformed fields are left for validation to report, and unknown kinds are returned unchanged. The input is
 * not modified.
 */
export function applyDefaults(resource: Resource): Resource {
  const info = lookupKind(resource.apiVersion, resource.kind);
  if (info === undefined) return resource;
  const out: JsonObject = { ...resource, metadata: metadataWithDefaults(resource, info.namespaced) };
  const defaulter = DEFAULTERS[`${info.apiVersion} ${info.kind}`];
  const spec = resource.spec ?? {};
  if (defaulter !== undefined && isObject(spec)) out["spec"] = defaulter(spec, resource);
  if (resource.kind === "EndpointSlice" && Array.isArray(out["ports"])) out["ports"] = portsWithDefaults(out["ports"]);
  return withCanonicalAddresses(out as unknown as Resource, info);
}

function metadataWithDefaults(resource: Resource, namespaced: boolean): ResourceMetadata {
  const { namespace, ...rest } = resource.metadata;
  let metadata: ResourceMetadata = rest;
  if (namespaced) {
    const hasNamespace = namespace !== undefined && (namespace as string | null) !== null && namespace !== "";
    metadata = { ...rest, namespace: hasNamespace ? namespace : "default" };
  }
  if (resource.kind === "Namespace" && resource.apiVersion === "v1") {
    metadata = { ...metadata, labels: { ...metadata.labels, "kubernetes.io/metadata.name": metadata.name } };
  }
  if (resource.kind === "WorkloadEndpoint") {
    metadata = { ...metadata, labels: endpointLabels(resource, metadata.namespace ?? "") };
  }
  return metadata;
}

/** Removes null and empty-string fields, so that their defaults apply. */
function withoutEmpty(spec: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(spec).filter(([, value]) => value !== null && value !== ""));
}

/** Returns whether an API version is `projectcalico.org/v3` or `crd.projectcalico.org/v1`. */
export function isCalicoVersion(apiVersion: string): boolean {
  return apiVersion === CALICO_V3 || apiVersion === CALICO_CRD_V1;
}

/** Defaults the protocol of each Kubernetes port entry to TCP. */
function portsWithDefaults(ports: readonly unknown[]): readonly unknown[] {
  return ports.map((port) => {
    if (!isObject(port)) return port;
    const protocol = port["protocol"];
    return protocol === undefined || protocol === null || protocol === "" ? { ...port, protocol: "TCP" } : port;
  });
}

/** Applies the defaults to the `ports` of a rule, container or Service spec. */
function withPortDefaults<T>(owner: T): T {
  const ports = isObject(owner) ? owner["ports"] : undefined;
  return Array.isArray(ports) ? { ...owner, ports: portsWithDefaults(ports) } : owner;
}
