import { applyDefaults, isCalicoVersion, isObject, type Resource } from "@bulrush/model";
import { withDeletedAsBoolean } from "./deleted-field.ts";

/** The label that lets clients select policies by tier. */
const TIER_LABEL = "projectcalico.org/tier";

const TIERED_KINDS: ReadonlySet<string> = new Set([
  "NetworkPolicy",
  "GlobalNetworkPolicy",
  "StagedNetworkPolicy",
  "StagedGlobalNetworkPolicy",
]);

/** Returns the resource as Calico's client would store it, with defaults applied and the tier label set on policies. */
export function withWriteDefaults(resource: Resource): Resource {
  const defaulted = withDeletedAsBoolean(applyDefaults(resource));
  const { spec } = defaulted;
  if (!isCalicoVersion(defaulted.apiVersion) || !TIERED_KINDS.has(defaulted.kind) || !isObject(spec)) return defaulted;
  const tier = spec["tier"];
  if (typeof tier !== "string") return defaulted;
  const labels = { ...defaulted.metadata.labels, [TIER_LABEL]: tier };
  return { ...defaulted, metadata: { ...defaulted.metadata, labels } };
}
