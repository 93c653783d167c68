import { type MessageReader, type MessageWriter, NFGEN_BYTES } from "@bulrush/netlink";
import { invalid } from "../invalid.ts";
import type { BaseChain, TableFamily } from "../state.ts";

/** Constants from linux/netfilter/nf_tables.h: enum nft_chain_attributes, nft_hook_attributes. */
const NFTA_CHAIN = { TABLE: 1, NAME: 3, HOOK: 4, POLICY: 5, TYPE: 7 } as const;
const NFTA_HOOK = { NUM: 1, PRIORITY: 2 } as const;

type Hook = BaseChain["hook"];
/** Names for the kernel's `enum nf_inet_hooks`, indexed by value. */
const IP_HOOKS: readonly Hook[] = ["prerouting", "input", "forward", "output", "postrouting"];
/** The hooks of the arp family, indexed by their kernel values (NF_ARP_IN, NF_ARP_OUT). */
const ARP_HOOKS: readonly Hook[] = ["input", "output"];
/** Base chain policies, indexed by their kernel values (NF_DROP, NF_ACCEPT). */
const POLICIES: readonly BaseChain["policy"][] = ["drop", "accept"];
const TYPES: readonly BaseChain["type"][] = ["filter", "nat", "route"];

export function writeChain(
  writer: MessageWriter,
  family: TableFamily,
  table: string,
  name: string,
  base?: BaseChain,
): void {
  writer.attrString(NFTA_CHAIN.TABLE, table);
  writer.attrString(NFTA_CHAIN.NAME, name);
  if (base === undefined) return;
  const hooks = family === "arp" ? ARP_HOOKS : IP_HOOKS;
  const number = hooks.indexOf(base.hook);
  if (number < 0) throw invalid(`chain: the ${family} family has no hook`, base.hook);
  const hook = writer.nest(NFTA_CHAIN.HOOK);
  writer.attrU32be(NFTA_HOOK.NUM, number);
  writer.attrU32be(NFTA_HOOK.PRIORITY, base.priority >>> 0);
  writer.endNest(hook);
  writer.attrU32be(NFTA_CHAIN.POLICY, POLICIES.indexOf(base.policy));
  writer.attrString(NFTA_CHAIN.TYPE, base.type);
}

interface DecodedChain {
  readonly table: string;
  readonly name: string;
  readonly base: BaseChain | undefined;
}

/** Decodes a chain. A base chain on an unsupported hook, such as ingress, is returned without `base`. */
export function readChain(message: MessageReader, family: TableFamily): DecodedChain {
  const attributes = message.attributes(NFGEN_BYTES);
  const hookAttributes = attributes.find(NFTA_CHAIN.HOOK)?.nested();
  const hook = (family === "arp" ? ARP_HOOKS : IP_HOOKS)[hookAttributes?.find(NFTA_HOOK.NUM)?.u32be() ?? -1];
  const priority = (hookAttributes?.find(NFTA_HOOK.PRIORITY)?.u32be() ?? 0) | 0;
  const policy = POLICIES[attributes.find(NFTA_CHAIN.POLICY)?.u32be() ?? -1] ?? "accept";
  const typeName = attributes.find(NFTA_CHAIN.TYPE)?.string();
  const type = TYPES.find((known) => known === typeName);
  return {
    table: attributes.find(NFTA_CHAIN.TABLE)?.string() ?? "",
    name: attributes.find(NFTA_CHAIN.NAME)?.string() ?? "",
    base: hook && type && { type, hook, priority, policy },
  };
}

/** Returns whether a chain has a hook. This is much cheaper than {@link readChain}. */
export function hasHook(message: MessageReader): boolean {
  return message.attributes(NFGEN_BYTES).find(NFTA_CHAIN.HOOK) !== undefined;
}
