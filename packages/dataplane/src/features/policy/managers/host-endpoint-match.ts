import { compareStrings } from "@bulrush/base";
import { canonicalAddress } from "@bulrush/ip";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import { isValidInterfaceName } from "../../../kernel/interface-names.ts";
import type { Interface } from "../../../kernel/interfaces.ts";
import { LOOPBACK } from "../../../kernel/uplinks.ts";

/** The assignment of host endpoints to interfaces. */
export interface InterfaceAssignment {
  /** Host endpoint IDs by interface name. */
  readonly byInterface: ReadonlyMap<string, string>;
  /** ID of the wildcard (`*`) host endpoint, which covers the interfaces without their own, except loopback. */
  readonly wildcard: string | undefined;
}

/**
 * Matches host endpoints to interfaces. An endpoint with an interface name matches by name only, even before the
 * interface exists, so the interface is never unprotected. An alternative name matches once an interface has it.
 * An endpoint without a name matches every interface that has
 * one of its expected addresses. Invalid names are ignored. If several endpoints match an interface, the lowest ID
 * wins.
 *
 * @param previous The last result's `byInterface`. While no interface has its addresses, an endpoint without a name
 *   keeps the interfaces that no other endpoint matches. They are then protected before DHCP assigns the address.
 */
export function matchHostEndpoints(
  endpoints: ReadonlyMap<string, DataplaneHostEndpoint>,
  interfaces: Iterable<Interface>,
  previous: InterfaceAssignment["byInterface"] = new Map(),
): InterfaceAssignment {
  const sortedInterfaces = [...interfaces].sort((a, b) => compareStrings(a.name, b.name));
  const byInterface = new Map<string, string>();
  let wildcard: string | undefined;
  for (const [id, endpoint] of [...endpoints].sort(([a], [b]) => compareStrings(a, b))) {
    if (endpoint.name === "*") wildcard ??= id;
    else {
      for (const name of interfacesOf(endpoint, sortedInterfaces))
        if (isValidInterfaceName(name) && !byInterface.has(name)) byInterface.set(name, id);
    }
  }
  for (const [name, id] of previous) {
    const endpoint = endpoints.get(id);
    if (endpoint?.name !== "" || byInterface.has(name) || !isValidInterfaceName(name) || name === LOOPBACK) continue;
    if (interfacesOf(endpoint, sortedInterfaces).length === 0) byInterface.set(name, id);
  }
  return { byInterface, wildcard };
}

/** Returns the name of the endpoint's interface, or else those of the interfaces that have one of its expected addresses. */
export function interfacesOf(endpoint: DataplaneHostEndpoint, interfaces: readonly Interface[]): string[] {
  if (endpoint.name === "") {
    const names = withExpectedAddress(endpoint, interfaces).map(({ name }) => name);
    // Packets to an address on loopback arrive elsewhere, so rules there would only cut the host off from itself.
    return names.filter((name) => name !== LOOPBACK);
  }
  // Rules compare only an interface's primary name.
  const link = interfaces.find(({ altNames }) => altNames?.includes(endpoint.name));
  return [link?.name ?? endpoint.name];
}

/** Returns the interfaces that have one of the endpoint's expected addresses. */
export function withExpectedAddress(endpoint: DataplaneHostEndpoint, interfaces: readonly Interface[]): Interface[] {
  const expected = [...endpoint.expected_ipv4_addrs, ...endpoint.expected_ipv6_addrs].map(
    (text) => canonicalAddress(text) ?? text,
  );
  return interfaces.filter(({ addresses }) => expected.some((address) => addresses.has(address)));
}

/** Returns true if a host endpoint covers any interface. */
export function hasInterfaces({ byInterface, wildcard }: InterfaceAssignment): boolean {
  return byInterface.size > 0 || wildcard !== undefined;
}
