import { datastoreCodeOf } from "@bulrush/datastore";
import { type Cidr, parseCidr } from "@bulrush/ip";
import { isObject } from "@bulrush/model";
import { calicoId, type IpamContext, listResources } from "./ipam-records.ts";

/** Cluster-wide IPAM configuration. */
export interface IpamSettings {
  /** If true, nodes do not borrow addresses from other nodes' blocks. Defaults to false. */
  readonly strictAffinity: boolean;
  /** If true, nodes claim new blocks as needed. Defaults to true. */
  readonly autoAllocate: boolean;
  /** Maximum number of blocks that a node has in the eligible pools. As in Calico, unset or 0 means 20. */
  readonly maxBlocksPerHost: number;
  /** Time before a released address can be reused. Defaults to 0. */
  readonly cooldownSeconds: number;
  /** CIDRs from IPReservation resources, which are excluded from automatic assignment. */
  readonly reserved: readonly Cidr[];
}

/** The IPAM configuration kind has a different name in each Calico API group. A file datastore may contain both. */
const CONFIG_KINDS = ["IPAMConfiguration", "IPAMConfig"] as const;

export async function readIpamSettings(context: IpamContext): Promise<IpamSettings> {
  const spec = await readConfigSpec(context);
  const positiveOr = (value: unknown, fallback: number): number =>
    typeof value === "number" && value > 0 ? value : fallback;
  const reservations = await listResources(context, "IPReservation");
  return {
    strictAffinity: spec["strictAffinity"] === true,
    autoAllocate: spec["autoAllocateBlocks"] !== false,
    maxBlocksPerHost: positiveOr(spec["maxBlocksPerHost"], 20),
    cooldownSeconds: positiveOr(spec["ipCooldownSeconds"], 0),
    reserved: reservations.flatMap(({ resource }) => parseReservedCidrs(resource.spec)),
  };
}

async function readConfigSpec({ writer, signal }: IpamContext): Promise<Readonly<Record<string, unknown>>> {
  for (const kind of CONFIG_KINDS) {
    try {
      const spec = (await writer.get(calicoId(kind, "default"), signal))?.resource.spec;
      if (isObject(spec)) return spec;
    } catch (error) {
      if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND") throw error;
    }
  }
  return {};
}

function parseReservedCidrs(spec: unknown): readonly Cidr[] {
  const list = isObject(spec) ? spec["reservedCIDRs"] : undefined;
  if (!Array.isArray(list)) return [];
  return list.flatMap((text: unknown) => (typeof text === "string" ? (parseCidr(text) ?? []) : []));
}
