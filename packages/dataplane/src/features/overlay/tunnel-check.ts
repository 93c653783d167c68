import { canonicalAddress, containsAddress, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import type { HostMetadataUpdate, IPAMPoolUpdate, ToDataplane } from "@bulrush/proto";
import type { ProtectionProblem } from "../../api/protection.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import type { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import type { TunnelType, Underlay } from "./underlay.ts";

/** The reason why this node's tunnel endpoint does not work. Problems with remote nodes are not included. */
export type TunnelFault =
  | { readonly cause: "no-tunnel-address" | "no-kernel-support" | "key-not-published" }
  | { readonly cause: "no-parent"; readonly address: string }
  | { readonly cause: "failed"; readonly error: string };

/** The state of an enabled tunnel after the last apply. */
export interface TunnelState {
  readonly type: TunnelType;
  readonly device: string;
  readonly family: Family;
  readonly fault: TunnelFault | undefined;
}

export interface Tunnel {
  /** Returns the tunnel's state, or undefined if the tunnel is disabled. */
  state(): TunnelState | undefined;
}

/**
 * Reports the tunnels that are enabled but cannot be built, and a node address that no interface has. Such an address
 * is either stale or translated by NAT, so the report depends on what uses it:
 *
 *     VXLAN                               TunnelUnavailable
 *     the agent's unencapsulated routes   StaleNodeAddress
 *     IPIP, WireGuard                     StaleNodeAddress if the host is in the address's subnet, which rules out NAT;
 *                                         otherwise a warning
 *     a BGP daemon's routes               a warning
 *     nothing (policy only)               no report
 */
export class TunnelCheck implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #endpoints: WorkloadEndpoints;
  readonly #tunnels: readonly Tunnel[];
  readonly #interfaces: Interfaces;
  readonly #underlay: Underlay;
  /** The IP family of each pool without encapsulation, by pool ID. */
  readonly #plainPools = new Map<string, Family>();
  /** The missing node address that was last logged, by IP family. */
  readonly #warned = new Map<Family, string | undefined>();
  #node: HostMetadataUpdate | undefined;

  constructor({ config, endpoints, interfaces }: Host, underlay: Underlay, tunnels: readonly Tunnel[]) {
    this.#underlay = underlay;
    this.#interfaces = interfaces;
    this.#config = config;
    this.#endpoints = endpoints;
    this.#tunnels = tunnels;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "IPAMPoolUpdate" || message.msg === "IPAMPoolRemove") this.#plainPools.delete(message.id);
    if (message.msg === "IPAMPoolUpdate" && isPlain(message.pool))
      this.#plainPools.set(message.id, message.pool.cidr.includes(":") ? 6 : 4);
    if (!("hostname" in message) || message.hostname !== this.#config.FelixHostname) return;
    if (message.msg === "HostMetadataUpdate") this.#node = message;
    else if (message.msg === "HostMetadataRemove") this.#node = undefined;
  }

  apply(context: ApplyContext): void {
    if (this.#config.RouteSyncDisabled) return;
    context.protection.problems = [
      ...this.#tunnelProblems(),
      ...enabledFamilies(this.#config).flatMap((family) => this.#checkNodeAddress(family, context)),
    ];
  }

  #checkNodeAddress(family: Family, { log }: ApplyContext): ProtectionProblem[] {
    const hasPlainPool = [...this.#plainPools.values()].includes(family);
    const hasTunnel = this.#tunnels.some((tunnel) => {
      const state = tunnel.state();
      return state?.family === family && state.type !== "VXLAN";
    });
    const isUsed = hasPlainPool || hasTunnel;
    const address = isUsed && this.#usesFamily(family) ? this.#missingAddress(family) : undefined;
    const isNew = address !== this.#warned.get(family);
    this.#warned.set(family, address);
    if (address === undefined) return [];
    const remedy = this.#staleAddressRemedy(family);
    if ((hasPlainPool && this.#config.clusterRoutes.noEncap) || (hasTunnel && this.#isInNodeSubnet(family))) {
      const message = `Pod traffic between nodes can fail: no interface has the node address ${address}`;
      return [{ kind: "StaleNodeAddress", subject: address, message, remedy }];
    }
    if (isNew)
      log("warn", "No interface has the node address; it is stale unless NAT translates it", { address, remedy });
    return [];
  }

  /** Returns the Node's address if no interface has it. */
  #missingAddress(family: Family): string | undefined {
    const address = canonicalAddress(this.#node?.[`ipv${family}_addr`].split("/")[0] ?? "");
    if (address === undefined) return undefined;
    return [...this.#interfaces.all()].some(({ addresses }) => addresses.has(address)) ? undefined : address;
  }

  /** Returns true if an interface has an address in the subnet of the Node's address. */
  #isInNodeSubnet(family: Family): boolean {
    const subnet = parseCidr(this.#node?.[`ipv${family}_addr`] ?? "");
    const local = [...this.#interfaces.all()].flatMap(({ addresses }) =>
      [...addresses].flatMap((text) => parseAddress(text) ?? []),
    );
    return (
      subnet !== undefined && local.some((address) => address.family === family && containsAddress(subnet, address))
    );
  }

  #staleAddressRemedy(family: Family): string {
    return `If the host's address has changed, correct or remove the annotation projectcalico.org/IPv${family}Address of Node ${this.#config.FelixHostname} (spec.bgp.ipv${family}Address without Kubernetes), which overrides its InternalIP. Otherwise set the InternalIP to an address of this host`;
  }

  #tunnelProblems(): ProtectionProblem[] {
    return this.#tunnels.flatMap((tunnel): ProtectionProblem[] => {
      const state = tunnel.state();
      if (state === undefined) return [];
      const fault = this.#diagnose(state);
      const diagnosis = fault ?? this.#underlay.tunnelMtu(state.type, state.family).problem;
      if (diagnosis === undefined || !this.#usesFamily(state.family)) return [];
      const effect = state.type === "WireGuard" ? "is not encrypted" : "can fail";
      const summary = fault ? `is unavailable, so pod traffic between nodes ${effect}` : "has an unusable MTU";
      const message = `${state.type} tunnel ${state.device} ${summary}: ${diagnosis.cause}`;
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
        return {
          cause: `no interface has the node address ${fault.address}`,
          remedy: this.#staleAddressRemedy(family),
        };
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
          remedy: `Check \`ip -d link\` and \`ss -ulpn\` for a device or socket that conflicts with ${device}, and check the tunnel's port`,
        };
    }
  }
}

function isPlain({ ipip_mode, vxlan_mode }: IPAMPoolUpdate["pool"]): boolean {
  return [ipip_mode, vxlan_mode].every((mode) => /^(never)?$/i.test(mode));
}
