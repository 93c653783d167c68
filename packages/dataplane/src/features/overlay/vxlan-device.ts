import type { Family } from "@bulrush/ip";
import type { InterfaceAddress, Link, RouteOperation, VxlanLink } from "@bulrush/netlink";
import { planAddresses, planLink } from "../../kernel/plan-device.ts";

/** The desired state of a VXLAN device, including this node's tunnel address. */
export interface VxlanDevice extends VxlanLink {
  readonly name: string;
  readonly mac: string;
  readonly mtu: number;
  readonly local: string;
  /** Index of the interface that has the `local` address. Omitted for the loopback device, which cannot transmit. */
  readonly parent?: number;
  /** The tunnel IP address, without a prefix length. */
  readonly address: string;
}

/** Operations that create or adjust a VXLAN device. After a `create` plan, plan again to assign the address. */
export type DevicePlan =
  | { readonly kind: "create"; readonly operations: readonly RouteOperation[] }
  | { readonly kind: "adjust"; readonly operations: readonly RouteOperation[]; readonly index: number };

/**
 * Plans the operations that bring a VXLAN device to its desired state. The device is recreated if it differs in
 * anything but MTU, link state or tunnel address.
 *
 *     missing ──create──> exists ──adjust MTU, link state, address──> in sync
 *        ^                  │ different kind, VNI, port, local address, parent, MAC or mode
 *        └────delete────────┘
 */
export function planVxlanDevice(
  desired: VxlanDevice,
  link: Link | undefined,
  addresses: readonly InterfaceAddress[],
  family: Family,
): DevicePlan {
  const { address, ...vxlan } = desired;
  if (link === undefined || !isCompatible(desired, link)) {
    const create: RouteOperation = { kind: "add-vxlan", vxlan: { ...vxlan, up: true } };
    return {
      kind: "create",
      operations: link === undefined ? [create] : [{ kind: "delete-link", link: link.name }, create],
    };
  }
  const operations = [...planLink(link, desired.mtu), ...planAddresses(link.index, address, addresses, family)];
  return { kind: "adjust", operations, index: link.index };
}

function isCompatible(desired: VxlanDevice, { mac, vxlan }: Link): boolean {
  return (
    vxlan !== undefined &&
    mac === desired.mac &&
    vxlan.vni === desired.vni &&
    vxlan.port === desired.port &&
    vxlan.local === desired.local &&
    vxlan.parent === desired.parent &&
    vxlan.group === undefined &&
    !vxlan.external &&
    !vxlan.gbp &&
    !vxlan.l2miss
  );
}
