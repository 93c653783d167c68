import { familyOf } from "@bulrush/ip";
import type { NodeUsage } from "../../config/kernel-features.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import { describeMissing, type KernelSupport, unreadyCondition } from "../../kernel/kernel-support.ts";
import type { RulesetManagers } from "./managers/ruleset-managers.ts";

/**
 * Reports the features that the kernel lacks. An optional one leaves the agent ready, unless this node's pods can
 * bypass policy without it, or `AlwaysFailClosed` is set and the loss weakens this node's protection.
 * Must run after the rules are rendered.
 */
export class KernelCheck implements Reconciler {
  readonly #host: Host;
  readonly #support: KernelSupport;
  readonly #managers: RulesetManagers;

  constructor(host: Host, support: KernelSupport, managers: RulesetManagers) {
    this.#host = host;
    this.#support = support;
    this.#managers = managers;
  }

  apply({ notices, protection }: ApplyContext): void {
    const { optional, required } = this.#support;
    if (optional.length + required.length === 0) return;
    const node = this.#usage();
    const weakening = optional.filter((row) => unreadyCondition(row, this.#host.config)?.test(node));
    const unacceptable = [...required, ...weakening];
    const accepted = optional.filter((row) => !weakening.includes(row) && row.isUsed?.(node) !== false);
    if (unacceptable.length > 0)
      protection.problems = [{ kind: "UnsupportedKernel", ...describeMissing(unacceptable) }];
    if (accepted.length > 0) notices.push({ kind: "MissingKernelFeature", ...describeMissing(accepted) });
  }

  #usage(): NodeUsage {
    const { config, endpoints } = this.#host;
    const { fixed, pods } = this.#managers;
    const { connectionLimits, discoveredPods, dscp, ipip, podBridges, vxlan } = fixed.topology;
    const podAddresses = [...endpoints.all()].flatMap(({ endpoint }) => addressesOf(endpoint));
    const nets = [...pods.cidrs, ...podAddresses];
    const families = new Set(nets.map(familyOf));
    const hasOwnTunnel = ipip || vxlan[4] || vxlan[6] || config.wireguard[4] || config.wireguard[6];
    return {
      pods: { 4: families.has(4), 6: families.has(6) },
      tunnels: hasOwnTunnel || fixed.tunnelDevices.length > 0,
      dscp: dscp[4] || dscp[6],
      connectionLimits,
      discoveredPods,
      podBridges,
    };
  }
}
