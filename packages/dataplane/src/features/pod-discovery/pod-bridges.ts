import { sameValue } from "@bulrush/model";
import type { Kernel } from "../../kernel/kernel.ts";
import type { HostLinks } from "./host-links.ts";

/** A sysctl that exists only while the br_netfilter module is loaded. */
const BR_NETFILTER_SYSCTL = "net/bridge/bridge-nf-call-iptables";
/**
 * Options for pod bridges. Link-local MAC learning is off, because otherwise a pod could move another pod's MAC
 * address to its own bridge port with one LLDP frame.
 */
export const POD_BRIDGE_OPTIONS = { callsNetfilter: true, linkLocalLearning: false } as const;

/** Bridged packets bypass the IP hooks, and so policy, by default. This class sets up the bridges that carry pods. */
export class PodBridges {
  /** Why bridged packets bypass the IP hooks, by bridge name. */
  readonly #errors = new Map<string, string>();

  /** True if the last {@link enableNetfilter} failed for any bridge. */
  get hasErrors(): boolean {
    return this.#errors.size > 0;
  }

  /** Returns the reason why policy cannot be enforced on a bridge, if there is one. */
  errorOf(bridge: string): string | undefined {
    return this.#errors.get(bridge);
  }

  /**
   * Enables netfilter on each bridge that carries pods. Uses per-bridge options, because the bridge-nf-call sysctls
   * would also affect other bridges.
   */
  enableNetfilter(bridges: readonly string[], links: HostLinks, kernel: Kernel): void {
    this.#errors.clear();
    for (const name of bridges) {
      if (kernel.sysctls.read(BR_NETFILTER_SYSCTL) === undefined)
        this.#errors.set(name, "the br_netfilter kernel module is not loaded");
      if (sameValue(links.byName.get(name)?.bridge, POD_BRIDGE_OPTIONS)) continue;
      const [failure] = kernel.routes.apply([
        { kind: "change-link", link: name, change: { bridge: POD_BRIDGE_OPTIONS } },
      ]);
      if (failure !== undefined) this.#errors.set(name, failure.error.message);
    }
  }
}
