import {
  type ChainState,
  failedWith,
  type NftConnection,
  planTable,
  type Statement,
  type TableState,
} from "@bulrush/nftables";
import { statementNeeds } from "../../config/kernel-features.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { secondVethCidrs } from "../../kernel/interface-names.ts";
import { planEmptying, planSync } from "../../kernel/nftables/keep-hooks.ts";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { dropAs, dropChain } from "./render/named-drop.ts";
import {
  ACCEPT,
  address,
  equals,
  established,
  icmpv6Types,
  inInterfaces,
  inNet,
  meta,
  outInterfaces,
  type Side,
  verdict,
} from "./render/statements.ts";

export const STARTUP_TABLE: string = `${TABLE_NAME}-startup`;
const DROP_CHAIN = dropChain("startup-block");
const TABLE = { family: "inet", name: STARTUP_TABLE } as const;
/** Neighbor solicitation and advertisement (RFC 4861), which established IPv6 connections need. */
const NEIGHBOR_DISCOVERY = [135, 136];

/** The interface prefixes and pod CIDRs that identify local workload traffic before any endpoint is known. */
export interface WorkloadScope {
  readonly interfacePrefixes: readonly string[];
  readonly podCidrs: readonly string[];
}

/**
 * Drops new connections from and to local workloads until the dataplane has programmed policy. Connections that the
 * host opens are not affected, unless the kernel lacks a required feature. Idempotent.
 *
 * @throws NftError if the scope is invalid or the kernel rejects the rules.
 */
export function blockWorkloads(nft: NftConnection, { interfacePrefixes, podCidrs }: WorkloadScope): void {
  const cidrs = [...podCidrs, ...secondVethCidrs(interfacePrefixes)];
  const drop = (side: Side): Statement[][] =>
    [
      ...interfacePrefixes.map(side === "src" ? inInterfaces : outInterfaces),
      ...cidrs.map((cidr) => inNet(address(side, cidr.includes(":") ? 6 : 4), cidr)),
    ].map((match) => [match, ...dropAs("startup-block")]);
  const accept = [[established()], [equals(meta("iifname"), "lo")], icmpv6Types(NEIGHBOR_DISCOVERY)].map((matches) => [
    ...matches,
    verdict(ACCEPT),
  ]);
  const chain = (hook: "input" | "forward" | "postrouting", drops: Statement[][]): ChainState => ({
    name: hook,
    base: { type: "filter", hook, priority: 0, policy: "accept" },
    rules: [...accept, ...drops].map((statements) => ({ statements })),
  });
  const chains = [
    DROP_CHAIN,
    chain("input", drop("src")),
    chain("forward", [...drop("src"), ...drop("dst")]),
    // IPVS relays packets past the forward hook. Unlike the host's own packets, they have an input interface.
    chain("postrouting", [[equals(meta("iif"), 0), verdict(ACCEPT)], ...drop("dst")]),
  ];
  const actual = nft.readTable(TABLE.family, TABLE.name);
  try {
    nft.run(planSync(tableOf(chains), actual));
  } catch (error) {
    const lacksFeature = failedWith(error, "ENOENT") || failedWith(error, "EOPNOTSUPP");
    if (!lacksFeature) throw error;
    // A host that relies on policy must also fail closed after a reboot into a kernel that cannot enforce it.
    // Use `planTable`, because `planSync` adds a rule that keeps conntrack's hooks, which this kernel may refuse.
    nft.run(planTable(tableOf(chains.map(withoutConntrackOrCounters)), actual));
  }
}

function tableOf(chains: readonly ChainState[]): TableState {
  const byName = new Map(chains.map((chain) => [chain.name, chain]));
  return { ...TABLE, chains: byName, sets: new Map(), maps: new Map() };
}

/** Returns a chain of the startup block that also drops established connections, and counts nothing. */
function withoutConntrackOrCounters(chain: ChainState): ChainState {
  const usesConntrack = (statement: Statement): boolean => statementNeeds(statement, TABLE.family) === "conntrack";
  const rules = chain.rules
    .filter(({ statements }) => !statements.some(usesConntrack))
    .map(({ statements }) => ({ statements: statements.filter(({ kind }) => kind !== "counter") }));
  return { ...chain, rules };
}

/** Removes the rules of a table of the inet family that stood in for policy, once. Must run after policy is programmed. */
export class TemporaryRulesRemoval implements Reconciler {
  readonly #name: string;
  #isDone = false;

  constructor(name: string) {
    this.#name = name;
  }

  apply(context: ApplyContext): void {
    if (this.#isDone) return;
    const { nft } = context.kernel;
    try {
      const exists = nft.tables().some(({ family, name }) => family === "inet" && name === this.#name);
      const removal = planEmptying(exists ? nft.readTable("inet", this.#name) : undefined);
      if (!removal.isEmpty) {
        // A packet that passed the policy tables before they had rules must still meet this table's.
        nft.waitForPackets();
        nft.run(removal);
      }
      this.#isDone = true;
    } catch (error) {
      context.fail(`empty the nftables table ${this.#name}`, error);
    }
  }
}
