import { docsLink } from "@bulrush/base/docs";
import { fail, type PreflightFinding, pass, warn } from "./finding.ts";

/** Another networking product, and the traces that it leaves in a cluster and on a node. */
interface Product {
  readonly name: string;
  /** Whether Bulrush can enforce policy on the pods that the product attaches. Absent if it is not a CNI plugin. */
  readonly cni?: "supported" | "bypasses-nftables";
  /** Whether the product enforces network policy. A pattern must match the container's command line. */
  readonly enforces?: true | RegExp;
  /** How to turn off its policy enforcement, as a remedy. */
  readonly disable?: string;
  /** Names of its DaemonSet containers. */
  readonly containers?: readonly string[];
  /** Values of `type` in its CNI configuration. */
  readonly cniTypes?: readonly string[];
  /** Devices, nftables tables and iptables filter chains that exist while it enforces policy. */
  readonly devices?: readonly string[];
  readonly tables?: readonly string[];
  readonly chains?: readonly string[];
}

/** The CNI verdicts follow docs/reference/cni.md. calico-node is absent, because it may run without its CNI plugin. */
export const PRODUCTS: readonly Product[] = [
  { name: "Calico CNI", cni: "supported", cniTypes: ["calico"] },
  { name: "flannel", cni: "supported", containers: ["kube-flannel"], cniTypes: ["flannel"] },
  { name: "AWS VPC CNI", cni: "supported", containers: ["aws-node"], cniTypes: ["aws-cni"] },
  { name: "The ptp or bridge plugin", cni: "supported", cniTypes: ["ptp", "bridge"] },
  {
    name: "kindnet",
    cni: "supported",
    enforces: true,
    disable:
      "Create the cluster with disableDefaultCNI: true, and install with -f deploy/helm/bulrush/values/kind.yaml",
    containers: ["kindnet-cni"],
    tables: ["kindnet-network-policies"],
  },
  { name: "macvlan, ipvlan or SR-IOV", cni: "bypasses-nftables", cniTypes: ["macvlan", "ipvlan", "sriov"] },
  {
    name: "Cilium",
    cni: "bypasses-nftables",
    enforces: true,
    containers: ["cilium-agent"],
    cniTypes: ["cilium-cni"],
    devices: ["cilium_host"],
  },
  {
    name: "Antrea",
    cni: "bypasses-nftables",
    enforces: true,
    containers: ["antrea-agent"],
    cniTypes: ["antrea"],
    devices: ["antrea-gw0"],
  },
  {
    name: "OVN",
    cni: "bypasses-nftables",
    enforces: true,
    containers: ["ovnkube-node", "ovnkube-controller", "openvswitch"],
    cniTypes: ["ovn-k8s-cni-overlay", "kube-ovn"],
    devices: ["ovn-k8s-mp0", "ovn0"],
  },
  {
    name: "kube-router",
    enforces: /^(?!.*--run-firewall=false)/s,
    disable: "Set --run-firewall=false, or --disable-network-policy in k3s, and remove its rules",
    containers: ["kube-router"],
    chains: ["KUBE-ROUTER-FORWARD"],
  },
  {
    name: "kube-network-policies",
    enforces: true,
    disable: "Remove it and its nftables table. On Talos, set kubeNetworkPoliciesEnabled to false",
    containers: ["kube-network-policies"],
    tables: ["kube-network-policies"],
  },
  {
    name: "The AWS network policy agent",
    enforces: /--enable-network-policy=true/,
    disable: 'Set enableNetworkPolicy to "false" in the configuration of the vpc-cni add-on, and replace the nodes',
    containers: ["aws-eks-nodeagent"],
  },
  { name: "Azure NPM", enforces: true, containers: ["azure-npm"], chains: ["AZURE-NPM"] },
  { name: "Weave NPC", enforces: true, containers: ["weave-npc"], chains: ["WEAVE-NPC"] },
];

/** Returns the result for a CNI plugin. `evidence` names the DaemonSet or file. */
export function cniFinding({ name, cni }: Product, evidence: string): PreflightFinding {
  if (cni === "supported") return pass(`${name} is supported (${evidence})`);
  return fail(
    `${name} forwards pod traffic outside nftables, so Bulrush cannot enforce policy (${evidence})`,
    `Use a supported CNI plugin: see ${docsLink("reference/cni.md")}`,
  );
}

export function enforcerFinding(
  { name, disable }: Pick<Product, "name" | "disable">,
  evidence: string,
): PreflightFinding {
  return warn(
    `${name} also enforces network policy (${evidence}), so it can deny traffic that Bulrush allows`,
    disable ?? "Disable its policy enforcement and remove its rules",
  );
}

export function ebpfFinding(evidence: string): PreflightFinding {
  return fail(
    `Felix uses the eBPF dataplane (${evidence}). Its programs would stay attached, and Bulrush does not implement Services`,
    "Run kube-proxy, set bpfEnabled to false (operator: linuxDataplane), and let Felix remove its programs before you migrate",
  );
}
