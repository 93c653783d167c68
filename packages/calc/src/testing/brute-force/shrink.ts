import type { Sequence, Step } from "./sequence.ts";

/**
 * Returns a smaller sequence for which `fails` is still true. Removes progressively shorter runs of steps, then
 * individual fields and list entries. Calls `fails` at most `budget` times.
 */
export function shrink(sequence: Sequence, fails: (sequence: Sequence) => boolean, budget = 3000): Sequence {
  let best = sequence;
  let remaining = budget;
  const accept = (steps: readonly Step[]): boolean => {
    if (remaining-- <= 0) return false;
    const next = { ...best, steps };
    if (!fails(next)) return false;
    best = next;
    return true;
  };
  for (let size = Math.ceil(best.steps.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2))
    for (let index = best.steps.length - size; index >= 0; index -= size)
      accept([...best.steps.slice(0, index), ...best.steps.slice(index + size)]);
  for (let index = 0; index < best.steps.length; index++) {
    let progressed = true;
    while (progressed && remaining > 0) {
      progressed = false;
      const step = best.steps[index];
      if (step === undefined || !("set" in step)) break;
      for (const value of shrinkValue(step.set.value)) {
        const next: Step = { set: { key: step.set.key, value: value as typeof step.set.value } };
        progressed = accept([...best.steps.slice(0, index), next, ...best.steps.slice(index + 1)]);
        if (progressed) break;
      }
    }
  }
  return best;
}

/** Required fields, which must not be removed when minimizing a failing test input. */
const REQUIRED: ReadonlySet<string> = new Set(
  [
    "state name profile_ids ipv4_nets ipv6_nets labels expected_ipv4_addrs expected_ipv6_addrs nets port",
    "tier selector inbound_rules outbound_rules defaultAction apiVersion kind metadata namespace",
    "addressType address type cidr ipip ipip_mode vxlan_mode masquerade ipam disabled disableBGPExport",
    "assignment_mode allowed_uses allocations attributes unallocated",
  ].flatMap((line) => line.split(" ")),
);

/** Yields copies of `value` with one field, array element or map entry removed. */
function* shrinkValue(value: unknown): Generator<unknown> {
  if (value instanceof Map) {
    for (const key of value.keys()) yield new Map([...value].filter(([other]) => other !== key));
  } else if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) yield value.toSpliced(i, 1);
    for (let i = 0; i < value.length; i++)
      for (const candidate of shrinkValue(value[i])) yield value.toSpliced(i, 1, candidate);
  } else if (typeof value === "object" && value !== null) {
    const entries = Object.entries(value);
    for (const [field] of entries)
      if (!REQUIRED.has(field)) yield Object.fromEntries(entries.filter(([other]) => other !== field));
    for (const [field, old] of entries)
      for (const candidate of shrinkValue(old)) yield { ...value, [field]: candidate };
  }
}
