import type { Resource } from "@bulrush/model";
import { CLUSTER_DNS } from "../peers/cluster-dns.ts";
import { assumeCluster } from "./assume.ts";
import type { Repository } from "./repository.ts";

/**
 * Adds the Service and a pod of cluster DNS to the result of `assumeCluster`, so that a flow can name them. It adds only
 * what is missing, and nothing to a repository without pods.
 */
export function withClusterDns(repository: Repository): Repository {
  const { namespace, service, label, ports } = CLUSTER_DNS;
  const labels = Object.fromEntries([label]);
  const has = (kind: string, test: (metadata: Resource["metadata"]) => boolean): boolean =>
    repository.resources.some(
      ({ resource }) => resource.kind === kind && resource.metadata.namespace === namespace && test(resource.metadata),
    );
  const source = repository.resources.find(({ resource }) => resource.kind === "Pod")?.source;
  if (source === undefined || has("Service", ({ name }) => name === service)) return repository;
  const named = ports.map(({ name, protocol, port }) => ({ name, protocol: protocol.toUpperCase(), port }));
  const containers = [{ name: "coredns", ports: named.map(({ port, ...rest }) => ({ ...rest, containerPort: port })) }];
  const added = [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { namespace, name: service },
      spec: { selector: labels, ports: named },
    },
    ...(has("Pod", (metadata) => metadata.labels?.[label[0]] === label[1] || metadata.name === "coredns")
      ? []
      : [{ apiVersion: "v1", kind: "Pod", metadata: { namespace, name: "coredns", labels }, spec: { containers } }]),
  ].map((resource) => ({ resource, source, isAssumed: true as const }));
  const { resources } = assumeCluster({ ...repository, resources: [...repository.resources, ...added] });
  return { ...repository, resources };
}
