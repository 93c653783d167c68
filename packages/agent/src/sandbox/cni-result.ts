import { formatAddress, parseCidr } from "@bulrush/ip";
import * as v from "valibot";

/** The name of a pod's primary interface. Other attachments, such as those of Multus, have files of their own. */
const PRIMARY_INTERFACE = "eth0";
/** A CNI result with more distinct addresses is ignored. */
const MAX_ADDRESSES = 16;

const objectName = v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,252}$/));

/** A file of the CNI library's result cache (`cachedInfo` in libcni/api.go), with a result of version 0.3.0 or later. */
const cacheFile = v.object({
  kind: v.literal("cniCacheV1"),
  ifName: v.literal(PRIMARY_INTERFACE),
  cniArgs: v.pipe(
    v.array(v.tuple([v.string(), v.string()])),
    v.transform((pairs): unknown => Object.fromEntries(pairs)),
    v.object({ K8S_POD_NAMESPACE: objectName, K8S_POD_NAME: objectName, K8S_POD_UID: v.optional(v.string(), "") }),
  ),
  result: v.object({
    interfaces: v.nullish(
      v.array(
        v.object({
          name: v.string(),
          mac: v.fallback(v.pipe(v.string(), v.regex(/^([\da-f]{2}:){5}[\da-f]{2}$/i)), ""),
          sandbox: v.optional(v.string(), ""),
        }),
      ),
      [],
    ),
    ips: v.array(v.object({ address: v.string(), interface: v.nullish(v.number()) })),
  }),
});

/** The container runtime's record of a pod's attachment to the network. */
export interface CniResult {
  readonly namespace: string;
  readonly name: string;
  /** The pod's UID, or "" if the runtime does not record it. */
  readonly uid: string;
  /** The interfaces outside the pod that the plugins named, such as a bridge and a veth. May be empty. */
  readonly hostInterfaces: readonly string[];
  /** The MAC address of the pod's interface, or "". */
  readonly mac: string;
  /** The canonical addresses of the pod's interface. Not empty. */
  readonly addresses: readonly string[];
}

/** Parses a file of the result cache. Returns `undefined` unless it describes the primary interface of a pod. */
export function parseCniResult(text: string): CniResult | undefined {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), cacheFile), text);
  if (!parsed.success) return undefined;
  const { cniArgs, result } = parsed.output;
  const isPrimary = (link: (typeof result.interfaces)[number] | undefined): boolean =>
    link?.name === PRIMARY_INTERFACE && link.sandbox !== "";
  // Calico's plugin does not say which interface has an address.
  const cidrs = result.ips
    .filter((ip) => typeof ip.interface !== "number" || isPrimary(result.interfaces[ip.interface]))
    .map(({ address }) => parseCidr(address));
  const addresses = [...new Set(cidrs.flatMap((cidr) => (cidr === undefined ? [] : formatAddress(cidr))))];
  if (cidrs.includes(undefined) || addresses.length === 0 || addresses.length > MAX_ADDRESSES) return undefined;
  return {
    namespace: cniArgs.K8S_POD_NAMESPACE,
    name: cniArgs.K8S_POD_NAME,
    uid: cniArgs.K8S_POD_UID,
    // A plugin may list the pod's interface without its sandbox. The host's interface of that name is an uplink.
    hostInterfaces: result.interfaces.flatMap(({ name, sandbox }) =>
      sandbox || name === PRIMARY_INTERFACE ? [] : name,
    ),
    mac: result.interfaces.find(isPrimary)?.mac.toLowerCase() ?? "",
    addresses,
  };
}
