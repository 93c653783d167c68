import type { Family } from "@bulrush/ip";
import type { HostMetadataUpdate, ToDataplane } from "@bulrush/proto";
import type { ProtectionProblem } from "../../api/protection.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { WorkloadEndpoints } from "../../core/workload-endpoints.ts";

/** The reason why this node's tunnel endpoint does not work. Problems with remote nodes are not included. */
export type TunnelFault =
  | { readonly cause: "no-tunnel-address" | "no-kernel-support" | "key-not-published" }
  | { readonly cause: "no-parent"; readonly address: string }
  | { readonly cause: "failed"; readonly error: string };

/** The state of an enabled tunnel after the last apply. */
export interface TunnelState {
  readonly type: "VXLAN" | "IPIP" | "WireGuard";
  readonly device: string;
  readonly family: Family;
  readonly fault: TunnelFault | undefined;
}

export interface Tunnel {
  /** Returns the tunnel's state, or undefined if the tunnel is disabled. */
  state(): TunnelState | undefined;
}

/** Reports the tunnels that are enabled but cannot be built. */
export class TunnelCheck implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #endpoints: WorkloadEndpoints;
  readonly #tunnels: readonly Tunnel[];
  #node: HostMetadataUpdate | undefined;

  constructor(config: DataplaneConfig, endpoints: WorkloadEndpoints, tunnels: readonly Tunnel[]) {
    this.#config = config;
    this.#endpoints = endpoints;
    this.#tunnels = tunnels;
  }

  onUpdate(message: ToDataplane): void {
    if (!("hostname" in message) || message.hostname !== this.#config.FelixHostname) return;
    if (message.msg === "HostMetadataUpdate") this.#node = message;
    else if (message.msg === "HostMetadataRemove") this.#node = undefined;
  }

  apply({ protection }: ApplyContext): void {
    if (this.#config.RouteSyncDisabled) return;
    protection.problems = this.#tunnels.flatMap((tunnel): ProtectionProblem[] => {
      const state = tunnel.state();
      const diagnosis = state && this.#diagnose(state);
      if (state === undefined || diagnosis === undefined || !this.#usesFamily(state.family)) return [];
      const effect = state.type === "WireGuard" ? "is not encrypted" : "can fail";
      const message = `${state.type} tunnel ${state.device} is unavailable, so pod traffic between nodes ${effect}: ${diagnosis.cause}`;
      return [{ kind: "TunnelUnavailable", subject: state.device, message, remedy: diagnosis.remedy }];
    });
  }

  /**
   * Whether pods on this host have, or will have, addresses of the given IP family. A dual-stack cluster may have
   * single-stack nodes.
   */
  #usesFamily(family: Family): boolean {
    if ([...this.#endpoints.all()].some(({ endpoint }) => endpoint[`ipv${family}_nets`].length > 0)) return true;
    const node = this.#node;
    // A host that has no Node resource and no pods needs no tunnel. It only enforces host endpoint policy.
    if (node === undefined) return false;
    if (node.pod_cidrs !== undefined) return node.pod_cidrs.some((cidr) => cidr.includes(":") === (family === 6));
    return node[`ipv${family}_addr`] !== "" || (node.ipv4_addr === "" && node.ipv6_addr === "");
  }

  #diagnose({ type, device, family, fault }: TunnelState): { cause: string; remedy: string } | undefined {
    const node = `Node ${this.#config.FelixHostname}`;
    const setAddress = `Set the Node's InternalIP, or its projectcalico.org/IPv${family}Address annotation (spec.bgp.ipv${family}Address without Kubernetes), to an address of this host`;
    if (!this.#node?.[`ipv${family}_addr`]) return { cause: `${node} has no IPv${family} address`, remedy: setAddress };
    switch (fault?.cause) {
      case undefined:
        return undefined;
      case "no-parent":
        return { cause: `no interface has the node address ${fault.address}`, remedy: setAddress };
      case "no-tunnel-address":
        return {
          cause: `${node} has no IPv${family} tunnel address`,
          remedy:
            "Set the Helm value agent.tunnelAddresses=true and check that an IPPool with free addresses selects this node. With networking.enabled, check that the Node has spec.podCIDRs",
        };
      case "no-kernel-support":
        return {
          cause: `the kernel does not support ${type}`,
          remedy: `Run \`modprobe ${type.toLowerCase()}\` on the node, or disable ${type}`,
        };
      case "key-not-published":
        return {
          cause: `${node} does not have the device's public key`,
          remedy: "Allow the agent to update its Node, and check the agent's log for write errors",
        };
      case "failed":
        return {
          cause: fault.error,
          remedy: `Check \`ip -d link\` and \`ss -ulpn\` for a device or socket that conflicts with ${device}, and check the tunnel's port and MTU settings`,
        };
    }
  }
}
