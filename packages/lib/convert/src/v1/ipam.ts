import {
  type Block,
  type BlockAffinity,
  type BlockAffinitySpec,
  blockOwner,
  type IPPool,
  type IPPoolSpec,
  type ResourceOf,
} from "@bulrush/model";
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

/**
 * Converts an IPAM block to the fields that determine routes: its affinity, and the addresses that other nodes have
 * borrowed. Allocations on the block's own node therefore produce an equal value, which Typha does not send.
 */
export const convertBlock: Converter = (resource) => {
  const spec = resource.spec as Pick<Block, "cidr"> & Partial<Block>;
  const cidr = normalizeCidr(spec.cidr);
  const owner = blockOwner(spec.affinity);
  const borrowers = (spec.allocations ?? []).map((index) => {
    const node = index === null ? undefined : spec.attributes?.[index]?.secondary?.["node"];
    return node && node !== owner ? node : undefined;
  });
  const nodes = [...new Set(borrowers)].filter((node) => node !== undefined);
  const indexes = new Map(nodes.map((node, index) => [node, index]));
  const value: Block = {
    cidr,
    ...(typeof spec.affinity === "string" && { affinity: spec.affinity }),
    allocations: borrowers
      .slice(0, borrowers.findLastIndex((node) => node !== undefined) + 1)
      .map((node) => indexes.get(node ?? "") ?? null),
    unallocated: [],
    attributes: nodes.map((node) => ({ secondary: { node } })),
  };
  return [{ key: { type: "Block", cidr }, value }];
};

/** Converts the block affinities of `nodeName`, or of all nodes if it is empty. Watches cannot filter by node. */
export function blockAffinityConverter(nodeName: string): Converter {
  return ({ spec }) => {
    const { node, cidr, type, state, deleted } = spec as BlockAffinitySpec;
    if (nodeName !== "" && node !== nodeName) return [];
    const affinityType = type === "virtual" ? "virtual" : "host";
    const value: BlockAffinity = {
      ...(typeof state === "string" && { state }),
      // crd.projectcalico.org/v1 stores the flag as a string.
      ...(String(deleted) === "true" && { deleted: true }),
    };
    return [{ key: { type: "BlockAffinity", affinityType, host: node, cidr: normalizeCidr(cidr) }, value }];
  };
}
