/** The notation for a rule in all text that people read. */
import { type Direction, formatPath } from "@bulrush/model";
import { isKubernetesPolicy, policyName } from "./policy-name.ts";

const LABEL = /(?<= )(?:in|e)gress\[\d+\]/;
/** Version 0.2 wrote `ingress rule 1 ("name") of NetworkPolicy shop/db`, and counted from 1. */
const OLD_KUBERNETES_CAUSE = /^(ingress|egress) rule ([1-9]\d*)( \(".*"\))? of (.+)$/;
/** Version 0.2 wrote `GlobalNetworkPolicy/p, rule 0 (tier t)`, and counted from 0. */
const OLD_CALICO_CAUSE = /^(\S+), rule (\d+)( \(tier .*\))?$/;

/** Names a rule by its path below `spec` in the manifest. The first ingress rule is `ingress[0]`. */
export function ruleLabel(direction: Direction, index: number): string {
  return formatPath([direction, index]);
}

/** Returns the {@link ruleLabel} in a cause such as "NetworkPolicy shop/db ingress[0]", if the cause is a rule. */
export function ruleLabelIn(cause: string): string | undefined {
  return LABEL.exec(cause)?.[0];
}

/** Rewrites a cause that version 0.2 wrote, as found in flow records and policy tests. Other text is unchanged. */
export function inCurrentNotation(cause: string, direction: Direction): string {
  const kubernetes = OLD_KUBERNETES_CAUSE.exec(cause);
  if (kubernetes !== null) {
    const [, ruleDirection, number, name = "", policy] = kubernetes;
    return `${policy} ${ruleLabel(ruleDirection as Direction, Number(number) - 1)}${name}`;
  }
  const calico = OLD_CALICO_CAUSE.exec(cause);
  if (calico === null) return cause;
  const [, policy = "", index, tier = ""] = calico;
  // A Kubernetes rule converts to several rules, so the number is not its position in the manifest.
  if (isKubernetesPolicy(policy)) return policyName(policy);
  return `${policy} ${ruleLabel(direction, Number(index))}${tier}`;
}
