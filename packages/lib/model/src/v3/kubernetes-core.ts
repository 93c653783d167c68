/** The fields of Kubernetes' built-in kinds that Bulrush reads. */
import { parseAddress } from "@bulrush/ip";
import {
  boolean,
  constraint,
  enforceable,
  expect,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  object,
  type ObjectOf,
  oneOf,
  record,
  required,
  string,
} from "../schema/builders.ts";
import { address, kubernetesProtocol, net, orEmpty, portName, portNumber, v1Name } from "../schema/formats.ts";
import type { Resource, ResourceOf } from "./resource.ts";

const container = object({
  name: string(),
  ports: list(
    object({
      name: string(orEmpty(v1Name), enforceable(orEmpty(portName))),
      containerPort: required(portNumber),
      hostPort: integer(0, 65_535),
      hostIP: string(),
      protocol: kubernetesProtocol,
    }),
  ),
});

export const podSpec = object({
  nodeName: string(),
  /** A pod on the host's network has no endpoint. */
  hostNetwork: boolean,
  serviceAccountName: string(),
  containers: list(container),
  initContainers: list(container),
});
export const podStatus = object({
  /** The pod phase. In "Succeeded" and "Failed", the pod's addresses may already have been reassigned. */
  phase: string(),
  podIP: string(orEmpty(address)),
  podIPs: list(object({ ip: required(string(address)) })),
});
export type PodSpec = Infer<typeof podSpec>;
export type PodStatus = Infer<typeof podStatus>;
export type PodResource = ResourceOf<PodSpec, PodStatus>;

const nodeAddress = object(
  { type: string(), address: string() },
  constraint({
    message: "Expected an IP address",
    field: "address",
    violated: (entry) =>
      (entry.type === "InternalIP" || entry.type === "ExternalIP") && !address.test(entry.address ?? ""),
  }),
);

export const kubernetesNodeSpec = object({
  podCIDR: string(orEmpty(net)),
  podCIDRs: list(string(net)),
  taints: list(object({ key: string() })),
});
export const kubernetesNodeStatus = object({
  addresses: list(nodeAddress),
  conditions: list(object({ type: string(), status: string() })),
});
export type KubernetesNodeResource = ResourceOf<Infer<typeof kubernetesNodeSpec>, Infer<typeof kubernetesNodeStatus>>;

const servicePort = object({
  name: string(),
  protocol: kubernetesProtocol,
  port: required(portNumber),
  targetPort: intOrString(),
  nodePort: integer(0, 65_535),
});

/** "None" marks a headless Service. */
const serviceAddresses = list(
  string(orEmpty(expect("an IP address", (text) => text === "None" || address.test(text)))),
);

export const serviceSpec = object({
  type: string(),
  clusterIP: string(),
  clusterIPs: serviceAddresses,
  externalIPs: serviceAddresses,
  loadBalancerIP: string(),
  ports: list(servicePort),
  selector: record(string()),
  externalName: string(),
  externalTrafficPolicy: string(),
  internalTrafficPolicy: string(),
});
export const serviceStatus = object({
  loadBalancer: object({ ingress: list(object({ ip: string(orEmpty(address)), ipMode: string() })) }),
});
export type ServiceResource = ResourceOf<Infer<typeof serviceSpec>, Infer<typeof serviceStatus>>;

/** An EndpointSlice has no spec; these fields are at the top level. */
export const endpointSliceFields = {
  addressType: required(oneOf("IPv4", "IPv6", "FQDN")),
  endpoints: list(
    object({
      addresses: list(string()),
      /** Used only for BGP: policy rules match the endpoints of a Service whether or not they are ready. */
      conditions: object({ ready: boolean, serving: boolean, terminating: boolean }),
      hostname: string(),
      nodeName: string(),
    }),
  ),
  ports: list(object({ name: string(), protocol: kubernetesProtocol, port: portNumber })),
};
export type EndpointSliceResource = Resource & Partial<ObjectOf<typeof endpointSliceFields>>;

export const addressesMatchType = inspect<EndpointSliceResource>(({ addressType, endpoints }, report) => {
  if (addressType === "FQDN") return;
  const family = addressType === "IPv4" ? 4 : 6;
  for (const [endpoint, { addresses }] of endpoints?.entries() ?? []) {
    for (const [index, text] of addresses?.entries() ?? []) {
      if (parseAddress(text)?.family !== family)
        report(`Expected an ${addressType} address`, "endpoints", endpoint, "addresses", index);
    }
  }
});
