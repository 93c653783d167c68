import type { NftConnection } from "@bulrush/nftables";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { type BindingRecord, parseBindingRecord } from "../policy/render/binding-record.ts";
import { POD_SETS } from "../policy/render/workload-match.ts";
import type { Veth } from "./bindings.ts";
import type { HostLinks } from "./host-links.ts";

/** The state of pod discovery that an earlier run of the agent left in the ruleset. */
export interface PreviousRun {
  /** The veth that was recorded for each endpoint, keyed by a hash of the endpoint's ID and addresses. */
  readonly bindings: ReadonlyMap<string, BindingRecord>;
  /** Names of the veths and bridges that were known to carry pods. */
  readonly podInterfaces: ReadonlySet<string>;
}

/**
 * Reads the pod discovery state that the agent's previous run stored in the nftables ruleset. Returns `undefined` if
 * there is none. Throws if the kernel refuses the read, but not because of concurrent commits.
 */
export function readPreviousRun(nft: NftConnection): PreviousRun | undefined {
  const interfaces = nft.setElements("ip", TABLE_NAME, POD_SETS.interfaces);
  if (interfaces === undefined) return undefined;
  const records = nft.rules("ip", TABLE_NAME).flatMap(({ comment = "" }) => parseBindingRecord(comment) ?? []);
  return {
    bindings: new Map(records.map((record) => [record.digest, record])),
    podInterfaces: new Set([...interfaces, ...records.map(({ veth }) => veth)]),
  };
}

/** Returns the veth that the agent's previous run recorded for a pod, or `undefined` if it no longer exists. */
export function restoreVeth({ mac, veth: name }: BindingRecord, links: HostLinks): Veth | undefined {
  const link = links.byName.get(name);
  if (link === undefined) return undefined;
  const bridge = links.bridgeOf(link)?.name;
  const isBridged = bridge !== undefined && mac !== undefined;
  return { index: link.index, name, attachment: isBridged ? { kind: "bridged", bridge, mac } : { kind: "routed" } };
}
