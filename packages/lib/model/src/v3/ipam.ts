/** IP pools and the state of Calico's IPAM. */
import { parseCidr } from "@bulrush/ip";
import * as v from "valibot";
import {
  among,
  anyCaseOf,
  boolean,
  celRule,
  type Check,
  constraint,
  type Constraint,
  describe,
  enforceable,
  expect,
  type Infer,
  inspect,
  integer,
  list,
  maxItems,
  object,
  oneOf,
  openApi,
  passThrough,
  record,
  refine,
  required,
  string,
  tolerantObject,
  unique,
} from "../schema/builders.ts";
import { cidr, masked, maxLength, net, nonEmpty, notLinkLocal, selector, timestamp } from "../schema/formats.ts";
import { isPresent, type JsonObject } from "./json-object.ts";

/** The IPPool defaults that do not depend on other fields. The CRD applies them too. */
export const IP_POOL_DEFAULTS = {
  ipipMode: "Never",
  vxlanMode: "Never",
  nodeSelector: "all()",
  allowedUses: ["Workload", "Tunnel"],
  assignmentMode: "Automatic",
};

const defaultOf = (field: keyof typeof IP_POOL_DEFAULTS) => openApi({ default: IP_POOL_DEFAULTS[field] });

/** Returns the allowed range and the default of an IP pool's block size, as prefix lengths. */
export function blockSizesOf(poolCidr: string): { min: number; max: number; default: number } {
  return poolCidr.includes(":") ? { min: 116, max: 128, default: 122 } : { min: 20, max: 32, default: 26 };
}

const MODES = ["Always", "CrossSubnet", "Never", ""] as const;
const mode = refine(anyCaseOf(...MODES), enforceable(among(...MODES)));

const poolFields = tolerantObject({
  cidr: required(
    describe(
      "The addresses of the pool.",
      string(net, notLinkLocal, enforceable(cidr), enforceable(masked), maxLength(43)),
    ),
  ),
  ipipMode: refine(mode, defaultOf("ipipMode")),
  vxlanMode: refine(mode, defaultOf("vxlanMode")),
  natOutgoing: describe("Masquerade traffic to destinations outside all pools.", boolean),
  disabled: describe("Stop assigning addresses from the pool.", boolean),
  disableBGPExport: boolean,
  // The block size and selectors only affect address assignment, so an error in them must not remove the pool's routes.
  blockSize: passThrough(describe("Prefix length of a block. Default: 26, and 122 for IPv6.", integer(20, 128))),
  nodeSelector: passThrough(
    describe("The nodes that take addresses from the pool.", refine(selector, defaultOf("nodeSelector"))),
  ),
  namespaceSelector: passThrough(selector),
  allowedUses: list(
    string(enforceable(among("Workload", "Tunnel", "LoadBalancer"))),
    enforceable(unique),
    maxItems(3),
    defaultOf("allowedUses"),
  ),
  assignmentMode: refine(
    oneOf("Automatic", "Manual", ""),
    enforceable(among("Automatic", "Manual")),
    defaultOf("assignmentMode"),
  ),
});
export type IPPoolSpec = Infer<typeof poolFields>;

const isEnabled = (value: string | undefined) => Boolean(value) && value !== "Never";
const isForLoadBalancers = (pool: IPPoolSpec) => pool.allowedUses?.includes("LoadBalancer") === true;

function hasValidBlockSize(pool: IPPoolSpec): boolean {
  const { min, max } = blockSizesOf(pool.cidr);
  return blockSizeOf(pool) >= min && blockSizeOf(pool) <= max;
}

function blockSizeOf(pool: IPPoolSpec): number {
  return typeof pool.blockSize === "number" ? pool.blockSize : blockSizesOf(pool.cidr).default;
}

const celEnabled = (field: string) => `(has(self.${field}) && self.${field} != 'Never' && self.${field} != '')`;
const CEL_IPV6 = "self.cidr.contains(':')";
const CEL_NOT_LOAD_BALANCER = "!(has(self.allowedUses) && 'LoadBalancer' in self.allowedUses)";

const POOL_CONSTRAINTS: Constraint<IPPoolSpec>[] = [
  {
    message: "blockSize must be from 20 to 32 for IPv4 and from 116 to 128 for IPv6",
    field: "blockSize",
    violated: (pool) => !hasValidBlockSize(pool),
    cel: `!has(self.blockSize) || (${CEL_IPV6} ? self.blockSize >= 116 && self.blockSize <= 128 : self.blockSize >= 20 && self.blockSize <= 32)`,
  },
  {
    message: "cidr is smaller than one block",
    field: "cidr",
    violated: (pool) => hasValidBlockSize(pool) && (parseCidr(pool.cidr)?.prefixLength ?? 0) > blockSizeOf(pool),
    cel: `!isCIDR(self.cidr) || cidr(self.cidr).prefixLength() <= (has(self.blockSize) ? self.blockSize : (${CEL_IPV6} ? 122 : 26))`,
  },
  {
    message: "ipipMode and vxlanMode are mutually exclusive",
    field: "vxlanMode",
    violated: (pool) => isEnabled(pool.ipipMode) && isEnabled(pool.vxlanMode),
    cel: `!(${celEnabled("ipipMode")} && ${celEnabled("vxlanMode")})`,
  },
  {
    message: "IPIP needs an IPv4 pool",
    field: "ipipMode",
    violated: (pool) => pool.cidr.includes(":") && isEnabled(pool.ipipMode),
    cel: `!(${CEL_IPV6} && ${celEnabled("ipipMode")})`,
  },
  {
    message: "LoadBalancer cannot be combined with other uses",
    field: "allowedUses",
    violated: (pool) => isForLoadBalancers(pool) && pool.allowedUses?.length !== 1,
    cel: `${CEL_NOT_LOAD_BALANCER} || size(self.allowedUses) == 1`,
  },
  {
    message: "a LoadBalancer pool cannot use encapsulation",
    field: "allowedUses",
    violated: (pool) => isForLoadBalancers(pool) && (isEnabled(pool.ipipMode) || isEnabled(pool.vxlanMode)),
    cel: `${CEL_NOT_LOAD_BALANCER} || !(${celEnabled("ipipMode")} || ${celEnabled("vxlanMode")})`,
  },
  {
    message: "a LoadBalancer pool cannot disable BGP export",
    field: "disableBGPExport",
    violated: (pool) => isForLoadBalancers(pool) && pool.disableBGPExport === true,
    cel: `${CEL_NOT_LOAD_BALANCER} || !(has(self.disableBGPExport) && self.disableBGPExport)`,
  },
  {
    message: "a LoadBalancer pool must select all nodes",
    field: "nodeSelector",
    violated: (pool) => isForLoadBalancers(pool) && Boolean(pool.nodeSelector) && pool.nodeSelector !== "all()",
    cel: `${CEL_NOT_LOAD_BALANCER} || !has(self.nodeSelector) || self.nodeSelector in ['', 'all()']`,
  },
];

