import { tryParseJson, type Writable } from "@bulrush/base";
import { FELIX_TABLE } from "@bulrush/config";
import { canonicalCidr, type Cidr, formatCidr, parseCidr, isHostCidr } from "@bulrush/ip";
import {
  CALICO_V3,
  EARLY_ADDRESSES_ANNOTATION,
  type EndpointPortSpec,
  errorAt,
  type FieldPath,
  type Issue,
  NAMESPACE_LABEL,
  NAMESPACE_PROFILE_PREFIX,
  ORCHESTRATOR_LABEL,
  type PodResource,
  type ResourceMetadata,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  MIRROR_ANNOTATION,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  warningAt,
  type WorkloadEndpointResource,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { qosControlsOf } from "./qos.ts";
import { formatWorkloadName, workloadInterfaceName } from "./workload-name.ts";

const ANNOTATIONS = {
  podIP: "cni.projectcalico.org/podIP",
  podIPs: "cni.projectcalico.org/podIPs",
  awsPodIPs: "vpc.amazonaws.com/pod-ips",
  containerID: "cni.projectcalico.org/containerID",
  allowedSourcePrefixes: "cni.projectcalico.org/allowedSourcePrefixes",
  networkStatus: "k8s.v1.cni.cncf.io/network-status",
} as const;

/**
 * Maximum length of the network status annotation that is copied to the workload endpoint. A longer one is omitted,
 * because it does not affect policy but would be sent to every agent.
 */
const MAX_COPIED_ANNOTATION = 4096;

/**
 * The longest service account name that is added as a label to a v3 endpoint, because label values are limited in
 * length.
 */
const MAX_SERVICE_ACCOUNT_LABEL = 62;

const AGENT_HEALTH_PORT = FELIX_TABLE.HealthPort.default;
/** Admission refuses this host port, but not for a pod that is older than the installation. */
const HEALTH_PORT_WARNING = warningAt(
  ["spec"],
  `With hostPort ${AGENT_HEALTH_PORT}, this pod can receive the probes of its node's agent, and get the agent restarted. Choose another hostPort`,
);

export interface PodConversionOptions {
  /** Comma-separated interface prefixes (FELIX_INTERFACEPREFIX), of which the first is used. Defaults to "cali". */
  readonly interfacePrefix?: string;
  /** Ignores {@link EARLY_ADDRESSES_ANNOTATION}, for a cluster in which no admission policy protects it. */
  readonly ignoreEarlyAddresses?: boolean;
}

/** The result of converting a pod. If conversion fails, `resource` is undefined and `issues` contains the error. */
export interface ConvertedPod {
  readonly resource: WorkloadEndpointResource | undefined;
  readonly issues: readonly Issue[];
}

/**
 * Returns whether a pod has a workload endpoint, which requires it to be scheduled and not host-networked. The phase is
 * ignored: a finished pod keeps its v3 endpoint and only loses its addresses.
 */
export function isVisiblePod({ spec }: PodResource): boolean {
  return typeof spec?.nodeName === "string" && spec.nodeName !== "" && spec.hostNetwork !== true;
}

/** Returns the name of a pod's workload endpoint. Throws a RangeError for a malformed pod or node name. */
export function podEndpointName(pod: PodResource): string {
  return formatWorkloadName({
    node: pod.spec?.nodeName ?? "",
    orchestrator: "k8s",
    workload: pod.metadata.name,
    endpoint: "eth0",
  });
}

const FINISHED_PHASES: ReadonlySet<string | undefined> = new Set(["Succeeded", "Failed", "Completed"]);

/** Returns whether a pod has terminated or released its IP addresses, so that other pods may reuse them. */
export function isFinishedPod({ metadata, status }: PodResource): boolean {
  if (FINISHED_PHASES.has(status?.phase)) return true;
  if ((metadata.deletionTimestamp ?? undefined) === undefined) return false;
  const annotations = metadata.annotations ?? {};
  // The CNI plugin sets the pod IP annotation to an empty string when it releases the pod's addresses.
  return annotations[ANNOTATIONS.podIP] === "" || annotations[ANNOTATIONS.awsPodIPs] === "";
}

/** Converts a pod that passes {@link isVisiblePod} to a v3 WorkloadEndpoint. */
export function convertPod(pod: PodResource, options: PodConversionOptions = {}): ConvertedPod {
  const issues: Issue[] = [];
  try {
    return { resource: convert(pod, options, issues), issues };
  } catch (error) {
    if (!(error instanceof InvalidPodError)) throw error;
    return { resource: undefined, issues: [...issues, error.issue] };
  }
}

/** Aborts the conversion of a pod. {@link convertPod} catches the error and returns its issue. */
class InvalidPodError extends Error {
  readonly issue: Issue;

  constructor(field: FieldPath, message: string) {
    super(message);
    this.issue = errorAt(field, message);
  }
}

// This is a hot path. Optional fields are assigned individually because conditional spreads are three times slower.
function convert(pod: PodResource, options: PodConversionOptions, issues: Issue[]): WorkloadEndpointResource {
  const { metadata, spec = {} } = pod;
  const namespace = metadata.namespace ?? "";
  const annotations = metadata.annotations ?? {};
  const account = spec.serviceAccountName ?? "";
  const { networks, unconfirmed } = isFinishedPod(pod) ? FINISHED : addressesOf(pod, options);
  const prefixes = prefixesOf(annotations[ANNOTATIONS.allowedSourcePrefixes]);
  const ports = portsOf(pod);
  if (ports.some(isAgentHealthPort) && !isFinishedPod(pod)) issues.push(HEALTH_PORT_WARNING);
  const qosControls = qosControlsOf(annotations, issues);
  const containerID = annotations[ANNOTATIONS.containerID];
  const profiles = [NAMESPACE_PROFILE_PREFIX + namespace];
  if (account !== "") profiles.push(`${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${account}`);
  const endpoint: Writable<WorkloadEndpointSpec> = {
    orchestrator: "k8s",
    node: spec.nodeName ?? "",
    pod: metadata.name,
    endpoint: "eth0",
    interfaceName: workloadInterfaceName(namespace, metadata.name, options.interfacePrefix),
    profiles,
    ipNetworks: networks.map(formatCidr),
  };
  if (containerID !== undefined) endpoint.containerID = containerID;
  if (account !== "") endpoint.serviceAccountName = account;
  if (ports.length > 0) endpoint.ports = ports;
  if (prefixes.length > 0) endpoint.allowSpoofedSourcePrefixes = prefixes;
  if (qosControls !== undefined) endpoint.qosControls = qosControls;
  return {
    apiVersion: CALICO_V3,
    kind: "WorkloadEndpoint",
    metadata: metadataOf(pod, namespace, account, unconfirmed),
    spec: endpoint,
  };
}

function metadataOf(pod: PodResource, namespace: string, account: string, unconfirmed: Unconfirmed): ResourceMetadata {
  const { resourceVersion, generateName, creationTimestamp, deletionTimestamp, annotations } = pod.metadata;
  // The kubelet runs a static pod under the UID in its mirror pod's annotation.
  const uid = annotations?.[MIRROR_ANNOTATION] ?? pod.metadata.uid;
  const labels: Record<string, string> = { ...pod.metadata.labels };
  labels[NAMESPACE_LABEL] = namespace;
  labels[ORCHESTRATOR_LABEL] = "k8s";
  if (account !== "" && account.length <= MAX_SERVICE_ACCOUNT_LABEL) labels[SERVICE_ACCOUNT_LABEL] = account;
  const metadata: Writable<ResourceMetadata> = { name: podEndpointName(pod), namespace, labels };
  if (generateName !== undefined) metadata.generateName = generateName;
  if (uid !== undefined) metadata.uid = uid;
  if (resourceVersion !== undefined) metadata.resourceVersion = resourceVersion;
  if (creationTimestamp !== undefined) metadata.creationTimestamp = creationTimestamp;
  if (deletionTimestamp) metadata.deletionTimestamp = deletionTimestamp;
  const copied: Record<string, string> = {};
  if (unconfirmed !== undefined) copied[UNCONFIRMED_ADDRESSES_ANNOTATION] = unconfirmed;
  if (annotations?.[MIRROR_ANNOTATION] !== undefined) copied[MIRROR_ANNOTATION] = "";
  const status = annotations?.[ANNOTATIONS.networkStatus];
  if (status !== undefined && status.length <= MAX_COPIED_ANNOTATION) copied[ANNOTATIONS.networkStatus] = status;
  if (Object.keys(copied).length > 0) metadata.annotations = copied;
  return metadata;
}

/** Splits a comma-separated list, trims the entries and drops empty entries. */
function splitList(text: string | undefined): readonly string[] {
  if (!text) return [];
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** The fields that can hold a pod's IP addresses, in order of precedence. */
const ADDRESS_SOURCES: readonly (readonly [field: FieldPath, read: (pod: PodResource) => readonly string[]])[] = [
  [["status", "podIPs"], ({ status }) => (status?.podIPs ?? []).map(({ ip }) => ip ?? "").filter((ip) => ip !== "")],
  [["status", "podIP"], ({ status }) => splitList(status?.podIP)],
  ...[ANNOTATIONS.podIPs, ANNOTATIONS.podIP, ANNOTATIONS.awsPodIPs, EARLY_ADDRESSES_ANNOTATION].map(
    (name): readonly [FieldPath, (pod: PodResource) => readonly string[]] => [
      ["metadata", "annotations", name],
      ({ metadata }) => splitList(metadata.annotations?.[name]),
    ],
  ),
];

/** Returns the addresses in the status of a finished pod, one per IP family, or undefined if there are none. */
export function finalAddressesOf(pod: PodResource): readonly string[] | undefined {
  if (!isFinishedPod(pod)) return undefined;
  const inStatus = ADDRESS_SOURCES.filter(([field]) => field[0] === "status").map(([, read]) => read(pod));
  return inStatus.find(({ length }) => length > 0)?.slice(0, 2);
}

/** Returns whether a valid pod has an IP address in its status or its annotations. */
export function hasPodAddress(pod: PodResource): boolean {
  return ADDRESS_SOURCES.some(([, read]) => read(pod).length > 0);
}

/** The value of {@link UNCONFIRMED_ADDRESSES_ANNOTATION}, if an endpoint has it. */
type Unconfirmed = "early" | "true" | undefined;

const FINISHED = { networks: [], unconfirmed: undefined } as const;
const PENDING = { networks: [], unconfirmed: "true" } as const;

/**
 * Returns the pod's IP addresses. Falls back to annotations, which the CNI plugin or the agent sets before the kubelet
 * updates the status.
 */
function addressesOf(
  pod: PodResource,
  { ignoreEarlyAddresses }: PodConversionOptions,
): { readonly networks: readonly Cidr[]; readonly unconfirmed: Unconfirmed } {
  for (const [field, read] of ADDRESS_SOURCES) {
    const addresses = read(pod);
    const isEarly = field[2] === EARLY_ADDRESSES_ANNOTATION;
    if (addresses.length === 0 || (isEarly && ignoreEarlyAddresses)) continue;
    const networks = addresses.map((text) => {
      const cidr = parseCidr(text);
      // Accepting a subnet would let the pod claim the addresses of other pods.
      if (cidr === undefined || !isHostCidr(cidr))
        throw new InvalidPodError(field, `Expected an address, found "${text}"`);
      return cidr;
    });
    if (field[0] === "status") return { networks, unconfirmed: undefined };
    return { networks, unconfirmed: isEarly ? "early" : "true" };
  }
  return PENDING;
}

function prefixesOf(text: string | undefined): readonly string[] {
  if (!text) return [];
  const field = ["metadata", "annotations", ANNOTATIONS.allowedSourcePrefixes];
  const prefixes = tryParseJson(text);
  if (!Array.isArray(prefixes) || !prefixes.every((entry) => typeof entry === "string"))
    throw new InvalidPodError(field, `Expected a JSON list of strings, found ${text.slice(0, 60)}`);
  return prefixes.map((prefix) => {
    const cidr = canonicalCidr(prefix);
    if (cidr === undefined) throw new InvalidPodError(field, `Expected a CIDR, found ${JSON.stringify(prefix)}`);
    return cidr;
  });
}

/** Returns the container ports that have a name or a host port. */
function portsOf({ spec }: PodResource): readonly EndpointPortSpec[] {
  const out: EndpointPortSpec[] = [];
  for (const container of [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])]) {
    for (const { name, protocol, containerPort, hostPort, hostIP } of container.ports ?? []) {
      if (!containerPort || !(name || hostPort)) continue;
      const port: Writable<EndpointPortSpec> = { protocol: protocol || "TCP", port: containerPort };
      if (name) port.name = name;
      if (hostPort) port.hostPort = hostPort;
      if (hostIP) port.hostIP = hostIP;
      out.push(port);
    }
  }
  return out;
}

function isAgentHealthPort({ protocol, hostPort }: EndpointPortSpec): boolean {
  return protocol === "TCP" && hostPort === AGENT_HEALTH_PORT;
}
