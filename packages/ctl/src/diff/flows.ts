import type { Traffic } from "@bulrush/explain";
import type { ComparedEnd, EndpointClass } from "./compared-classes.ts";

/** One representative of a group of flows that every policy rule treats identically. */
export interface CandidateFlow {
  readonly source: EndpointClass;
  readonly target: EndpointClass;
  /** The member of `target` to evaluate, which is never the source itself. */
  readonly to: ComparedEnd;
  readonly traffic: Traffic;
  readonly ipVersion: 4 | 6;
}

/**
 * Yields the flows to compare before and after a change. An `EndpointClass` groups endpoints that policy treats alike.
 * Each affected pair of groups gets one flow per entry of `traffic` and per IP version that both groups have.
 */
export function* flowsOf(endpoints: readonly EndpointClass[], traffic: readonly Traffic[]): Iterable<CandidateFlow> {
  for (const source of endpoints.filter(({ isDestinationOnly }) => !isDestinationOnly))
    for (const target of endpoints) {
      if (!source.affectedDirections.includes("egress") && !target.affectedDirections.includes("ingress")) continue;
      const to = source === target ? target.other : target;
      if (to === undefined) continue;
      for (const trafficClass of traffic)
        for (const ipVersion of source.families)
          if (target.families.includes(ipVersion)) yield { source, target, to, traffic: trafficClass, ipVersion };
    }
}

/** Counts the flows that {@link flowsOf} would yield (possibly 10^10) without enumerating them. */
export function countFlows(endpoints: readonly EndpointClass[], trafficClasses: number): number {
  let pairs = 0;
  for (const family of [4, 6] as const) {
    const inFamily = endpoints.filter((endpoint) => endpoint.families.includes(family));
    const sources = inFamily.filter((endpoint) => endpoint.affectedDirections.includes("egress")).length;
    const targets = inFamily.filter((endpoint) => endpoint.affectedDirections.includes("ingress")).length;
    // Traffic within a group of equivalent endpoints is not counted if the group has only one endpoint.
    const singletons = inFamily.filter(
      (endpoint) => endpoint.affectedDirections.length > 0 && endpoint.other === undefined,
    ).length;
    const senders = inFamily.filter(({ isDestinationOnly }) => !isDestinationOnly).length;
    pairs += sources * inFamily.length + (senders - sources) * targets - singletons;
  }
  return pairs * trafficClasses;
}
