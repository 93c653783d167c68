import { felixParametersOf } from "@bulrush/config";
import type { ClusterInformationSpec, ResourceOf } from "@bulrush/model";
import { type Converter, type KeyValue } from "./converter.ts";
import { passThroughConverter } from "./pass-through.ts";

type Parameter = readonly [name: string, value: string | undefined];

/** Returns a key-value pair for each parameter that is set. The keys are global if `hostname` is undefined. */
export function configPairs(hostname: string | undefined, parameters: Iterable<Parameter>): KeyValue[] {
  const scope =
    hostname === undefined ? ({ type: "GlobalConfig" } as const) : ({ type: "HostConfig", hostname } as const);
  return [...parameters].flatMap(([name, value]) => (value ? [{ key: { ...scope, name }, value }] : []));
}

function hostnameOf(resourceName: string): string | undefined {
  return /^node\.(.+)$/.exec(resourceName)?.[1];
}

/**
 * Returns whether a FelixConfiguration is named `default` or `node.<hostname>`. Such a name, rather than a node
 * selector, determines which nodes the resource applies to.
 */
export function isUnscoped(resourceName: string): boolean {
  return resourceName === "default" || hostnameOf(resourceName) !== undefined;
}

/**
 * Converts a FelixConfiguration to config keys. If it has a node selector, it is sent as a resource for each agent to
 * evaluate.
 */
export const convertFelixConfiguration: Converter = (resource, item) =>
  isUnscoped(item.name)
    ? configPairs(hostnameOf(item.name), felixParametersOf(resource))
    : passThroughConverter(resource, item);

export const convertClusterInformation: Converter<ResourceOf<ClusterInformationSpec>> = (
  { metadata, spec },
  { name },
) => {
  if (!isUnscoped(name)) return [];
  const pairs = configPairs(hostnameOf(name), [
    ["ClusterGUID", spec?.clusterGUID],
    ["ClusterType", spec?.clusterType],
    ["CalicoVersion", spec?.calicoVersion],
    ["Variant", spec?.variant],
    // Agents compare it with their boot time, to tell a first install from a node that joins later.
    ["ClusterInformationCreated", metadata.creationTimestamp ?? undefined],
  ]);
  if (name === "default" && typeof spec?.datastoreReady === "boolean")
    pairs.push({ key: { type: "ReadyFlag" }, value: spec.datastoreReady });
  return pairs;
};
