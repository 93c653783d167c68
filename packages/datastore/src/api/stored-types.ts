import { mapVersions } from "@bulrush/convert";
import { isObject, type Resource } from "@bulrush/model";
import { hasOriginalName } from "./original-name.ts";

/**
 * Returns a stored Calico policy with the `types` that Felix assumes when the field is absent or empty: both
 * directions, or Ingress for a pre-DNAT policy, which has no egress hook. Other resources are returned unchanged.
 *
 * Calico infers `types` from the rules only when a projectcalico.org/v3 manifest is written, so reads from etcd and
 * from crd.projectcalico.org/v1 call this before `applyDefaults`. The explicit value keeps the policy's meaning when it
 * is copied. Reads from the projectcalico.org/v3 CRDs do not: there, `applyDefaults` stands in for Calico's mutating
 * admission policy, which Bulrush does not install.
 */
export function withStoredTypes(resource: Resource): Resource {
  return hasOriginalName(resource.kind) ? mapVersions(resource, withTypes) : resource;
}

function withTypes(resource: Resource): Resource {
  const spec = resource.spec ?? {};
  if (!isObject(spec) || spec["stagedAction"] === "Delete") return resource;
  const types = spec["types"] ?? [];
  if (!Array.isArray(types) || types.length > 0) return resource;
  const isPreDnat = spec["preDNAT"] === true && spec["doNotTrack"] !== true;
  return { ...resource, spec: { ...spec, types: isPreDnat ? ["Ingress"] : ["Ingress", "Egress"] } };
}
