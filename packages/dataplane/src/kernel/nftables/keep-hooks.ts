/**
 * When any netfilter hook is unregistered, the kernel drops the packets in every NFQUEUE of the network namespace
 * (nf_queue_nf_hook_drop), such as the first packets of starting pods and DNS lookups. The plans of this module
 * therefore empty a base chain that is no longer needed, and never delete it or its table. An empty base chain is not
 * drift, so it stays until cleanup or a reboot.
 */
import {
  type ChainState,
  planTable,
  type TableReadback,
  type TableRef,
  type TableState,
  Transaction,
} from "@bulrush/nftables";

/**
 * The kernel keeps the conntrack and defragmentation hooks of an IP family only while some rule uses conntrack. The
 * policy tables always do, but without `Ipv6Support`, an inet table can have the last such rule for IPv6. Each inet table
 * therefore has this chain, which no packet reaches.
 */
const KEEP_CONNTRACK: ChainState = {
  name: "cali-keep-conntrack",
  rules: [
    {
      statements: [{ kind: "match", left: { kind: "ct", key: "mark" }, op: "==", right: { kind: "value", value: 0 } }],
    },
  ],
};

/** Plans the creation of a table. It also succeeds if the table exists, as after {@link planEmptying}. */
export function planCreation({ family, name }: TableRef): Transaction {
  const table = { family, name };
  const transaction = new Transaction().addTable(table);
  if (family !== "inet") return transaction;
  transaction.addChain(table, KEEP_CONNTRACK.name).flushChain(table, KEEP_CONNTRACK.name);
  for (const rule of KEEP_CONNTRACK.rules) transaction.addRule(table, KEEP_CONNTRACK.name, rule);
  return transaction;
}

/** Plans the change from the last written state of some of a table's objects to their desired state. */
export function planUpdate(desired: TableState, written: TableState): Transaction {
  const chains = new Map([...desired.chains, ...unusedHooks(desired, written)]);
  return planTable({ ...desired, chains }, written);
}

/**
 * Plans the change from a table as the kernel has it, if it does, to the desired one. If a base chain must move to
 * another hook or priority, as in a takeover from Felix, the loss is unavoidable and the unused base chains are deleted.
 * A dormant table also loses its resolved addresses.
 */
export function planSync(desired: TableState, actual: TableReadback | undefined): Transaction {
  const kept = actual === undefined || movesHook(desired, actual) ? [] : unusedHooks(desired, actual);
  const chains = new Map([...desired.chains, ...kept]);
  if (desired.family === "inet") chains.set(KEEP_CONNTRACK.name, KEEP_CONNTRACK);
  const transaction = actual?.dormant ? planDomainSetFlush(actual) : new Transaction();
  return planTable({ ...desired, chains }, actual, transaction);
}

/**
 * Plans to empty the domain name set, which is the only set with timeouts. A dormant table receives no updates, so its
 * set can have the addresses of a deleted pod. An active standby table acknowledges such a deletion, so the agent sees
 * no error.
 */
function planDomainSetFlush({ family, name, sets }: TableReadback): Transaction {
  const transaction = new Transaction();
  for (const set of sets.values()) if (set.timeout) transaction.flushSet({ family, name }, set.name);
  return transaction;
}

/** Plans the removal of everything in a table that affects packets. The plan is empty if there is nothing to remove. */
export function planEmptying(actual: TableReadback | undefined): Transaction {
  if (actual === undefined) return new Transaction();
  const { family, name } = actual;
  // A dormant table has no hooks.
  if (actual.dormant) return new Transaction().deleteTable({ family, name });
  return planSync({ family, name, chains: new Map(), sets: new Map(), maps: new Map() }, actual);
}

/** Returns an empty version of each base chain that `current` has and `desired` does not, by name. */
function unusedHooks(desired: TableState, current: TableState | TableReadback): Map<string, ChainState> {
  const unused = new Map<string, ChainState>();
  for (const { base, name } of current.chains.values())
    if (base !== undefined && !desired.chains.has(name))
      unused.set(name, { name, base: { ...base, policy: "accept" }, rules: [] });
  return unused;
}

function movesHook(desired: TableState, actual: TableReadback): boolean {
  return actual.chains.values().some(({ base, name }) => {
    const wanted = desired.chains.get(name)?.base;
    if (base === undefined || wanted === undefined) return false;
    return base.type !== wanted.type || base.hook !== wanted.hook || base.priority !== wanted.priority;
  });
}
