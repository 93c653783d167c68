import type { AttributeReader } from "../message/attribute-reader.ts";
import type { TunnelInfo } from "./link.ts";
import { addressText } from "./text-codec.ts";

/** Maps the attribute types in a device's IFLA_INFO_DATA to the fields that they hold. */
type Layout = Readonly<Record<number, keyof TunnelInfo>>;

/** IFLA_GRE_* and IFLA_IPTUN_* (linux/if_tunnel.h). */
const GRE: Layout = { 6: "local", 7: "remote" };
const IPTUN: Layout = { 2: "local", 3: "remote" };

const LAYOUTS: ReadonlyMap<string, Layout> = new Map([
  // IFLA_GENEVE_* and IFLA_BAREUDP_* (linux/if_link.h).
  ["geneve", { 2: "remote", 5: "port", 7: "remote" }],
  ["bareudp", { 1: "port" }],
  ...["gre", "gretap", "erspan", "ip6gre", "ip6gretap", "ip6erspan"].map((kind) => [kind, GRE] as const),
  ...["ipip", "sit", "ip6tnl"].map((kind) => [kind, IPTUN] as const),
]);

/** Decodes the IFLA_INFO_DATA of a tunnel device other than VXLAN. Returns `undefined` for other link types. */
export function decodeTunnelData(kind: string, attributes: AttributeReader): TunnelInfo | undefined {
  const layout = LAYOUTS.get(kind);
  if (layout === undefined) return undefined;
  const info: { -readonly [K in keyof TunnelInfo]: TunnelInfo[K] } = {};
  while (attributes.next()) {
    const field = layout[attributes.type];
    if (field === "port") info.port = attributes.u16be();
    // The kernel reports an unset address as zeros.
    else if (field !== undefined && attributes.bytes().some((byte) => byte !== 0))
      info[field] = addressText(attributes.bytes()) ?? "";
  }
  return info;
}
