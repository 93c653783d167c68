/**
 * The IP hooks see a packet on the device that routes it: a bridge, a bond or a VLAN, and not the NIC below that. Rules
 * for the NIC then match nothing, although it exists and carries the traffic.
 */
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import type { Interface, Interfaces } from "../../kernel/interfaces.ts";
import { transmits } from "../../kernel/uplinks.ts";
import { withExpectedAddress } from "../policy/managers/host-endpoint-match.ts";

export interface Bypass {
  /** Completes the sentence "The policy is not enforced, because ...". */
  readonly cause: string;
  /** The interface on which the IP hooks see the endpoint's traffic, if that is known. */
  readonly seenOn?: string;
}

/** Returns why the IP hooks do not see an endpoint's traffic on `link`, or undefined if they do. */
export function findBypass(
  endpoint: DataplaneHostEndpoint,
  link: Interface,
  interfaces: Interfaces,
): Bypass | undefined {
  if (link.isDummy === true) return { cause: `no packet arrives on the dummy interface ${link.name}` };
  const others = [...interfaces.all()].filter((other) => other !== link && transmits(other));
  const [holder] = withExpectedAddress(endpoint, others);
  const master = interfaces.byIndex(link.master ?? 0);
  if (master !== undefined)
    return {
      cause: `interface ${link.name} is a port of ${master.name}`,
      seenOn: topDevice(holder ?? master, interfaces).name,
    };
  if (holder === undefined || hasRoutableAddress(link)) return undefined;
  return {
    cause: `interface ${link.name} has no address, and ${holder.name} has the expected one`,
    seenOn: topDevice(holder, interfaces).name,
  };
}

/** The kernel gives every interface that is up an IPv6 link-local address. */
function hasRoutableAddress({ addresses }: Interface): boolean {
  return addresses.values().some((address) => !address.startsWith("fe80:"));
}

/** Follows ports to their device, as from a NIC through a bond to a bridge. */
function topDevice(link: Interface, interfaces: Interfaces): Interface {
  // While events are pending, the cache can have a cycle that the kernel never had. A set visits each device once.
  const chain = new Set([link]);
  for (const { master = 0 } of chain) chain.add(interfaces.byIndex(master) ?? link);
  return [...chain].at(-1) ?? link;
}
