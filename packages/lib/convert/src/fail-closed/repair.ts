/** Fallbacks for the kinds that would fail open, or cause an outage, if an invalid field were only dropped. */
import { parseCidr } from "@bulrush/ip";
import type { JsonObject } from "@bulrush/model";
import { intendedField, intendedName } from "./spelling.ts";

/** Rewrites the fields of an invalid v3 spec or v1 value. Fields that are still invalid are dropped afterward. */
export type Repair = (fields: JsonObject) => JsonObject;

/**
 * Keeps every network that the text shows, because a deny rule may need it. An entry with an invalid prefix length keeps
 * its address, which is within any network that could have been meant, so allow rules gain nothing.
 */
export const repairNetworkSet: Repair = (fields) => {
  const netsIn = (entry: unknown): string[] => {
    const words = typeof entry === "string" ? (entry.match(/[^\s,;-]+/g) ?? []) : [];
    const nets = words.map((word) => (parseCidr(word) ? word : word.replace(/\/.*/, "")));
    // Any other word, such as "except", could change the meaning of the entry.
    return nets.every((net) => parseCidr(net) !== undefined) ? nets : [];
  };
  return { ...fields, nets: [intendedField(fields, "nets") ?? []].flat(2).flatMap(netsIn) };
};

export const repairHostEndpoint: Repair = (fields) => {
  const repaired = { ...fields };
  for (const name of ["node", "interfaceName", "expectedIPs", "profiles", "ports"]) {
    const value = intendedField(fields, name);
    if (value !== undefined) repaired[name] = name.endsWith("s") ? [value].flat() : value;
  }
  return repaired;
};

/** Keeps the pool's routes and NAT, which a dropped mode or flag would switch off. */
export const repairIPPool: Repair = (fields) => {
  const repaired = { ...fields };
  for (const name of ["ipipMode", "vxlanMode"])
    if (name in fields) repaired[name] = intendedName(fields[name], "Always", "CrossSubnet", "Never") ?? fields[name];
  for (const name of ["natOutgoing", "disabled"])
    if (name in fields) repaired[name] = intendedFlag(fields[name]) ?? false;
  // An unreadable flag must not advertise a pool that may be private.
  const isUnexported = intendedField(fields, "disableBGPExport") ?? false;
  repaired["disableBGPExport"] = intendedFlag(isUnexported) ?? true;
  return repaired;
};

/** Without the ready flag, agents would stop applying policy. */
export const repairClusterInformation: Repair = (fields) => ({
  ...fields,
  datastoreReady: intendedFlag(intendedField(fields, "datastoreReady")) ?? true,
});

function intendedFlag(value: unknown): boolean | undefined {
  const word = typeof value === "string" ? value : (JSON.stringify(value) ?? "");
  if (/^(true|yes|on|enabled|1)$/i.test(word)) return true;
  return /^(false|no|off|disabled|0)$/i.test(word) ? false : undefined;
}
