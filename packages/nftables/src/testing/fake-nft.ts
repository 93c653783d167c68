import { MessageWriter } from "@bulrush/netlink";
import { constants } from "node:os";
import { ruleKey } from "../compile/rule-key.ts";
import type { NftConnection } from "../connection.ts";
import { formatInterval } from "../element/interval.ts";
import { decodeKey, keyShape } from "../element/key-shape.ts";
import { setKeyShape } from "../element/set-elements.ts";
import { NFT_ERROR_CODES, NftError, type NftFailure } from "../errors.ts";
import { encodeTransaction } from "../kernel/encode-transaction.ts";
import { describeOperation, type ExpiringElement, type TableRef } from "../operation.ts";
import type {
  ChainReadback,
  CountedRule,
  KnownElements,
  MapReadback,
  SetReadback,
  TableReadback,
} from "../readback.ts";
import type { TableFamily } from "../state.ts";
import type { Statement } from "../statement.ts";
import { Transaction } from "../transaction.ts";
import { FakeOperations, FakeRejection } from "./fake-operations.ts";
import { type FakeChain, type FakeMap, type FakeSet, type FakeTable, tableKey } from "./fake-state.ts";

/** The limits and features of the simulated kernel. */
export interface FakeNftOptions {
  /** The maximum transaction size in bytes, which simulates the send buffer. Defaults to 64 MiB. */
  readonly maxTransactionBytes?: number;
  /** Statement kinds that the simulated kernel does not support and rejects with ENOENT. */
  readonly missingStatements?: ReadonlySet<Statement["kind"]>;
}

/**
 * An in-memory nftables that passes the same compliance tests as the kernel for references, overlaps, verdict
 * conflicts, generations and atomicity. It also records calls, injects errors and simulates edits by other programs.
 *
 * It processes no packets, so counters stay at zero. It does not detect chain loops (EMLINK) or statements on the wrong
 * hook (EOPNOTSUPP).
 */
export class FakeNft implements NftConnection {
  readonly #maxBytes: number;
  readonly #missingStatements: ReadonlySet<string>;
  #tables: ReadonlyMap<string, FakeTable> = new Map();
  #generation = 1;
  #editedTables = new Set<string>();
  #lastHandle = 0;
  #runErrors: Error[] = [];
  #readErrors: Error[] = [];
  #unreadableTable: string | undefined;
  /** The committed transactions, oldest first, excluding changes made through {@link edit}. */
  readonly transactions: Transaction[] = [];
  /** The number of `readTable()` calls, including failed calls. */
  reads = 0;

  constructor(options: FakeNftOptions = {}) {
    this.#maxBytes = options.maxTransactionBytes ?? 64 * 1024 * 1024;
    this.#missingStatements = options.missingStatements ?? new Set();
  }

  generation(): number {
    return this.#generation;
  }

