import { networkInterfaces } from "node:os";
import type { KubeServer } from "../../harness/kube/kube-server.ts";

function ownAddress(): string | undefined {
  const addresses = Object.values(networkInterfaces()).flat();
  return addresses.find((each) => each?.family === "IPv4" && !each.internal)?.address;
}

export function skipWithoutServiceProxy(): string | false {
  return ownAddress() === undefined && "the API server does not proxy to loopback, and there is no other address";
}

/** Points the manager's Service at a process on this machine, as the endpoint controllers would. */
export async function createManagerService(kube: KubeServer, port: number): Promise<void> {
  const ip = ownAddress();
  const [name, namespace] = ["bulrush-manager", "kube-system"];
  const metadata = { name, namespace, labels: { "kubernetes.io/service-name": name } };
  const spec = { nodeName: "oak", hostNetwork: true, containers: [{ name, image: name }] };
  const pod = await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata, spec });
  await kube.admin.patch(pod, { status: { phase: "Running", podIP: ip } }, "status");
  const [ports, targetRef] = [[{ name: "uploads", port }], { kind: "Pod", namespace, name }];
  const endpoints = [{ addresses: [ip], targetRef }];
  await kube.admin.create({ apiVersion: "v1", kind: "Service", metadata, spec: { ports } });
  await kube.admin.request("POST", `/api/v1/namespaces/${namespace}/endpoints`, {
    metadata,
    subsets: [{ addresses: [{ ip, targetRef }], ports }],
  });
  await kube.admin.create({
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata,
    addressType: "IPv4",
    endpoints,
    ports,
  });
}