export const ipPoolSpec = refine(
  poolFields,
  celRule("isCIDR(self.cidr) && cidr(self.cidr).masked() == cidr(self.cidr)", "cidr must not have host bits set"),
  celRule(
    `!isCIDR(self.cidr) || (${CEL_IPV6} ? !cidr('fe80::/10').containsCIDR(self.cidr) : !cidr('169.254.0.0/16').containsCIDR(self.cidr))`,
    "cidr must not be link-local",
  ),
  ...POOL_CONSTRAINTS.map((entry) => enforceable(constraint(entry))),
  celRule("self.cidr == oldSelf.cidr", "cidr cannot be changed"),
  celRule(
    "!has(oldSelf.blockSize) || (has(self.blockSize) && self.blockSize == oldSelf.blockSize)",
    "blockSize cannot be changed",
  ),
);

export const ipReservationSpec = object({
  reservedCIDRs: describe("Addresses that are never assigned automatically.", list(string(net))),
});

const ownerAttributes = v.nullable(record(string()));

/**
 * Marks fields as required in the CRD. Bulrush reports a missing field but still uses the resource, because other
 * writers may leave it unset. For example, Go clients write an empty list as null.
 */
function requiredByApi(fields: string[]): Check<JsonObject> {
  const violated = (spec: JsonObject) => fields.filter((name) => !isPresent(spec[name])).map((name) => [name]);
  return enforceable({
    ...constraint({ message: "Required field is missing", violated }),
    openApi: { required: fields },
  });
}

export const allocationsHaveOwners = inspect<{
  readonly allocations?: readonly (number | null)[];
  readonly attributes?: readonly unknown[];
}>(({ allocations, attributes }, report) => {
  for (const [ordinal, index] of allocations?.entries() ?? []) {
    if (index !== null && attributes?.[index] === undefined)
      report(`Expected null or the index of an attribute, found ${index}`, "allocations", ordinal);
  }
});

export const ipamBlockSpec = object(
  {
    cidr: required(string(cidr)),
    affinity: v.nullable(describe("The owner: host:<node> or virtual:<name>.", string())),
    affinityClaimTime: v.nullable(passThrough(timestamp)),
    allocations: describe(
      "For each address, an index into attributes, or null if it is free.",
      list(v.nullable(integer())),
    ),
    unallocated: describe("Ordinals of the free addresses, in assignment order.", list(integer())),
    attributes: list(
      object({
        handle_id: v.nullable(string()),
        secondary: ownerAttributes,
        alternate: ownerAttributes,
        alternateOwnerAttrs: ownerAttributes,
        releasedAt: v.nullable(string()),
      }),
    ),
    sequenceNumber: integer(),
    sequenceNumberForAllocation: record(integer()),
    deleted: boolean,
    strictAffinity: boolean,
  },
  requiredByApi(["cidr", "allocations", "unallocated", "attributes"]),
  allocationsHaveOwners,
);

export const ipamHandleSpec = object({
  handleID: required(string()),
  block: required(describe("The number of addresses in each block.", record(integer()))),
  deleted: boolean,
});

export const ipamConfigSpec = object({
  strictAffinity: required(describe("Forbid borrowing addresses from another host's block.", boolean)),
  autoAllocateBlocks: describe("Claim a new block when a host needs one.", refine(boolean, openApi({ default: true }))),
  maxBlocksPerHost: describe("The maximum number of blocks per host. 0 means no limit.", integer(0, 1_000_000)),
  ipCooldownSeconds: describe("How long an address stays unused after its release.", integer(0)),
  kubeVirtVMAddressPersistence: describe("Used only by Calico's IPAM plugin.", string()),
});

const affinityFields = {
  state: string(enforceable(among("pending", "confirmed", "pendingDeletion", ""))),
  node: required(string(nonEmpty)),
  type: string(),
  cidr: required(string(cidr)),
};

/**
 * The BlockAffinity spec. `deleted` may be a boolean or a string, because Calico's two API groups use different types.
 */
export const blockAffinitySpec = object(
  {
    ...affinityFields,
    deleted: refine(
      v.unknown(),
      enforceable(
        expect("true or false", (value) => typeof value === "boolean" || value === "true" || value === "false", {
          type: "boolean",
        }),
      ),
    ),
  },
  requiredByApi(["state", "node", "cidr"]),
);

export type BlockAffinitySpec = Infer<typeof blockAffinitySpec>;

export const legacyBlockAffinitySpec = object(
  { ...affinityFields, deleted: string() },
  requiredByApi(["state", "node", "cidr", "deleted"]),
);
