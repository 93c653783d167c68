import type { NftConnection } from "@bulrush/nftables";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { type BindingRecord, parseBindingRecord } from "../policy/render/binding-record.ts";
import { POD_SETS } from "../policy/render/workload-match.ts";
import type { Veth } from "./bindings.ts";
import type { HostLinks } from "./host-links.ts";

/** The state of pod discovery that an earlier run of the agent left in the ruleset. */
export interface PreviousRun {
  /** The recorded veth bindings, by endpoint digest. */
  readonly bindings: ReadonlyMap<string, BindingRecord>;
  /** Names of the veths and bridges that were known to carry pods. */
  readonly podInterfaces: ReadonlySet<string>;
}

/** Returns `undefined` if the ruleset shows no pod discovery. Throws an NftError if it cannot be read. */
export function readPreviousRun(nft: NftConnection): PreviousRun | undefined {
  const table = nft.readTable("ip", TABLE_NAME);
  const interfaces = table?.sets.get(POD_SETS.interfaces);
  if (table === undefined || interfaces === undefined) return undefined;
  const records = [...table.chains.values()]
    .flatMap(({ rules }) => rules)
    .flatMap(({ comment = "" }) => parseBindingRecord(comment) ?? []);
  return {
    bindings: new Map(records.map((record) => [record.digest, record])),
    podInterfaces: new Set([...interfaces.elements, ...records.map(({ veth }) => veth)]),
  };
}

/** Returns the recorded veth, or `undefined` if it no longer exists. */
export function restoreVeth({ mac, veth: name }: BindingRecord, links: HostLinks): Veth | undefined {
  const link = links.byName.get(name);
  if (link === undefined) return undefined;
  const bridge = links.bridgeOf(link)?.name;
  const isBridged = bridge !== undefined && mac !== undefined;
  return { index: link.index, name, attachment: isBridged ? { kind: "bridged", bridge, mac } : { kind: "routed" } };
}
