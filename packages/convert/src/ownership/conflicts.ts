import { objectName } from "@bulrush/model";
import type { ItemSubject } from "../item/item.ts";
import { type Problem, problemOf } from "../item/problem.ts";
import { isRange, type Use } from "./claims.ts";
import { type Claim, type Claimant, isGranted } from "./precedence.ts";

/** The `code` of a problem that describes a conflict. */
export const ADDRESS_CONFLICT = "address-conflict";

const NOUNS: Readonly<Record<Use, string>> = {
  pod: "Address",
  "terminating-pod": "Address",
  "pod-annotation": "Annotated address",
  early: "Early address",
  declared: "Address",
  node: "Address",
  "node-secondary": "Address",
  "node-annotation": "Annotated address",
  tunnel: "Tunnel address",
  gateway: "Gateway address",
  mac: "VXLAN MAC address",
  "wireguard-key": "WireGuard public key",
  block: "Block",
  "pod-cidr": "Pod CIDR",
};

/** Returns whether a claim's outcome is worth reporting, as opposed to normal in a healthy cluster. */
export function isConflict({ claimant, outcome, use }: Claim): boolean {
  const { type } = claimant.update.key;
  // These keys repeat the fields of a Node, which is reported itself.
  if (outcome === "granted" || use === "gateway" || type === "HostConfig" || type === "Wireguard") return false;
  // Nodes behind one NAT gateway have the same ExternalIP.
  if (use === "node-secondary" && outcome === "shared") return false;
  // An address can be reused before the kubelet has withdrawn it from the previous pod.
  return !((use === "early" || use === "terminating-pod") && (outcome === "lost" || outcome === "tied"));
}

/** Describes a claim that passes {@link isConflict}. It is an error if the claim is ignored, and otherwise a warning. */
export function conflictOf(claim: Claim): Problem {
  const { claimant, text, use } = claim;
  const message = `${NOUNS[use]} ${isRange(use) ? text : text.replace(/\/(?:32|128)$/, "")} ${causeOf(claim)}`;
  const isPod = claimant.update.key.type === "WorkloadEndpoint";
  const effect = isGranted(claim) ? undefined : isPod ? "the pod is blocked" : "it is ignored";
  const issue = { severity: effect ? "error" : "warning", code: ADDRESS_CONFLICT, path: [], message } as const;
  return problemOf(subjectOf(claimant), issue, undefined, effect);
}

function causeOf({ allocatedTo, outcome, rival, use }: Claim): string {
  if (outcome === "invalid") return "is not a unicast address";
  if (outcome === "unallocated")
    return `is outside the node's pod CIDRs${use === "tunnel" ? " and IPAM allocations" : ""}`;
  if (rival === undefined) return `is allocated to node ${allocatedTo}`;
  const other = objectName(subjectOf(rival));
  if (isRange(use)) return `overlaps a range of ${other}`;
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
