import { createHash } from "node:crypto";
import { addressesOf, type LocalWorkload, workloadKey } from "../../../core/workload-endpoints.ts";

/**
 * Records which interface was discovered for a pod. The record is stored as a rule comment in the pod's chains, so that
 * the agent can restore it after a restart. Like the interfaces, the ruleset does not survive a reboot.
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

/**
 * Formats the rule comment that records which interface was discovered for a workload. Returns `undefined` if the
 * interface was not found through pod discovery.
 */
export function formatBindingRecord(workload: LocalWorkload): string | undefined {
  const { attachment, endpoint } = workload;
  if (attachment === undefined) return undefined;
  const mac = attachment.kind === "bridged" ? ` with MAC ${attachment.mac}` : "";
  return `Endpoint ${endpointDigest(workload)} on ${endpoint.name}${mac}`;
}

/** Parses a rule comment that records a pod's discovered interface. Returns `undefined` for any other comment. */
export function parseBindingRecord(comment: string): BindingRecord | undefined {
  const [, digest, veth, mac] =
    /^Endpoint (\w{32}) on (\S+)(?: with MAC ((?:[0-9a-f]{2}:){5}[0-9a-f]{2}))?$/.exec(comment) ?? [];
  return digest === undefined || veth === undefined ? undefined : { digest, veth, mac };
}
