import type { Flow } from "@bulrush/explain";
import type { EndpointClass } from "./endpoint-classes.ts";
import type { Traffic } from "./traffic.ts";

/** One representative of a group of flows that every policy rule treats identically. */
export interface CandidateFlow {
  readonly flow: Flow;
  readonly traffic: Traffic;
  readonly ipVersion: 4 | 6;
  readonly toName: string;
}

/**
 * Yields the flows to compare before and after a change. An `EndpointClass` groups endpoints that policy treats alike.
 * Each affected pair of groups gets one flow per entry of `traffic` and per IP version that both groups have.
 */
export function* flowsOf(
  endpoints: readonly EndpointClass[],
  traffic: readonly Traffic[],
): Iterable<readonly [source: EndpointClass, target: EndpointClass, candidate: CandidateFlow]> {
  for (const source of endpoints)
    for (const target of endpoints) {
      if (!source.affectedDirections.includes("egress") && !target.affectedDirections.includes("ingress")) continue;
      const to = source === target ? target.other : target;
      if (to === undefined) continue;
      for (const trafficClass of traffic)
        for (const ipVersion of source.families) {
          if (!target.families.includes(ipVersion)) continue;
          const flow: Flow = {
            source: source.end,
            destination: to.end,
            protocol: trafficClass.protocol,
            ipVersion,
            ...(trafficClass.ports !== undefined && { port: trafficClass.ports.first }),
            ...(trafficClass.sourcePort !== undefined && { sourcePort: trafficClass.sourcePort }),
            ...(trafficClass.icmp !== undefined && { icmp: trafficClass.icmp }),
          };
          yield [source, target, { flow, traffic: trafficClass, ipVersion, toName: to.name }];
        }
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
    pairs += sources * inFamily.length + (inFamily.length - sources) * targets - singletons;
  }
  return pairs * trafficClasses;
}
