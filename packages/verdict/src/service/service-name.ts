/** Parses the names of the Kubernetes DNS specification (https://github.com/kubernetes/dns). */
import { canonicalDomain } from "@bulrush/model";

/** A Service as `namespace/name`, and the hostname of one of its pods if the name has one. */
export interface ServiceName {
  readonly service: string;
  readonly hostname?: string | undefined;
}

const DNS_NAME = /^[a-z0-9_-]+(?:\.[a-z0-9_-]+)*$/;

/**
 * Returns the Services that a DNS name can refer to, in the order in which a pod's resolver tries them. Anything after
 * the label `svc` is taken as the cluster domain.
 *
 * @param namespace The namespace of the pod that looks the name up, if a pod does.
 */
export function serviceNames(text: string, namespace: string | undefined): ServiceName[] {
  const name = canonicalDomain(text);
  if (!DNS_NAME.test(name)) return [];
  const labels = name.split(".");
  const svc = labels.indexOf("svc", 2);
  // A final dot turns the search list off.
  const searched = text.endsWith(".") ? [] : [...(namespace === undefined ? [] : [[...labels, namespace]]), labels];
  return (svc < 0 ? searched : [labels.slice(0, svc)])
    .filter(({ length }) => length === 2 || length === 3)
    .map((parts) => ({ service: `${parts.at(-1)}/${parts.at(-2)}`, hostname: parts.at(-3) }));
}

/** Returns the name that a resolver finds for `text`, a name of `service`. The cluster domain defaults to `cluster.local`. */
export function fullName(text: string, service: string): string {
  const name = canonicalDomain(text);
  return name.includes(".svc.") ? name : `${service.split("/").reverse().join(".")}.svc.cluster.local`;
}

/** Returns whether a name has the form of a name in a cluster domain, whether or not it exists. */
export function isClusterName(text: string): boolean {
  return /\.svc(?:\.|$)|\.cluster\.local$/.test(canonicalDomain(text));
}

/** Returns the address in a name such as `10-0-0-1.shop.pod.cluster.local`. */
export function podRecordAddress(text: string): string | undefined {
  const [, dashed] = /^([0-9a-f-]+)\.[^.]+\.pod(?:\.|$)/.exec(canonicalDomain(text)) ?? [];
  return dashed?.replaceAll("-", /^\d+(?:-\d+){3}$/.test(dashed) ? "." : ":");
}
