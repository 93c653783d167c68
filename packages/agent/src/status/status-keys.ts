import { formatKey } from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";

/** Returns the prefix of a host's status keys in etcd. `region` is the OpenstackRegion setting, or "". */
export function statusPrefix(hostname: string, region: string): string {
  return `/calico/felix/v2/${region === "" ? "no-region" : `region-${region}`}/host/${hostname}/`;
}

/** Returns the status key of a workload or host endpoint, without the prefix. It is escaped like the endpoint's key. */
export function endpointKey(id: WorkloadEndpointID | string): string {
  const path =
    typeof id === "string"
      ? formatKey({ type: "HostEndpoint", hostname: "", endpoint: id })
      : formatKey({ ...id, type: "WorkloadEndpoint", hostname: "" });
  return path.slice("/calico/v1/host//".length);
}

/** Returns whether a status key, without the prefix, belongs to an endpoint. */
export function isEndpointKey(key: string): boolean {
  return key.startsWith("workload/") || key.startsWith("endpoint/");
}
