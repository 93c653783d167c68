import type { Block, BlockAffinity, IPPool, IPPoolSpec, ResourceOf } from "@bulrush/model";
import { normalizeCidr } from "../item/addresses.ts";
import type { Converter } from "./converter.ts";

const MODES = new Map<string | undefined, IPPool["ipip_mode"]>([
  ["always", "always"],
  ["crosssubnet", "cross-subnet"],
]);

export const convertIPPool: Converter<Required<ResourceOf<IPPoolSpec>>> = ({ spec }) => {
  const cidr = normalizeCidr(spec.cidr);
  const ipipMode = MODES.get(spec.ipipMode?.toLowerCase()) ?? "";
  const value: IPPool = {
    cidr,
    ipip: ipipMode === "" ? "" : "tunl0",
    ipip_mode: ipipMode,
    vxlan_mode: MODES.get(spec.vxlanMode?.toLowerCase()) ?? "",
    masquerade: spec.natOutgoing === true,
    ipam: spec.disabled !== true,
    disabled: spec.disabled === true,
    disableBGPExport: spec.disableBGPExport === true,
    assignment_mode: spec.assignmentMode === "Manual" ? "Manual" : "Automatic",
    allowed_uses: spec.allowedUses ?? [],
  };
  return [{ key: { type: "IPPool", cidr }, value }];
};

export const convertBlock: Converter = (resource) => {
  const spec = resource.spec as Pick<Block, "cidr"> & Partial<Block>;
  const cidr = normalizeCidr(spec.cidr);
  const lists = {
    allocations: spec.allocations ?? [],
    unallocated: spec.unallocated ?? [],
    attributes: spec.attributes ?? [],
  };
  return [{ key: { type: "Block", cidr }, value: { ...spec, ...lists, cidr } }];
};

interface BlockAffinitySpec {
  readonly node: string;
  readonly cidr: string;
  readonly type?: string;
  readonly state?: string;
  /** The deletion flag, which crd.projectcalico.org/v1 stores as a string. */
  readonly deleted?: boolean | string;
}

/** Converts the block affinities of `nodeName`, or of all nodes if it is empty. Watches cannot filter by node. */
export function blockAffinityConverter(nodeName: string): Converter {
  return ({ spec }) => {
    const { node, cidr, type, state, deleted } = spec as BlockAffinitySpec;
    if (nodeName !== "" && node !== nodeName) return [];
    const affinityType = type === "virtual" ? "virtual" : "host";
    const value: BlockAffinity = {
      ...(typeof state === "string" && { state }),
      ...(String(deleted) === "true" && { deleted: true }),
    };
    return [{ key: { type: "BlockAffinity", affinityType, host: node, cidr: normalizeCidr(cidr) }, value }];
  };
}
