import { base64Url, sha224 } from "@bulrush/base";
import type { DataplaneRule, PolicyID } from "@bulrush/proto";
import protobuf from "protobufjs/minimal.js";
import { encodeRule } from "./encode-rule.ts";

/** Length of a rule ID in base64url characters: 96 bits of a SHA-224 hash. */
const ID_LENGTH = 16;

/** A protobuf writer that all rules share, so that encoding a rule does not allocate and grow a new buffer. */
const writer = protobuf.Writer.create();

/**
 * Returns the hash seed for a policy's rule IDs. A GlobalNetworkPolicy uses Calico's seed. Other kinds add their kind
 * and namespace, so that policies with the same name do not share IDs.
 */
export function policySeed(direction: "in" | "out", tier: string, id: PolicyID): string {
  const name = id.kind === "GlobalNetworkPolicy" ? id.name : `${id.kind}/${id.namespace}/${id.name}`;
  return `pol-${direction}-${tier}/${name}`;
}

export function profileSeed(direction: "in" | "out", name: string): string {
  return `prof-${direction}-${name}`;
}

/**
 * Returns the rules with IDs, which attribute counters and logs to a rule. Each ID is a truncated hash of the seed, the
 * preceding rules and the rule itself, so changes to later rules do not affect it.
 */
export function identifyRules(seed: string, rules: readonly Omit<DataplaneRule, "rule_id">[]): DataplaneRule[] {
  // Many rule lists are empty, so return before computing any hash.
  if (rules.length === 0) return [];
  let hash = sha224(seed);
  const out: DataplaneRule[] = [];
  for (const rule of rules) {
    hash = sha224(encodeRule(rule, writer.reset().raw(hash)));
    out.push({ ...rule, rule_id: base64Url(hash).slice(0, ID_LENGTH) });
  }
  return out;
}
