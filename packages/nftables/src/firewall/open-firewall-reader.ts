import {
  AttributeReader,
  hasErrno,
  type MessageReader,
  type MessageWriter,
  NETLINK_NETFILTER,
  NetlinkSocket,
  readLegacyTable,
  writeNfgen,
} from "@bulrush/netlink";
import type { DecodedExpression } from "../expression/expression.ts";
import { closing } from "@bulrush/base";
import { dump } from "../kernel/dump.ts";
import { hasHook, readChain, writeChain } from "../object/chain-codec.ts";
import { type KernelElement, readElements, writeElements, writeElementsHeader } from "../object/element-codec.ts";
import { readRule, writeRuleRef } from "../object/rule-codec.ts";
import { readSet, writeSetRef } from "../object/set-codec.ts";
import { readIsDormant, writeTable } from "../object/table-codec.ts";
import { FAMILY_NUMBER, NFT_MSG } from "../wire/message-type.ts";
import type { FirewallHook, FirewallRule, FirewallChain, FirewallChainRef } from "./firewall-chain.ts";
import { legacyChain } from "./legacy-chain.ts";

/** Read-only access to the firewall chains of a network namespace. Calls are synchronous and throw NetlinkError. */
export interface FirewallReader {
  /**
   * Lists the nftables chains on the given hooks (default: forward). The kernel cannot filter by hook, so the cost
   * grows with the total number of chains. Each part covers one datagram, so that the caller can do other work in
   * between. A chain can be missed if others are deleted meanwhile.
   */
  listInParts(hooks?: readonly FirewallHook[]): Iterable<FirewallChainRef[]>;
  /**
   * Reads an nftables base chain. Returns undefined if the chain does not exist, is on another hook, or is
   * in a dormant table.
   */
  read(chain: FirewallChainRef): FirewallChain | undefined;
  /** Returns the base chains of iptables-legacy on the given hooks (default: forward). */
  readLegacy(hooks?: readonly FirewallHook[]): FirewallChain[];
  close(): void;
}

/** Opens a reader for the calling thread's network namespace. The caller closes it. */
export function openFirewallReader(): FirewallReader {
  const socket = NetlinkSocket.open(NETLINK_NETFILTER);
  return {
    listInParts,
    read: (chain) => readFirewallChain(socket, chain),
    readLegacy: (hooks = ["forward"]) =>
      ([4, 6] as const).flatMap((family) =>
        (["filter", "mangle"] as const).flatMap((name) => {
          const table = readLegacyTable(family, name);
          if (table === undefined) return [];
          return hooks.map((hook) => {
            const chain = legacyChain(family, name, hook, table);
            return { ...chain, rules: cached((other) => chain.rules(other)) };
          });
        }),
      ),
    close: () => socket.close(),
  };
}

function* listInParts(hooks: readonly FirewallHook[] = ["forward"]): Generator<FirewallChainRef[]> {
  using socket = closing(NetlinkSocket.open(NETLINK_NETFILTER));
  for (const family of ["ip", "ip6", "inet"] as const)
    yield* socket.dumpInParts(
      "List chains",
      NFT_MSG.GETCHAIN,
      (writer) => writeNfgen(writer, FAMILY_NUMBER[family]),
      (message) => {
        if (!hasHook(message)) return undefined;
        const { table, name, base } = readChain(message, family);
        const hook = hooks.find((wanted) => wanted === base?.hook);
        return hook && { family, table, hook, name };
      },
    );
}

type Build = (writer: MessageWriter) => void;

function readFirewallChain(
  socket: NetlinkSocket,
  { family, table, hook, name }: FirewallChainRef,
): FirewallChain | undefined {
  const op = `Read table ${family} ${table}`;
  const inFamily =
    (build: Build): Build =>
    (writer) => {
      writeNfgen(writer, FAMILY_NUMBER[family]);
      build(writer);
    };
  function get<T>(type: number, build: Build, decode: (message: MessageReader) => T): T | undefined {
    return socket.get(op, type, inFamily(build), decode, ["ENOENT"]);
  }
  function getElement(set: string, element: KernelElement): KernelElement | undefined {
    const build: Build = (writer) => {
      writeElementsHeader(writer, table, set);
      writeElements(writer, [element], 0);
    };
    try {
      return get(NFT_MSG.GETSETELEM, build, (message) => readElements(message)[0]);
    } catch (error) {
      // Kernels before 5.13 have no catch-all elements.
      if (element.catchall !== true || !hasErrno(error, "EINVAL", "EOPNOTSUPP")) throw error;
      return undefined;
    }
  }

  const base = get(
    NFT_MSG.GETCHAIN,
    (writer) => writeChain(writer, family, table, name),
    (message) => readChain(message, family).base,
  );
  if (base?.hook !== hook) return undefined;
  if (get(NFT_MSG.GETTABLE, (writer) => writeTable(writer, table), readIsDormant) !== false) return undefined;
  const keyBytes = cached((set) => get(NFT_MSG.GETSET, (writer) => writeSetRef(writer, table, set), readSet)?.keyBytes);
  const catchAll = cached((set) => getElement(set, { key: new Uint8Array(0), end: false, catchall: true }));
  return {
    backend: "nftables",
    family,
    table,
    hook,
    name,
    policy: base.policy,
    rules: cached((chain) =>
      dump(
        socket,
        op,
        NFT_MSG.GETRULE,
        FAMILY_NUMBER[family],
        (writer) => writeRuleRef(writer, { table, chain }),
        (message) => readRule(message).expressions.map(decodeExtension),
      ),
    ),
    // Ask the kernel for the one element instead of dumping the set, so that sets of any size and type work.
    lookup(set, keyOf) {
      const bytes = keyBytes(set);
      const key = bytes === undefined ? undefined : keyOf(bytes);
      return key === undefined ? "unknown" : (getElement(set, { key, end: false }) ?? catchAll(set) ?? "absent");
    },
  };
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_match_attributes, nft_target_attributes. */
const NFTA_XT = { NAME: 1, REVISION: 2, INFO: 3 } as const;

function decodeExtension({ expression }: DecodedExpression): FirewallRule[number] {
  if (expression.name !== "unknown") return expression;
  const { kernelName: name, data } = expression;
  if (name !== "match" && name !== "target") return expression;
  const attributes = new AttributeReader(new DataView(data.buffer, data.byteOffset, data.length), 0, data.length);
  return {
    name,
    extension: attributes.find(NFTA_XT.NAME)?.string() ?? "",
    revision: attributes.find(NFTA_XT.REVISION)?.u32be() ?? 0,
    info: Buffer.from(attributes.find(NFTA_XT.INFO)?.bytes() ?? []),
  };
}

function cached<T>(read: (name: string) => T): (name: string) => T {
  const values = new Map<string, T>();
  return (name) => {
    if (!values.has(name)) values.set(name, read(name));
    return values.get(name) as T;
  };
}
