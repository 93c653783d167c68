import { setOrDelete } from "@bulrush/base";
import { type IPPool, sameValue } from "@bulrush/model";
import type { Encapsulation } from "@bulrush/proto";
import type { CalcGraphConfig } from "../graph/config.ts";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";

/**
 * Derives the required encapsulation types from the IP pools. Reports them on the first flush and after each change.
 */
export class EncapsulationResolver {
  readonly #sequencer: Pick<EventSequencer, "onEncapsulation">;
  readonly #config: CalcGraphConfig;
  readonly #pools = new Map<string, IPPool>();
  #last: Encapsulation | undefined;
  #dirty = true;

  constructor(sequencer: Pick<EventSequencer, "onEncapsulation">, config: CalcGraphConfig) {
    this.#sequencer = sequencer;
    this.#config = config;
  }

  setPool(cidr: string, pool: IPPool | undefined): void {
    setOrDelete(this.#pools, cidr, pool);
    this.#dirty = true;
  }

  /** Queues the encapsulation message if it changed. Must not be called before the first in-sync status. */
  flush(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const message = this.#compute();
    if (sameValue(this.#last, message)) return;
    this.#last = message;
    this.#sequencer.onEncapsulation(message);
  }

  #compute(): Encapsulation {
    let ipip = false;
    let vxlan = false;
    let vxlanV6 = false;
    let noEncap = false;
    for (const [cidr, pool] of this.#pools) {
      const usesIpip = isEnabled(pool.ipip_mode);
      const usesVxlan = isEnabled(pool.vxlan_mode);
      if (usesIpip) ipip = true;
      if (usesVxlan && cidr.includes(":")) vxlanV6 = true;
      else if (usesVxlan) vxlan = true;
      if (!usesIpip && !usesVxlan) noEncap = true;
    }
    const { explicitIPIPEnabled, explicitVXLANEnabled, programClusterRoutes } = this.#config;
    const programsNoEncap = programClusterRoutes === "Enabled" || programClusterRoutes === "EnabledNoEncapOnly";
    return {
      msg: "Encapsulation",
      ipip_enabled: explicitIPIPEnabled ?? ipip,
      vxlan_enabled: explicitVXLANEnabled ?? vxlan,
      vxlan_enabled_v6: vxlanV6,
      no_encap_needed: programsNoEncap && noEncap,
    };
  }
}

/** Returns true if the mode enables encapsulation. Missing and unknown modes count as disabled. */
function isEnabled(mode: string | undefined): boolean {
  const text = (mode ?? "").toLowerCase();
  return text === "always" || text === "cross-subnet" || text === "crosssubnet";
}
