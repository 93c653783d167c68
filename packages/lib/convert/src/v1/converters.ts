import { type DatastoreKind, isPolicyKind } from "@bulrush/model";
import { convertKubernetesPolicy } from "../kubernetes/network-policy.ts";
import { convertClusterInformation, convertFelixConfiguration } from "./config.ts";
import { type Converter } from "./converter.ts";
import { passThroughConverter } from "./pass-through.ts";
import { convertHostEndpoint, convertNetworkSet, workloadEndpointConverter } from "./endpoints.ts";
import { blockAffinityConverter, convertBlock, convertIPPool } from "./ipam.ts";
import { nodeConverter } from "./node.ts";
import { convertPolicy, convertProfile, convertTier } from "./policy.ts";

export interface ConverterOptions {
  /** Derive IPAM blocks from the pod CIDRs of nodes. Default false. */
  readonly usePodCIDR?: boolean;
  /** Convert only the block affinities of this node. Default: all nodes. */
  readonly nodeName?: string;
}

/** Returns the v3-to-v1 converter for a kind. Kinds that agents do not read produce no keys. */
export function converterOf(kind: DatastoreKind, { usePodCIDR = false, nodeName = "" }: ConverterOptions): Converter {
  const converters: Partial<Record<DatastoreKind, Converter<never>>> = {
    StagedKubernetesNetworkPolicy: (policy, item) => convertPolicy(convertKubernetesPolicy(policy), item),
    Tier: convertTier,
    Profile: convertProfile,
    // Its pools take milliseconds to allocate.
    ...(kind === "WorkloadEndpoint" && { WorkloadEndpoint: workloadEndpointConverter() }),
    HostEndpoint: convertHostEndpoint,
    NetworkSet: convertNetworkSet,
    GlobalNetworkSet: convertNetworkSet,
    IPPool: convertIPPool,
    IPAMBlock: convertBlock,
    BlockAffinity: blockAffinityConverter(nodeName),
    Node: nodeConverter(usePodCIDR),
    ClusterInformation: convertClusterInformation,
    FelixConfiguration: convertFelixConfiguration,
    BGPConfiguration: passThroughConverter,
    BGPPeer: passThroughConverter,
    BGPFilter: passThroughConverter,
    KubernetesEndpointSlice: passThroughConverter,
    KubernetesService: passThroughConverter,
    CalicoNodeStatus: passThroughConverter,
  };
  // Validation has established that an item's value has the type of its kind.
  return (converters[kind] as Converter | undefined) ?? (isPolicyKind(kind) ? convertPolicy : () => []);
}
