import { mapVersions } from "@bulrush/convert";
import { applyDefaults, isCalicoVersion, isObject, type Resource } from "@bulrush/model";
import { withDeletedAsBoolean } from "./deleted-field.ts";
import { hasOriginalName } from "./original-name.ts";

/** The label that lets clients select policies by tier. */
const TIER_LABEL = "projectcalico.org/tier";

/** Returns the resource as Calico's client would store it, with defaults applied and the tier label set on policies. */
export function withWriteDefaults(resource: Resource): Resource {
  const defaulted = withDeletedAsBoolean(mapVersions(resource, applyDefaults));
  const { spec } = defaulted;
  if (!isCalicoVersion(defaulted.apiVersion) || !hasOriginalName(defaulted.kind) || !isObject(spec)) return defaulted;
  const tier = spec["tier"];
  if (typeof tier !== "string") return defaulted;
  const labels = { ...defaulted.metadata.labels, [TIER_LABEL]: tier };
  return { ...defaulted, metadata: { ...defaulted.metadata, labels } };
}
