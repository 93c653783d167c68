import { createHash } from "node:crypto";
import { addressesOf, type LocalWorkload, workloadKey } from "../../../core/workload-endpoints.ts";

/**
 * A discovered pod's chains carry a comment that records its binding, so that the next run of the agent can restore it.
 * The ruleset is the right place for this because it lasts exactly as long as the interfaces: until a reboot.
 */
export interface BindingRecord {
  /** Hash of the endpoint's ID and addresses. See {@link endpointDigest}. */
  readonly digest: string;
  readonly veth: string;
  /** The MAC address of a bridged pod. */
  readonly mac: string | undefined;
}

/** Identifies an endpoint together with its addresses, in a form that is short enough for a rule comment. */
export function endpointDigest({ endpoint, id }: LocalWorkload): string {
  return createHash("sha256")
    .update([workloadKey(id), ...addressesOf(endpoint)].join(" "))
    .digest("hex")
    .slice(0, 32);
}

/** Formats a workload's binding as a rule comment. Returns `undefined` if its interface was not discovered. */
export function formatBindingRecord(workload: LocalWorkload): string | undefined {
  const { attachment, endpoint } = workload;
  if (attachment === undefined) return undefined;
  const mac = attachment.kind === "bridged" ? ` with MAC ${attachment.mac}` : "";
  return `Endpoint ${endpointDigest(workload)} on ${endpoint.name}${mac}`;
}

/** Parses a rule comment. Returns `undefined` if the comment is not a binding record. */
export function parseBindingRecord(comment: string): BindingRecord | undefined {
  const [, digest, veth, mac] =
    /^Endpoint (\w{32}) on (\S+)(?: with MAC ((?:[0-9a-f]{2}:){5}[0-9a-f]{2}))?$/.exec(comment) ?? [];
  return digest === undefined || veth === undefined ? undefined : { digest, veth, mac };
}
