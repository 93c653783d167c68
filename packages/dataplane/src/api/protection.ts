import type { NodeProblem } from "@bulrush/proto";

/** Every kind of {@link ProtectionProblem}. These are also the `kind` label values of the agent's metric. */
export const PROTECTION_PROBLEM_KINDS = [
  /**
   * The agent cannot enforce policy on a running pod. After a reboot, pods are reported until the kubelet has
   * restarted them. Remedy: If the pod has no supported interface, as with macvlan, ipvlan or SR-IOV, use a veth-based
   * CNI plugin and recreate the pod. If two pods claim one address, delete the wrong one. If the agent cannot filter a
   * bridge, run `modprobe br_netfilter`. If IPv6 support is off, set `FELIX_IPV6SUPPORT=true`. See
   * docs/reference/cni.md.
   */
  "UnprotectedPod",
  /**
   * This node's end of a VXLAN, IPIP or WireGuard tunnel does not work. Remedy: The message names what is missing: the
   * Node's address, a tunnel address, a kernel module, a published key or a valid MTU. For a tunnel address, set
   * `agent.tunnelAddresses=true` or check the Node's `spec.podCIDRs`. For an error from the kernel, look for a device
   * with the same name or VNI (`ip -d link`), or a socket on the same UDP port (`ss -ulpn`).
   */
  "TunnelUnavailable",
  /**
   * No interface has the Node's address, usually because the host's address has changed. Remedy: Correct or remove the
   * Node's annotation `projectcalico.org/IPv4Address` (or `IPv6Address`), which overrides its InternalIP.
   */
  "StaleNodeAddress",
  /**
   * Another program's FORWARD chain drops pod traffic, or its INPUT chain drops VXLAN packets. Remedy: Accept the
   * cluster's pod CIDR in that firewall, which does not bypass network policy. With ufw, run `ufw route allow from
   * CIDR` and `ufw route allow to CIDR`. With firewalld, run `firewall-cmd --permanent --zone=trusted
   * --add-source=CIDR` and reload. With Docker, run `iptables -A FORWARD -s CIDR -j ACCEPT` and `iptables -A FORWARD
   * -d CIDR -j ACCEPT` at boot.
   */
  "ForwardingBlocked",
  /**
   * Rules of Calico's Felix remain in iptables. They enforce old policy and block new pods. Remedy: Check that Felix
   * is not running. If the rules are in iptables-legacy, remove them, or drain and reboot the node. If they accept
   * traffic that the host firewall can drop, open those ports in the firewall and set
   * `FELIX_IPTABLESACCEPTRULES=Enabled`. See docs/how-to/migrate-from-calico.md.
   */
  "LeftoverRules",
  /**
   * A rule with domain names selects a local pod, but the agent cannot learn addresses. Remedy: Load
   * `nfnetlink_queue`, and either `nft_queue` or both `nft_compat` and `xt_NFQUEUE`. Stop any other program that uses
   * NFQUEUE 25353 or 25355. If no trusted resolver has an endpoint, start its pods or correct `FELIX_DNSTRUSTEDSERVERS`.
   */
  "DomainNamesUnavailable",
  /**
   * No HostEndpoint names a standalone host, so no policy applies to it. Remedy: Add a valid HostEndpoint whose
   * `spec.node` equals the agent's `FelixHostname`, which defaults to the lowercase host name.
   */
  "UnprotectedHost",
  /**
   * A HostEndpoint protects nothing. Its `interfaceName` does not exist, or no interface has one of its `expectedIPs`.
   * Or its interface is a dummy or a port of a bridge or bond, or has no address while another interface has the expected one. A
   * standalone host also reports a second HostEndpoint for one interface. Remedy: Correct the HostEndpoint.
   */
  "UnmatchedHostEndpoint",
  /**
   * IP forwarding is on, usually because of Docker, and a standalone host's policy does not cover forwarded packets.
   * Remedy: Add an ingress policy with `applyOnForward: true` and without `preDNAT`. See
   * docs/how-to/standalone-host.md.
   */
  "UnprotectedForwarding",
  /**
   * A file in a standalone host's directory is not enforced as written, or the directory is missing or has been
   * emptied. The message says whether a last good version is in force. Remedy: Correct the file and line that the
   * message names.
   */
  "InvalidManifest",
  /**
   * The kernel lacks a feature that policy requires or, with `AlwaysFailClosed`, one whose loss weakens this node's
   * protection. Pods on a bridge require the bridge family. The message names the build option. Remedy: Install the
   * kernel's modules or use another kernel, then restart the agent. To unblock pods without enforcing policy, uninstall
   * Bulrush. On a standalone host, stop the agent and run `bulrush-agent cleanup`.
   * See docs/reference/kernel-requirements.md.
   */
  "UnsupportedKernel",
] as const;