  run(transaction: Transaction, options: { readonly expectedGeneration?: number } = {}): void {
    if (transaction.isEmpty) return;
    const injected = this.#runErrors.shift();
    if (injected !== undefined) throw injected;
    this.#checkEncoding(transaction);
    if (options.expectedGeneration !== undefined && options.expectedGeneration !== this.#generation)
      throw new NftError("The kernel rejected the nftables transaction: the ruleset changed since it was planned", {
        code: NFT_ERROR_CODES.staleGeneration,
        op: "Run transaction",
      });
    this.#commit(transaction);
    this.transactions.push(transaction);
  }

  changesDuring(work: () => void): ReadonlySet<string> {
    this.#editedTables = new Set();
    work();
    return new Set(this.#editedTables);
  }

  readChain(family: TableFamily, name: string, chain: string): ChainReadback | undefined {
    const state = this.#tables.get(tableKey({ family, name }))?.chains.get(chain);
    return state && chainReadback(chain, state, family);
  }

  chainNames(family: TableFamily, name: string): string[] {
    return [...(this.#tables.get(tableKey({ family, name }))?.chains.keys() ?? [])];
  }

  /** Returns at once, because the fake has no packets. */
  waitForPackets(): void {}

  isActive(family: TableFamily, name: string): boolean {
    const table = this.#tables.get(tableKey({ family, name }));
    return table !== undefined && !table.dormant;
  }

  tables(): TableRef[] {
    return [...this.#tables.values()].map(({ ref: { family, name } }) => ({ family, name }));
  }

  readTable(family: TableFamily, name: string, known?: KnownElements): TableReadback | undefined {
    this.reads++;
    const injected = (this.#unreadableTable ?? name) === name ? this.#readErrors.shift() : undefined;
    if (injected !== undefined) throw injected;
    const table = this.#tables.get(tableKey({ family, name }));
    if (table === undefined) return undefined;
    const sets = [...table.sets.values()];
    return {
      family,
      name,
      dormant: table.dormant,
      chains: new Map(Array.from(table.chains, ([chain, state]) => [chain, chainReadback(chain, state, family)])),
      sets: new Map(
        sets
          .filter((set) => set.kind === "set")
          .map(setReadback)
          .map((set) => [set.name, { ...set, elements: known?.(set.name) ?? set.elements }]),
      ),
      maps: new Map(sets.filter((set) => set.kind === "map").map((map) => [map.shape.name, mapReadback(map)])),
    };
  }

  setElements(family: TableFamily, name: string, set: string): ReadonlySet<string> | undefined {
    const found = this.#tables.get(tableKey({ family, name }))?.sets.get(set);
    return found?.kind === "set" ? setReadback(found).elements : undefined;
  }

  rules(family: TableFamily, name: string, only?: string): CountedRule[] {
    const table = this.#tables.get(tableKey({ family, name }));
    return [...(table?.chains ?? [])]
      .filter(([chain]) => chain === (only ?? chain))
      .flatMap(([chain, { rules }]) =>
        rules.map(({ rule }): CountedRule => {
          const verdicts = rule.statements.flatMap((statement) =>
            statement.kind === "verdict" ? [statement.verdict] : [],
          );
          const target = verdicts.flatMap((verdict) => ("chain" in verdict ? [verdict.chain] : []))[0];
          return {
            chain,
            ...(rule.comment === undefined ? {} : { comment: rule.comment }),
            ...(target === undefined ? {} : { target }),
            ...(rule.statements.some(({ kind }) => kind === "counter") ? { counter: { packets: 0n, bytes: 0n } } : {}),
          };
        }),
      );
  }

  /** No packet passes the fake's rules, so its sets with timeouts stay empty. */
  expiringElements(): ExpiringElement[] {
    return [];
  }

  close(): void {}

  /** Makes the next `times` non-empty transactions throw `error` without being applied. */
  failRuns(error: Error, times = 1): void {
    for (let i = 0; i < times; i++) this.#runErrors.push(error);
  }

  /** Makes the next `times` calls to `readTable()` throw `error`, or only those for `table`. */
  failReads(error: Error, times = 1, table?: string): void {
    this.#unreadableTable = table;
    for (let i = 0; i < times; i++) this.#readErrors.push(error);
  }

  /** Changes the ruleset as another program would. */
  edit(change: (transaction: Transaction) => void): void {
    const transaction = new Transaction();
    change(transaction);
    this.#commit(transaction);
    for (const { table } of transaction.operations) this.#editedTables.add(`${table.family} ${table.name}`);
  }

  /** Rejects an invalid or oversized transaction in the same way as the real connection. */
  #checkEncoding(transaction: Transaction): void {
    const writer = new MessageWriter();
    let seq = 0;
    encodeTransaction(transaction, writer, () => ++seq, undefined);
    if (writer.length > this.#maxBytes)
      throw new NftError(
        `The nftables transaction of ${writer.length} bytes exceeds the send buffer limit of ${this.#maxBytes} bytes`,
        {
          code: NFT_ERROR_CODES.tooLarge,
          op: "Run transaction",
          data: { bytes: writer.length, limit: this.#maxBytes },
        },
      );
  }

  #commit(transaction: Transaction): void {
    let handle = this.#lastHandle;
    const operations = new FakeOperations(this.#tables, () => ++handle, this.#missingStatements);
    const failures: NftFailure[] = [];
    for (const [index, operation] of transaction.operations.entries()) {
      try {
        operations.apply(operation);
      } catch (error) {
        if (!(error instanceof FakeRejection)) throw error;
        const errno = constants.errno[error.errnoName];
        failures.push({ index, operation: describeOperation(operation), errno, errnoName: error.errnoName });
      }
    }
    const [first] = failures;
    if (first !== undefined)
      throw new NftError(`The kernel rejected the nftables transaction: ${first.operation}: ${first.errnoName}`, {
        code: NFT_ERROR_CODES.refused,
        op: "Run transaction",
        failures,
      });
    this.#tables = operations.tables;
    this.#lastHandle = handle;
    if (operations.changed) this.#generation++;
  }
}

function chainReadback(name: string, chain: FakeChain, family: TableFamily): ChainReadback {
  return {
    name,
    ...(chain.base === undefined ? {} : { base: chain.base }),
    rules: chain.rules.map(({ handle, rule }) => ({
      handle,
      ...(rule.comment === undefined ? {} : { comment: rule.comment }),
      key: ruleKey(rule, family),
      ...(rule.statements.some(({ kind }) => kind === "counter") ? { counter: { packets: 0n, bytes: 0n } } : {}),
    })),
  };
}

function setReadback(set: FakeSet): SetReadback {
  const { name, key, interval, size, timeout } = set.shape;
  if (timeout) return { name, key, interval, ...(size === undefined ? {} : { size }), timeout, elements: new Set() };
  const shape = setKeyShape(set.shape);
  const elements = new Set<string>();
  for (const { range } of set.elements.values())
    elements.add(interval ? formatInterval(shape, range) : decodeKey(shape, range.first));
  return {
    name,
    key,
    interval,
    ...(size === undefined ? {} : { size }),
    elements,
  };
}

function mapReadback(map: FakeMap): MapReadback {
  const shape = keyShape([map.shape.key]);
  return {
    name: map.shape.name,
    key: map.shape.key,
    elements: new Map(Array.from(map.elements.values(), ({ key, verdict }) => [decodeKey(shape, key), verdict])),
  };
}
