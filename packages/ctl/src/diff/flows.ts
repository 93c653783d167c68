import type { Traffic } from "@bulrush/analysis";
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
 * Each affected pair of groups gets one flow per entry of its `trafficOf` and per IP version that both groups have.
 */
export function* flowsOf(
  endpoints: readonly EndpointClass[],
  trafficOf: (source: EndpointClass, target: EndpointClass) => readonly Traffic[],
): Iterable<CandidateFlow> {
  for (const source of endpoints.filter(({ isDestinationOnly }) => !isDestinationOnly))
    for (const target of endpoints) {
      if (!source.affectedDirections.includes("egress") && !target.affectedDirections.includes("ingress")) continue;
      const to = source === target ? target.other : target;
      if (to === undefined) continue;
      for (const trafficClass of trafficOf(source, target))
        for (const ipVersion of source.families)
          if (target.families.includes(ipVersion)) yield { source, target, to, traffic: trafficClass, ipVersion };
    }
}
