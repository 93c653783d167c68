import { sha1 } from "@bulrush/base";

/** The four parts of the name of a workload endpoint. */
export interface WorkloadName {
  readonly node: string;
  readonly orchestrator: string;
  /** The workload name. In Kubernetes, this is the pod name. */
  readonly workload: string;
  readonly endpoint: string;
}

function escapePart(part: string, partName: string): string {
  if (part === "" || part.startsWith("-") || part.endsWith("-")) {
    throw new RangeError(`The ${partName} of a workload endpoint must not be empty or begin or end with "-"`);
  }
  return part.replaceAll("-", "--");
}

/**
 * Formats a workload endpoint name, such as `node--1-k8s-pod--name-eth0`. Dashes within a part are doubled.
 *
 * @throws RangeError if a part is empty or begins or ends with a dash.
 */
export function formatWorkloadName({ node, orchestrator, workload, endpoint }: WorkloadName): string {
  const nodePart = escapePart(node, "node");
  const orchestratorPart = escapePart(orchestrator, "orchestrator");
  const workloadPart = escapePart(workload, orchestrator === "k8s" ? "pod" : "workload");
  const endpointPart = escapePart(endpoint, "endpoint");
  return `${nodePart}-${orchestratorPart}-${workloadPart}-${endpointPart}`;
}

const PART = "((?:[^-]|--)*)";
/** "-" is a separator and "--" an escaped dash. No part starts or ends with a dash, so the syntax is unambiguous. */
const NAME = new RegExp(`^${[PART, PART, PART, PART].join("-(?!-)")}$`);

/**
 * Parses a workload endpoint name. Returns undefined unless it has exactly four parts. The endpoint part may be empty,
 * as in the name prefix that all endpoints of a pod share.
 */
export function parseWorkloadName(name: string): WorkloadName | undefined {
  const parts = NAME.exec(name)?.slice(1) ?? [];
  // join() creates a flat string, whereas the result of replaceAll() would keep the whole name in memory.
  const [node, orchestrator, workload, endpoint = ""] = parts.map((part) => part.split("--").join("-"));
  return node && orchestrator && workload ? { node, orchestrator, workload, endpoint } : undefined;
}

/**
 * Returns the host-side interface name of a pod: a prefix and 11 hex digits of the SHA-1 of `namespace.pod`.
 * @param prefixes Comma-separated interface prefixes (FELIX_INTERFACEPREFIX), of which the first is used.
 */
export function workloadInterfaceName(namespace: string, pod: string, prefixes = "cali"): string {
  const prefix = prefixes.split(",")[0]?.trim() || "cali";
  const digest = sha1(`${namespace}.${pod}`);
  const first64Bits = new DataView(digest.buffer, digest.byteOffset).getBigUint64(0);
  const hex = first64Bits.toString(16).padStart(16, "0");
  return [prefix, hex.slice(0, 11)].join("");
}
