import { containsAddress, parseAddress } from "@bulrush/ip";
import type { AddressAssignment } from "./block.ts";
import type { AddressPool } from "./eligible-pools.ts";
import { tunnelAttributes, tunnelHandle, type AddressedTunnel } from "./tunnel-kind.ts";

/** The inputs for planning one tunnel device's address. */
export interface TunnelAddressState {
  readonly kind: AddressedTunnel;
  readonly node: string;
  readonly pools: readonly Pick<AddressPool, "cidr">[];
  /** The tunnel address in the Node resource, or "" if unset. */
  readonly address: string;
  /** The IPAM assignment of the tunnel address, or undefined if it is unassigned. */
  readonly assignment: AddressAssignment | undefined;
}

/**
 * How to release the previous tunnel address.
 * - `handle`: release all addresses of the device's handle.
 * - `address`: release only the address in the Node resource.
 * - `handle-else-address`: release by handle, or by address if the handle does not exist.
 */
type TunnelRelease = "none" | "handle" | "handle-else-address" | "address";

/**
 * The action for a tunnel address. `clear` removes the address from the Node. `reclaim` records the device as the
 * owner of its current address, or assigns a new address if another owner took it first.
 */
export type TunnelPlan =
  | { readonly action: "keep" }
  | { readonly action: "reclaim" }
  | { readonly action: "clear" | "assign"; readonly release: TunnelRelease };

/**
 * Decides whether to keep, reclaim, assign or clear a tunnel device's address. Performs no I/O.
 *
 * | Eligible pools | IPAM state of the Node's address | Plan |
 * |---|---|---|
 * | none | no owner, or the device's handle | release by handle or else by address, clear |
 * | none | any other | release by handle, clear |
 * | some | unset or unassigned | release by handle, assign |
 * | some | owned by the device, in an eligible pool | keep |
 * | some | no owner, in an eligible pool | reclaim |
 * | some | no owner or owned by the device, in no eligible pool | release, assign |
 * | some | another owner, such as a pod | assign |
 *
 * An assigned address has no owner if it has no attributes, and either no handle or the device's handle. It would leak
 * if it were not reclaimed or released.
 */
export function planTunnelAddress({ kind, node, pools, address, assignment }: TunnelAddressState): TunnelPlan {
  const handle = tunnelHandle(kind, node);
  const hasNoOwner = assignment?.attributes.size === 0 && (assignment.handle === "" || assignment.handle === handle);
  if (pools.length === 0) {
    const isReleasable = hasNoOwner || assignment?.handle === handle;
    return { action: "clear", release: isReleasable ? "handle-else-address" : "handle" };
  }
  if (assignment === undefined) return { action: "assign", release: "handle" };
  const parsed = parseAddress(address);
  const isInPool = parsed !== undefined && pools.some(({ cidr }) => containsAddress(cidr, parsed));
  if (hasNoOwner) return isInPool ? { action: "reclaim" } : { action: "assign", release: "address" };
  const expected = Object.entries(tunnelAttributes(kind, node));
  if (!expected.every(([name, value]) => assignment.attributes.get(name) === value))
    return { action: "assign", release: "none" };
  return isInPool ? { action: "keep" } : { action: "assign", release: "handle-else-address" };
}
