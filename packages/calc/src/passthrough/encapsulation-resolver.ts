import { setOrDelete } from "@bulrush/base";
import { type IPPool, sameValue } from "@bulrush/model";
import type { Encapsulation } from "@bulrush/proto";
import type { CalcGraphConfig } from "../graph/config.ts";

/**
 * Derives the required encapsulation types from the IP pools. Reports them on the first flush and after each change.
 */
export class EncapsulationResolver {
  readonly #config: CalcGraphConfig;
  readonly #pools = new Map<string, IPPool>();
  #last: Encapsulation | undefined;
  #dirty = true;

  constructor(config: CalcGraphConfig) {
    this.#config = config;
  }

  setPool(cidr: string, pool: IPPool | undefined): void {
    setOrDelete(this.#pools, cidr, pool);
    this.#dirty = true;
  }

  /** Returns the encapsulation message if it changed. Must not be called before the first in-sync status. */
  flush(): Encapsulation | undefined {
    if (!this.#dirty) return undefined;
    this.#dirty = false;
    const message = this.#compute();
    if (sameValue(this.#last, message)) return undefined;
    this.#last = message;
    return message;
  }

  #compute(): Encapsulation {
    const pools = [...this.#pools.values()];
    const vxlanCidrs = [...this.#pools].flatMap(([cidr, pool]) => (isEnabled(pool.vxlan_mode) ? cidr : []));
    const { explicitIPIPEnabled, explicitVXLANEnabled, programClusterRoutes } = this.#config;
    const programsNoEncap = programClusterRoutes === "Enabled" || programClusterRoutes === "EnabledNoEncapOnly";
    return {
      msg: "Encapsulation",
      ipip_enabled: explicitIPIPEnabled ?? pools.some((pool) => isEnabled(pool.ipip_mode)),
      vxlan_enabled: explicitVXLANEnabled ?? vxlanCidrs.some((cidr) => !cidr.includes(":")),
      vxlan_enabled_v6: vxlanCidrs.some((cidr) => cidr.includes(":")),
      no_encap_needed:
        programsNoEncap && pools.some((pool) => !isEnabled(pool.ipip_mode) && !isEnabled(pool.vxlan_mode)),
    };
  }
}

/** Returns true if the mode enables encapsulation. Missing and unknown modes count as disabled. */
function isEnabled(mode: string | undefined): boolean {
  const text = (mode ?? "").toLowerCase();
  return text === "always" || text === "cross-subnet" || text === "crosssubnet";
}
