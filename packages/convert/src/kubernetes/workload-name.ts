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
  const partName = orchestrator === "k8s" ? "pod" : "workload";
  return `${escapePart(node, "node")}-${escapePart(orchestrator, "orchestrator")}-${escapePart(workload, partName)}-${escapePart(endpoint, "endpoint")}`;
}

/**
 * Parses a workload endpoint name. Returns undefined unless it has exactly four parts. The endpoint part may be empty,
 * as in the name prefix that all endpoints of a pod share.
 */
export function parseWorkloadName(name: string): WorkloadName | undefined {
  // "-" is a separator and "--" an escaped dash. No part starts or ends with a dash, so the syntax is unambiguous.
  const parts: string[] = [];
  let start = 0;
  let hasDash = false;
  for (let index = name.indexOf("-"); ; index = name.indexOf("-", index)) {
    if (index >= 0 && name.charCodeAt(index + 1) === DASH) {
      hasDash = true;
      index += 2;
      continue;
    }
    const part = name.slice(start, index < 0 ? undefined : index);
    // join() creates a flat string, whereas the result of replaceAll() would keep the whole name in memory.
    parts.push(hasDash ? part.split("--").join("-") : part);
    if (index < 0) break;
    start = ++index;
    hasDash = false;
  }
  const [node = "", orchestrator = "", workload = "", endpoint = ""] = parts;
  if (parts.length !== 4 || node === "" || orchestrator === "" || workload === "") return undefined;
  return { node, orchestrator, workload, endpoint };
}

const DASH = 45;

/**
 * Returns the host-side interface name of a pod: a prefix and 11 hex digits of the SHA-1 of `namespace.pod`.
 * @param prefixes Comma-separated interface prefixes (FELIX_INTERFACEPREFIX), of which the first is used.
 */
export function workloadInterfaceName(namespace: string, pod: string, prefixes = "cali"): string {
  const prefix = prefixes.split(",")[0]?.trim() || "cali";
  const digest = sha1(`${namespace}.${pod}`);
  const hex = new DataView(digest.buffer, digest.byteOffset).getBigUint64(0).toString(16).padStart(16, "0");
  return [prefix, hex.slice(0, 11)].join("");
}
