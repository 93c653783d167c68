/** The cluster's DNS: CoreDNS behind the Service `kube-system/kube-dns`, as kubeadm deploys it. */
import { CLUSTER_DNS, CONTROL_PLANE } from "./addresses.ts";
import { COREDNS_IMAGE } from "./images.ts";

const namespace = "kube-system";
const metadata = { name: "coredns", namespace };

export const DNS_LABELS: Readonly<Record<string, string>> = { "k8s-app": "kube-dns" };
export const DNS_REPLICAS = 2;
/** kubectl arguments that select the CoreDNS pods. */
export const DNS_PODS: readonly string[] = [`--namespace=${namespace}`, "--selector=k8s-app=kube-dns"];

/** The only zone that CoreDNS forwards. A scenario that needs it runs a resolver on the control plane. */
export const OUTSIDE_ZONE = "outside.test";

const COREFILE = `.:53 {
  errors
  ready :8181
  kubernetes cluster.local in-addr.arpa ip6.arpa
}
${OUTSIDE_ZONE}:53 {
  errors
  forward . ${CONTROL_PLANE[0]}
}
`;

const POD_SPEC = {
  serviceAccountName: metadata.name,
  dnsPolicy: "Default",
  // Two nodes get one replica each, so that clients use both a local and a remote resolver.
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { labelSelector: { matchLabels: DNS_LABELS }, topologyKey: "kubernetes.io/hostname" },
      ],
    },
  },
  containers: [
    {
      name: "coredns",
      image: COREDNS_IMAGE,
      args: ["-conf", "/etc/coredns/Corefile"],
      resources: { requests: { cpu: "100m" } },
      readinessProbe: { httpGet: { path: "/ready", port: 8181 }, periodSeconds: 2, timeoutSeconds: 5 },
      volumeMounts: [{ name: "config", mountPath: "/etc/coredns" }],
    },
  ],
  volumes: [{ name: "config", configMap: { name: metadata.name } }],
};

export const DNS_OBJECTS: readonly object[] = [
  { apiVersion: "v1", kind: "ServiceAccount", metadata },
  { apiVersion: "v1", kind: "ConfigMap", metadata, data: { Corefile: COREFILE } },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRole",
    metadata: { name: metadata.name },
    rules: [
      { apiGroups: [""], resources: ["endpoints", "services", "pods", "namespaces"], verbs: ["list", "watch"] },
      { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["list", "watch"] },
    ],
  },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: metadata.name },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: metadata.name },
    subjects: [{ kind: "ServiceAccount", ...metadata }],
  },
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "kube-dns", namespace, labels: DNS_LABELS },
    spec: {
      clusterIP: CLUSTER_DNS,
      selector: DNS_LABELS,
      ports: [
        { name: "dns", port: 53, protocol: "UDP" },
        { name: "dns-tcp", port: 53, protocol: "TCP" },
      ],
    },
  },
  {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata,
    spec: {
      replicas: DNS_REPLICAS,
      selector: { matchLabels: DNS_LABELS },
      template: { metadata: { labels: DNS_LABELS }, spec: POD_SPEC },
    },
  },
];
