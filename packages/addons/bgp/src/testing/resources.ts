/** Builds KVs of the `bgp` stream. */
import {
  CALICO_V3,
  formatKey,
  type JsonObject,
  type Key,
  type ResourceKind,
  type Update,
  type Value,
} from "@bulrush/model";
import { renderBirdConfig, type BirdConfig } from "../config/render.ts";

export const PASSWORD = { secretKeyRef: { name: "bgp", key: "good" } };

export function kv(key: Key, value: object): Update {
  return { key, path: formatKey(key), value: value as Value, revision: "1", type: "new" };
}

export function resource(
  kind: ResourceKind,
  name: string,
  spec: object,
  metadata: object = {},
  status?: object,
): Update {
  const value = { apiVersion: CALICO_V3, kind, metadata: { name, ...metadata }, spec, status };
  return kv({ type: "Resource", kind, namespace: "", name }, value);
}

/** Node nID has the addresses 192.0.2.ID and 2001:db8::ID, and the pod CIDRs 10.65.ID.0/24 and fd65:ID::/64. */
export function node(
  id: number,
  bgp: object = {},
  labels: object = {},
  podCIDRs: string[] = [`10.65.${id}.0/24`, `fd65:${id}::/64`],
): Update {
  const spec = { bgp: { ipv4Address: `192.0.2.${id}/24`, ipv6Address: `2001:db8::${id}/64`, ...bgp } };
  return resource("Node", `n${id}`, spec, { labels }, { podCIDRs });
}

/** Renders for node nID. Every Secret has the key `good`, unless `secret` is null. `after` is the previous rendering. */
export function renderFor(
  id: number,
  updates: readonly Update[],
  secret: string | null = "hunter; }#",
  after?: BirdConfig,
  otherSubnets: readonly string[] = [],
): BirdConfig {
  const password = (_: string, key: string) => (key === "good" ? (secret ?? undefined) : undefined);
  const subnets = new Map(["192.0.2.0/24", "2001:db8::/64", ...otherSubnets].map((cidr) => [cidr, "eth0"]));
  const network = { subnets, routed: new Set<string>(), prefixes: new Set(subnets.keys()) };
  const working = JSON.parse(JSON.stringify(after?.working ?? {})) as JsonObject;
  return renderBirdConfig({ node: `n${id}`, updates, network, password, working });
}
