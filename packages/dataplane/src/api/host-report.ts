import type { NodeProblem } from "@bulrush/proto";
import type { PodNotice, ProtectionProblem } from "./protection.ts";
import type { DataplaneStatus, EndpointStatus } from "./status.ts";

/** A node's dataplane status and endpoints (sorted by name), as served on the agent's admin socket. */
export interface HostReport {
  /** Dataplane phase, or "starting" before the dataplane has sent its first status. */
  readonly phase: DataplaneStatus["phase"] | "starting";
  /** Human-readable explanation of the phase, such as the latest failure. */
  readonly reason: string;
  readonly problems: readonly ProtectionProblem[];
  /** Absent if there are none. */
  readonly notices?: readonly PodNotice[];
  readonly endpoints: readonly EndpointReport[];
}

/** The state of a host outside Kubernetes, as served on its admin socket. */
export interface StandaloneReport extends Omit<HostReport, "notices"> {
  /** The notices of the dataplane and of the rest of the agent. */
  readonly notices?: readonly NodeProblem[];
  readonly hostname: string;
  /** The absolute path of the directory, if the agent reads one itself. */
  readonly directory?: string;
  /** The state of the connection to Typha or etcd, if the agent reads no directory. */
  readonly source?: string;
  /** Why the kernel may lack something that the agent's source has. Absent if it has everything. */
  readonly unapplied?: string;
  /** Each port as `protocol:port` or `protocol:network:port`. */
  readonly failsafePorts: { readonly inbound: readonly string[]; readonly outbound: readonly string[] };
  /** The interfaces that have an external address and no HostEndpoint. */
  readonly otherInterfaces: readonly string[];
  /** The policies that failed closed on this host. */
  readonly rejected: readonly { readonly policy: string; readonly reason: string }[];
  /** The policies in the directory with an unconfirmed change, which is reverted from `deadlineMs` (Unix time) on. */
  readonly unconfirmed: readonly {
    readonly policy: string;
    readonly deadlineMs: number;
    readonly hasPrevious: boolean;
  }[];
  /** The values that the agent has read, by v1 key path. Present on request. */
  readonly keys?: Readonly<Record<string, KeyDigest>>;
}

/**
 * A whole resource, or base64 `hashValue` results: that of the value, and for a pending change, that of the manifest that
 * it was applied from.
 */
export type KeyDigest = { readonly resource: unknown } | { readonly hashes: readonly string[] };

/** A local endpoint and the policies that apply to it. */
export interface EndpointReport {
  readonly kind: "workload" | "host";
  /** Workload name (`namespace/pod` in Kubernetes) or HostEndpoint name. */
  readonly name: string;
  /** Kernel interface name. For a host endpoint, "*" matches all interfaces and "" matches by IP address. */
  readonly interfaceName: string;
  readonly addresses: readonly string[];
  /**
   * Endpoint status, absent until first reported. "error" is a host endpoint that matches no interface; "unprotected"
   * is a pod with an UnprotectedPod problem, and "blocked" is one with a BlockedPod notice.
   */
  readonly status?: EndpointStatus | "unprotected" | "blocked";
  readonly tiers: readonly TierReport[];
  /** Profiles, which apply to packets that no tier allows or denies. */
  readonly profiles: readonly string[];
}

export interface TierReport {
  readonly name: string;
  /** Packet processing stage in which the tier applies. Only host endpoints have stages other than "normal". */
  readonly stage: "normal" | "untracked" | "pre-dnat" | "forward";
  /** Ingress policies in evaluation order, named as in `bulrushctl explain`. Includes unenforced staged policies. */
  readonly ingress: readonly string[];
  readonly egress: readonly string[];
  /** The tier's default action, for packets that match none of its policies' rules. */
  readonly end: "Deny" | "Pass";
}
