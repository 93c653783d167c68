import type { Direction } from "@bulrush/model";
import { decidedBy, type FlowVerdict, type Outcome } from "@bulrush/verdict";
import { isPossibleHost } from "../peers/open-state.ts";
import type { SideChange, SideDecision } from "./comparison.ts";

/** Returns the sides of a flow whose verdict or deciding rule changed. */
export function sideChanges(before: FlowVerdict | undefined, after: FlowVerdict | undefined): SideChange[] {
  const a = sidesOf(before);
  const b = sidesOf(after);
  const out: SideChange[] = [];
  for (const side of new Set([...a.keys(), ...b.keys()])) {
    const previous = a.get(side) ?? ABSENT;
    const current = b.get(side) ?? ABSENT;
    if (previous.verdict !== current.verdict || previous.by !== current.by)
      out.push({ side, before: previous, after: current });
  }
  return out;
}

const ABSENT: SideDecision = { verdict: "absent", by: "" };

function sidesOf({ egress, ingress, hosts = [] }: Partial<FlowVerdict> = {}): ReadonlyMap<string, SideDecision> {
  const out = new Map<string, SideDecision>();
  const add = (side: string, direction: Direction, outcome: Outcome | undefined): void => {
    if (outcome === undefined) return;
    const decider = decidedBy(outcome, direction);
    out.set(side, { verdict: outcome.verdict, by: decider === "" ? `a built-in rule (${outcome.why})` : decider });
  };
  add("egress", "egress", egress);
  add("ingress", "ingress", ingress);
  for (const host of hosts) {
    const place = isPossibleHost(host.endpoint) ? "the host endpoint" : `host endpoint ${host.endpoint}`;
    add(`${host.direction} (${host.stage}) at ${place}`, host.direction, host);
  }
  return out;
}
