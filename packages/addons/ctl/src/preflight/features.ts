/** Checks for the features of Felix that Bulrush does not implement, by what turns each of them on in Calico. */
import { isObject, objectName, type Resource } from "@bulrush/model";
import { fail, type PreflightFinding, orPass } from "./finding.ts";
import type { ContainerEnv, PolicyInput } from "./read-cluster.ts";
import { hostEncryptionSources, sourcesWhere } from "./settings.ts";

const KEEP_FELIX = "Keep Calico's Felix on this cluster, or";
const FLOATING_IPS = "cni.projectcalico.org/floatingIPs";

const fieldOf = ({ spec }: Resource, name: string): unknown => (isObject(spec) ? spec[name] : undefined);

const nameOf = ({ kind, metadata }: Resource): string => objectName({ ...metadata, kind });

/**
 * Unless IPAM forbids it, Calico lets any KubeVirt virtual machine migrate with its address, as on a node drain. The
 * machine's two pods then share that address.
 */
function migratable(resources: readonly Resource[]): Resource[] {
  const isForbidden = resources.some(
    (each) => each.kind.startsWith("IPAMConfig") && fieldOf(each, "kubeVirtVMAddressPersistence") === "Disabled",
  );
  if (isForbidden) return [];
  const found = resources.filter(({ kind, metadata }) =>
    kind === "Pod" || kind === "WorkloadEndpoint"
      ? metadata.labels?.["kubevirt.io"] === "virt-launcher"
      : kind === "VirtualMachineInstanceMigration",
  );
  // The Kubernetes datastore also presents each Pod as a WorkloadEndpoint.
  return found.some(({ kind }) => kind === "Pod") ? found.filter(({ kind }) => kind !== "WorkloadEndpoint") : found;
}

/** Returns the objects for which Felix programs its OpenStack rules, each with the field or setting that causes it. */
function openstackUsers(input: PolicyInput, envs: readonly ContainerEnv[]): string[] {
  const isOpenstack = (value: unknown): boolean => /openstack/i.test(String(value));
  const withField = (kind: string, field: string): string[] =>
    input.resources.flatMap(({ resource }) =>
      resource.kind === kind && isOpenstack(fieldOf(resource, field)) ? `${nameOf(resource)} (${field})` : [],
    );
  const withSetting = (name: string, test: (value: unknown) => boolean): string[] =>
    sourcesWhere(input, envs, (settings) => test(settings[name])).map((source) => `${source} (${name})`);
  return [
    ...withField("ClusterInformation", "clusterType"),
    ...withSetting("ClusterType", isOpenstack),
    ...withSetting("InterfacePrefix", (prefixes) => Array.isArray(prefixes) && prefixes.includes("tap")),
    ...withSetting("MetadataAddr", (address) => address !== undefined && address !== "127.0.0.1"),
    ...withField("WorkloadEndpoint", "orchestrator"),
  ];
}

function requestsFloatingIps({ kind, metadata }: Resource): boolean {
  return kind === "Pod" && metadata.annotations?.[FLOATING_IPS] !== undefined;
}

function hasNats(resource: Resource): boolean {
  const nats = fieldOf(resource, "ipNATs");
  return resource.kind === "WorkloadEndpoint" && Array.isArray(nats) && nats.length > 0;
}

/** Reports each feature once, with its first user. `migrations` are KubeVirt's VirtualMachineInstanceMigrations. */
export function checkFeatures(
  input: PolicyInput,
  envs: readonly ContainerEnv[],
  migrations: readonly Resource[],
): readonly PreflightFinding[] {
  const resources = input.resources.map(({ resource }) => resource);
  const floatingSources = sourcesWhere(input, envs, (settings) => settings["FloatingIPs"] === "Enabled");
  const floating = {
    effect: "they would no longer reach their workloads",
    remedy: "replace them with Services, remove any ipNATs and set floatingIPs: Disabled",
  };
  const features = [
    {
      users: migratable([...migrations, ...resources]).map(nameOf),
      name: "KubeVirt live migration",
      effect: "the target pod of a migration would be blocked",
      remedy: "forbid live migration with kubeVirtVMAddressPersistence: Disabled in Calico's IPAM configuration",
    },
    {
      users: sourcesWhere(input, envs, (settings) => settings["IstioAmbientMode"] === "Enabled"),
      name: "Istio ambient marking",
      effect: "connections within the mesh would lose their DSCP mark",
      remedy: "run Istio without Calico's integration and set istioAmbientMode: Disabled",
    },
    {
      users: resources.filter((each) => each.kind === "BGPPeer" && fieldOf(each, "localWorkloadSelector")).map(nameOf),
      name: "local BGP peering",
      effect: "workloads would lose their BGP sessions with their nodes",
      remedy: "peer the workloads with a router and delete the BGPPeers that have a localWorkloadSelector",
    },
    {
      users: sourcesWhere(input, envs, (settings) => settings["LocalSubnetL2Reachability"] === "PodsAndLoadBalancers"),
      name: "neighbor proxying",
      effect: "nodes would not answer ARP and NDP for pod and load balancer addresses",
      remedy: "route those addresses to the nodes and set localSubnetL2Reachability: Disabled",
    },
    {
      users: sourcesWhere(input, envs, (settings) => settings["NFTablesFlowTableOffload"] === "All"),
      name: "flow offload (NFTablesFlowTableOffload)",
      effect: "every packet of an established connection would pass through the rules",
      remedy: "set nftablesFlowTableOffload: Disabled",
    },
    {
      users: hostEncryptionSources(input, envs),
      name: "WireGuard host encryption (WireguardHostEncryptionEnabled)",
      effect: "traffic between hosts would not be encrypted",
      remedy: "set WireguardHostEncryptionEnabled to false, which keeps traffic between pods encrypted",
    },
    {
      users: openstackUsers(input, envs),
      name: "the OpenStack rules",
      effect: "virtual machines would lose DHCP, DNS and metadata from their hosts",
      remedy: "remove what turns the rules on if no workload needs them",
    },
    { ...floating, users: floatingSources, name: "floating IPs (FloatingIPs)" },
    {
      ...floating,
      // Felix ignores the annotation unless the setting is enabled.
      users: floatingSources.length > 0 ? resources.filter(requestsFloatingIps).map(nameOf) : [],
      name: `floating IPs (${FLOATING_IPS})`,
    },
    { ...floating, users: resources.filter(hasNats).map(nameOf), name: "floating IPs (ipNATs)" },
  ];
  const findings = features.flatMap(({ users: [first, ...others], name, effect, remedy }) => {
    if (first === undefined) return [];
    const subject = others.length === 0 ? `${first} uses` : `${first} and ${others.length} more use`;
    return fail(`${subject} ${name}, which Bulrush does not support: ${effect}`, `${KEEP_FELIX} ${remedy}`);
  });
  return orPass(findings, "Nothing uses a feature of Felix that Bulrush does not support");
}
