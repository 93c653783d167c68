import type { ConntrackFlow } from "@bulrush/netlink";
import type { FakeHost } from "./fake-host.ts";

/** Returns the sorted elements of an IPv4 set of the blocklist. */
export function blocklistElements({ nft }: Pick<FakeHost, "nft">, set = "blocked-flows"): string[] {
  return [...(nft.readTable("ip", "calico-blocklist")?.sets.get(set)?.elements ?? [])].sort();
}

/** Returns the IPv4 flows that can carry data: conntrack has them, and the blocklist does not. */
export function passingFlows(host: Pick<FakeHost, "flows" | "nft">): ConntrackFlow[] {
  const blocked = new Set(blocklistElements(host));
  return host.flows.tracked.filter(({ original, protocol, reply }) => {
    const fields = [
      protocol === 6 ? "tcp" : "udp",
      original.source,
      original.sourcePort,
      reply.source,
      reply.sourcePort,
    ];
    return !blocked.has(fields.join(" . "));
  });
}
