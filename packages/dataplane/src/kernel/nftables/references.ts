import { memoize, unreachable } from "@bulrush/base";
import type { ChainState, Statement, Verdict } from "@bulrush/nftables";

/** Identifies an object in a table by kind and name, such as "chain filter-cali-INPUT" or "set cali40s-...". */
export type ObjectKey = string;

/** Maximum number of cached {@link ObjectKey} strings per kind of nftables object. A full cache is cleared. */
const MAX_CACHED_KEYS = 16_384;

/** Returns a memoized key builder, so that each key string is concatenated and hashed only once. */
function createKeyBuilder(kind: "chain" | "set" | "map"): (name: string) => ObjectKey {
  return memoize(MAX_CACHED_KEYS, (name: string) => `${kind} ${name}`);
}

export const chainKey: (name: string) => ObjectKey = createKeyBuilder("chain");
export const setKey: (name: string) => ObjectKey = createKeyBuilder("set");
export const mapKey: (name: string) => ObjectKey = createKeyBuilder("map");

/** Returns the keys of the chains, sets and maps that a chain's rules reference. */
export function chainReferences(chain: ChainState): Set<ObjectKey> {
  const keys = new Set<ObjectKey>();
  for (const { statements } of chain.rules) for (const statement of statements) addReference(statement, keys);
  return keys;
}

/** Returns the key of the chain that a verdict leads to, if any. */
export function verdictTarget(verdict: Verdict | undefined): ObjectKey | undefined {
  return verdict?.kind === "jump" || verdict?.kind === "goto" ? chainKey(verdict.chain) : undefined;
}

function addReference(statement: Statement, keys: Set<ObjectKey>): void {
  switch (statement.kind) {
    case "match":
      if (statement.right.kind === "set") keys.add(setKey(statement.right.name));
      return;
    case "verdict": {
      const target = verdictTarget(statement.verdict);
      if (target !== undefined) keys.add(target);
      return;
    }
    case "vmap":
      keys.add(mapKey(statement.map));
      return;
    case "update-set":
      keys.add(setKey(statement.set));
      return;
    case "connlimit":
    case "counter":
    case "limit":
    case "log":
    case "masquerade":
    case "nat":
    case "nflog":
    case "notrack":
    case "queue":
    case "reject":
    case "restore-destination":
    case "set-reset-flag":
    case "set-dscp":
    case "set-mark":
    case "set-priority":
    case "xt-udp":
      return;
    default:
      unreachable(statement);
  }
}
