import { createHash } from "node:crypto";
import type { Resource } from "@bulrush/model";

const NETS = 10;

/**
 * Returns a GlobalNetworkSet derived from `name` and `version`. Its CIDRs are pseudorandom, so that they do not
 * compress better than real cluster data.
 */
export function networkSet(name: string, version: number): Resource {
  const bytes = createHash("sha256").update(`${name} ${version}`).digest();
  const nets = Array.from({ length: NETS }, (_, i) => `10.${bytes[3 * i]}.${bytes[3 * i + 1]}.${bytes[3 * i + 2]}/32`);
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkSet",
    metadata: { name, labels: { version: `v${version}` } },
    spec: { nets },
  } as unknown as Resource;
}
