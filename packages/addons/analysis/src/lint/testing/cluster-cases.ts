import { allow, gnp, type LintCase, knp, np, pod, PODS, SHOP, V3, WEB, web } from "./manifests.ts";

function service(port: number, targetPort: number | string, selector: object = { app: "web" }): object {
  const metadata = { name: "web", namespace: "shop" };
  return { apiVersion: "v1", kind: "Service", metadata, spec: { selector, ports: [{ port, targetPort }] } };
}

function host(spec: object = {}): object {
  const metadata = { name: "h", labels: { role: "host" } };
  return { apiVersion: V3, kind: "HostEndpoint", metadata, spec: { node: "n", interfaceName: "eth0", ...spec } };
}

function felix(spec: object): object {
  return { apiVersion: V3, kind: "FelixConfiguration", metadata: { name: "default" }, spec };
}

const HOST_POLICY = gnp("guard", { selector: "role == 'host'", ingress: [allow], egress: [allow] });
const ON_8443 = { podSelector: { matchLabels: { app: "web" } }, ingress: [{ ports: [{ port: 8443 }] }] };
const TO_WEB = { podSelector: { matchLabels: { app: "web" } } };
const SSH = { protocol: "TCP", port: 22 };
const TYPHA = { protocol: "TCP", port: 5473 };

/** Lint test cases for namespaces, Service ports, host endpoints and Felix settings. */
export const CLUSTER_CASES: readonly LintCase[] = [
  [
    "a policy's namespace is misspelled",
    "missing-namespace",
    [...PODS, np("p", { selector: web, ingress: [allow] }, "shpo")],
    "metadata.namespace",
  ],
  ["no namespaces are among the manifests", "missing-namespace", [...PODS.slice(1), np("p", {}, "x")], undefined],
  ["the manifests contain no pods", "missing-namespace", [SHOP, np("p", {}, "x")], undefined],
  ["the namespace is built in", "missing-namespace", [...PODS, np("p", {}, "kube-system")], undefined],
  [
    "another resource uses the namespace",
    "missing-namespace",
    [
      ...PODS,
      { apiVersion: V3, kind: "NetworkSet", metadata: { name: "s", namespace: "x" }, spec: { nets: ["10.0.0.0/8"] } },
      np("p", {}, "x"),
    ],
    undefined,
  ],

  [
    "an ingress rule allows the Service port",
    "service-port",
    [SHOP, WEB, service(8443, 80), knp(ON_8443)],
    "spec.ingress[0].ports[0].port",
  ],
  [
    "the Service has a named targetPort",
    "service-port",
    [
      SHOP,
      WEB,
      service(8443, "http"),
      np("p", { selector: web, ingress: [{ ...allow, protocol: "TCP", destination: { ports: [8443] } }] }),
    ],
    "spec.ingress[0].destination.ports[0]",
  ],
  [
    "an egress rule allows the Service port",
    "service-port",
    [
      SHOP,
      WEB,
      service(8443, 80),
      knp({
        podSelector: {},
        policyTypes: ["Egress"],
        egress: [{ to: [TO_WEB], ports: [{ port: 80 }, { port: 8443 }] }],
      }),
    ],
    "spec.egress[0].ports[1].port",
  ],
  ["port and targetPort are equal", "service-port", [SHOP, WEB, service(80, 80), knp(ON_8443)], undefined],
  [
    "the Service selects other pods",
    "service-port",
    [SHOP, WEB, service(8443, 80, { app: "db" }), knp(ON_8443)],
    undefined,
  ],
  [
    "the pod also listens on the Service port",
    "service-port",
    [
      SHOP,
      pod(
        "web",
        { app: "web" },
        { containers: [{ name: "c", ports: [{ containerPort: 80 }, { containerPort: 8443 }] }] },
      ),
      service(8443, 80),
      knp(ON_8443),
    ],
    undefined,
  ],

  ["no policy selects a host endpoint", "closed-host-endpoint", [host()], "spec"],
  [
    "policy covers only one direction",
    "closed-host-endpoint",
    [host(), gnp("p", { selector: "role == 'host'", ingress: [allow] })],
    "spec",
  ],
  ["policy covers both directions", "closed-host-endpoint", [host(), HOST_POLICY], undefined],
  [
    "the host endpoint has a profile",
    "closed-host-endpoint",
    [host({ profiles: ["projectcalico-default-allow"] })],
    undefined,
  ],

  [
    "SSH is not among the failsafe ports",
    "failsafe-port-missing",
    [host(), HOST_POLICY, felix({ failsafeInboundHostPorts: [TYPHA] })],
    "spec.failsafeInboundHostPorts",
  ],
  [
    "the outbound failsafe list is empty",
    "failsafe-port-missing",
    [host(), HOST_POLICY, felix({ failsafeOutboundHostPorts: [] })],
    "spec.failsafeOutboundHostPorts",
  ],
  [
    "the failsafe ports include SSH and Typha",
    "failsafe-port-missing",
    [host(), HOST_POLICY, felix({ failsafeInboundHostPorts: [SSH], failsafeOutboundHostPorts: [TYPHA] })],
    undefined,
  ],
  ["there are no host endpoints", "failsafe-port-missing", [felix({ failsafeInboundHostPorts: [] })], undefined],

  ["a setting is misspelled", "unknown-setting", [felix({ ipipEnabld: true })], "spec.ipipEnabld"],
  ["the setting exists", "unknown-setting", [felix({ ipipEnabled: true })], undefined],
  ["a setting enables eBPF", "setting-without-effect", [felix({ bpfEnabled: true })], "spec.bpfEnabled"],
  [
    "unsupported settings are disabled or have their API server defaults",
    "setting-without-effect",
    [felix({ bpfEnabled: false, bpfConnectTimeLoadBalancing: "TCP", usageReportingEnabled: false })],
    undefined,
  ],
  [
    "an iptables setting stands in for its twin, and a feature override is honored",
    "setting-without-effect",
    [felix({ iptablesMarkMask: 0xff000000, featureDetectOverride: "SNATFullyRandom=,ChecksumOffloadBroken=true" })],
    undefined,
  ],
  [
    "an iptables setting is overridden by its twin",
    "setting-without-effect",
    [felix({ iptablesFilterDenyAction: "Reject", nftablesFilterDenyAction: "Drop" })],
    "spec.iptablesFilterDenyAction",
  ],
  [
    "a feature override is ignored",
    "setting-without-effect",
    [felix({ featureDetectOverride: "ChecksumOffloadBroken=true,MASQFullyRandom=false" })],
    "spec.featureDetectOverride",
  ],
  [
    "a setting has an effect",
    "setting-without-effect",
    [felix({ flowLogsLocalReporter: "Enabled", iptablesNATOutgoingInterfaceFilter: "eth0" })],
    undefined,
  ],
];
