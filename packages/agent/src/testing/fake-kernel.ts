import { createDataplane } from "@bulrush/dataplane/testing";
import { FakeNft } from "@bulrush/nftables/testing";
import type { StartDataplane } from "./agent-rig.ts";

/** A fake kernel without interfaces, whose nftables state survives dataplane restarts. */
export class FakeKernel {
  readonly nft: FakeNft = new FakeNft();

  readonly start: StartDataplane = (config, events, clock) =>
    Promise.resolve(
      createDataplane({
        config,
        kernel: {
          nft: this.nft,
          routes: {
            link: () => undefined,
            links: () => [],
            vethPeer: () => undefined,
            addresses: () => [],
            routes: () => [],
            lookupRoute: () => undefined,
            neighbors: () => [],
            routesInParts: () => [],
            neighborsInParts: () => [],
            rules: () => [],
            qdiscs: () => [],
            ingressFilters: () => [],
            apply: () => [],
            close: () => {},
          },
          conntrack: { *addresses() {}, *flowsOf() {}, forEachFlow() {} },
          files: { read: () => undefined, list: () => [], write: () => {}, remove: () => {} },
          sysctls: { read: () => "0", write: () => {} },
          openNftWatch: () => ({ pause: () => {}, resume: () => {}, close: () => Promise.resolve() }),
          openMonitor: () => ({ close: () => Promise.resolve() }),
          close: () => {},
        },
        clock,
        random: () => 0,
        events,
      }),
    );

  /** Returns the sorted elements of the IPv4 table's sets, apart from those of the connection recheck. */
  members(): string[] {
    const table = this.nft.readTable("ip", "calico");
    const sets = [...(table?.sets.values() ?? [])].filter(({ name }) => !name.startsWith("conn-"));
    return sets.flatMap((set) => [...set.elements]).toSorted();
  }

  /** Returns the sorted names of the IPv4 table's chains whose name contains `text`. */
  chains(text: string): string[] {
    const table = this.nft.readTable("ip", "calico");
    return [...(table?.chains.keys() ?? [])].filter((name) => name.includes(text)).toSorted();
  }
}
