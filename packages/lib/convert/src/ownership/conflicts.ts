/** Turns the outcomes of address ownership into problems, leaving out those that a healthy cluster has too. */
import { objectName } from "@bulrush/model";
import type { ItemSubject } from "../item/item.ts";
import { type Problem, problemOf } from "../item/problem.ts";
import { isRange, USES } from "./claims.ts";
import { type Claim, type Claimant, isGranted, isInvalid } from "./precedence.ts";

/** The `code` of a problem that describes a conflict. */
export const ADDRESS_CONFLICT = "address-conflict";

/** Returns whether an outcome other than "granted" is worth reporting, as opposed to normal in a healthy cluster. */
export function isConflict({ claimant, outcome, use }: Claim): boolean {
  const { type } = claimant.update.key;
  // These keys repeat the fields of a Node, which is reported itself.
  if (use === "gateway" || type === "HostConfig" || type === "Wireguard") return false;
  // Nodes behind one NAT gateway have the same ExternalIP.
  if (use === "node-secondary" && outcome === "shared") return false;
  // An address can be reused before the kubelet has withdrawn it from the previous pod.
  const isStartingOrTerminating = use === "early" || use === "terminating-pod";
  if (isStartingOrTerminating) return outcome === "ignored" || outcome === "deferred";
  return true;
}

/** Describes a claim that passes {@link isConflict}. A refusal is an error, unless it ends by itself. */
export function conflictOf(claim: Claim): Problem {
  const { claimant, outcome, text, use } = claim;
  const claimed = isRange(use) ? text : text.replace(/\/(?:32|128)$/, "");
  const message = `${USES[use]} ${claimed} ${causeOf(claim)}`;
  const effect = describeEffect(claim);
  const isTemporary = outcome === "yielded" || outcome === "deferred";
  const severity = effect && !isTemporary ? "error" : "warning";
  return problemOf(subjectOf(claimant), { severity, code: ADDRESS_CONFLICT, path: [], message }, undefined, effect);
}

function describeEffect(claim: Claim): string | undefined {
  if (isGranted(claim)) return undefined;
  const blocksPod = claim.claimant.update.key.type === "WorkloadEndpoint" && claim.outcome !== "deferred";
  return blocksPod ? "the pod is blocked" : "it is ignored";
}

function causeOf(claim: Claim): string {
  const { allocatedTo, claimant, outcome, rival, use } = claim;
  if (isInvalid(claim)) return "is not a unicast address";
  const matchesNoRow = outcome === "ignored" || outcome === "deferred";
  const isAllocatedElsewhere = allocatedTo !== undefined && allocatedTo !== claimant.node;
  if (matchesNoRow && !isAllocatedElsewhere)
    return `is outside the node's pod CIDRs${use === "tunnel" ? " and IPAM allocations" : ""}`;
  if (rival === undefined) return `is allocated to node ${allocatedTo}`;
  const other = objectName(subjectOf(rival));
  if (isRange(use)) return `overlaps a range of ${other}`;
  if (outcome === "yielded") return `belongs to ${other}, because node ${claimant.node} is missing or unreachable`;
  return outcome === "lost" ? `belongs to ${other}` : `is also claimed by ${other}`;
}

function subjectOf({ node, update: { key } }: Claimant): ItemSubject {
  if (key.type === "WorkloadEndpoint") {
    const [namespace = "", name = ""] = key.workload.split("/");
    return { kind: key.orchestrator === "k8s" ? "Pod" : "WorkloadEndpoint", namespace, name };
  }
  if (key.type === "HostEndpoint") return { kind: key.type, namespace: "", name: key.endpoint };
  if (key.type === "Block" && node === "") return { kind: "IPAMBlock", namespace: "", name: key.cidr };
  return { kind: "Node", namespace: "", name: node };
}
