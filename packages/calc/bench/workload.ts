import { formatKey, type Key, type Update, type Value } from "@bulrush/model";

/** Returns a syncer update that creates `key`. */
export function newUpdate(key: Key, value: Value): Update {
  return { key, path: copyString(formatKey(key)), value, revision: "1", type: "new" };
}

/** Returns a newly allocated copy of `text`, so that memory use matches strings decoded from the network. */
export function copyString(text: string): string {
  return Buffer.from(text, "utf8").toString("utf8");
}

/**
 * Returns the nth address of Calico's benchmark workload. Calico writes a counter that starts at 0x0a000001 into the
 * first four bytes of an IPv4-mapped address, so the result is an IPv6 address such as `a00:1::ffff:0:0`.
 */
export function nthAddress(n: number): string {
  const word = (0x0a000000 + n) >>> 0;
  const low = word & 0xffff;
  const head = (word >>> 16).toString(16);
  return copyString(low === 0 ? `${head}::ffff:0:0` : `${head}:${low.toString(16)}::ffff:0:0`);
}

/** Returns the nth IPv4 address, starting with 10.0.0.1 for n = 1. */
export function ipv4Address(n: number): string {
  return copyString(`10.${(n >> 16) & 255}.${(n >> 8) & 255}.${n & 255}`);
}

/** Returns the ProfileRules and Profile updates that the syncer sends for a namespace. */
export function profileUpdates(name: string, labels: Readonly<Record<string, string>>): Update[] {
  const resource = {
    apiVersion: "projectcalico.org/v3",
    kind: "Profile",
    metadata: { name },
    spec: { labelsToApply: labels },
  };
  return [
    newUpdate({ type: "ProfileRules", name }, { inbound_rules: [], outbound_rules: [] }),
    newUpdate({ type: "Resource", kind: "Profile", namespace: "", name }, resource),
  ];
}