/** A condition on this node that leaves pod or host traffic unprotected or cut off. */
export type ProtectionProblem = NodeProblem<(typeof PROTECTION_PROBLEM_KINDS)[number]>;

/** Every kind of {@link PodNotice}. These are also the `kind` label values of the agent's metric. */
export const POD_NOTICE_KINDS = [
  /**
   * The node lets all traffic pass that policy denies. Remedy: Run `bulrushctl resume`. See
   * docs/how-to/troubleshooting.md#pause-enforcement.
   */
  "EnforcementPaused",
  /**
   * The agent drops some or all of a pod's traffic for a reason other than policy. Remedy: If the agent has not
   * received the pod, restore its connection to Typha. If another pod's status still has the address, delete that pod
   * if it no longer runs. If an interface is unknown, check the chart value `cni.resultDir`. Otherwise, wait for the
   * kubelet to report the pod's address.
   */
  "BlockedPod",
  /**
   * The agent cannot identify a pod or an interface. Its traffic passes while the cluster has no policy, and the first
   * policy in any namespace will block it. Remedy: Before you enforce a policy, proceed as for `BlockedPod`.
   */
  "UnknownPod",
  /**
   * Policy is enforced, but the container runtime or the datastore did not say who the pod is. Remedy: Set the chart
   * value `cni.resultDir` to the runtime's CNI result cache. If a static pod has no mirror pod, find the reason in the
   * kubelet's log.
   */
  "DegradedIdentity",
  /**
   * An object covers the address of a node, Typha, the datastore or a gateway. The agent applies the object without
   * that address. Remedy: Correct or delete the object, or the user of the address.
   */
  "AddressRefused",
  /**
   * Revocation keeps connections that policy may deny: the node needs them to receive updates, conntrack did not see
   * which end opened them, or another program's flowtable forwards them. See
   * docs/how-to/change-policy.md#limits-of-revocation.
   */
  "ConnectionsKept",
  /**
   * Domain name rules open nothing for a pod that uses an untrusted resolver, or for a host endpoint. Remedy: Change
   * the pod's `dnsPolicy`, or add the resolver to `FELIX_DNSTRUSTEDSERVERS`. Allow a host's egress by network.
   */
  "DomainNamesIgnored",
  /**
   * A routing rule (`ip rule`) of another program depends on a packet mark bit that the agent uses. Remedy: Set
   * `NftablesMarkMask` to bits that no other program uses.
   */
  "MarkOverlap",
  /**
   * A built-in rule keeps dropping the packets of one sender. No policy can allow them. Remedy: Run `bulrushctl flows
   * -A --policy NAME` with the rule's name. If you do not expect the traffic, the sender may be forging it. See
   * docs/reference/built-in-drops.md.
   */
  "PacketsDropped",
  /**
   * A built-in rule keeps counting the packets of one sender. They pass while the cluster has no policy, and the first
   * policy in any namespace will make the rule drop them. Remedy: If you need the traffic, follow the warning's remedy
   * before you enforce a policy. See docs/reference/built-in-drops.md.
   */
  "PacketsWouldDrop",
  /**
   * The kernel lacks an optional feature. Policy is enforced, and the message says what is lost. Remedy: If you need
   * the feature, install the kernel's modules or use another kernel, then restart the agent. See
   * docs/reference/kernel-requirements.md.
   */
  "MissingKernelFeature",
  /**
   * A standalone host has the failsafe ports of a Kubernetes node, which are open to every address. Remedy: Replace
   * them with policy rules. See docs/how-to/scale-typha.md.
   */
  "NodeFailsafePorts",
] as const;

/**
 * A local pod that needs attention although policy is enforced on it. Unlike a {@link ProtectionProblem}, it leaves the
 * agent ready. `subject` is the pod, as `namespace/name`, or its interface if the pod is unknown.
 * A notice about an object, a rule or the node has that as its subject.
 */
export type PodNotice = NodeProblem<(typeof POD_NOTICE_KINDS)[number]>;

/** The local pod count and the reasons why policy is not enforced on this node. Any reason makes the agent unready. */
export interface Protection {
  /** Number of running local pods, protected or not. */
  readonly workloads: number;
  readonly problems: readonly ProtectionProblem[];
}

/** The policy enforcement status to report for local pods before the dataplane has first programmed the kernel. */
export const NOT_ASSESSED: Protection = { workloads: 0, problems: [] };

/** Returns the number of running local pods on which policy is not enforced. */
export function countUnprotected({ problems }: Protection): number {
  return new Set(problems.filter(({ kind }) => kind === "UnprotectedPod").map(({ subject }) => subject)).size;
}

/** Returns a phrase such as "policy can be enforced on 14 of 14 local pods". */
export function protectionSummary(protection: Protection): string {
  const enforceable = protection.workloads - countUnprotected(protection);
  return `policy can be enforced on ${enforceable} of ${protection.workloads} local pods`;
}
