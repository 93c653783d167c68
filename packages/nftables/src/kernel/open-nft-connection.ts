import { isDeepStrictEqual } from "node:util";
import { messageOf } from "@bulrush/base";
import {
  errnoName,
  hasErrno,
  type KernelAck,
  MessageWriter,
  NETLINK_ERROR_CODES,
  NETLINK_NETFILTER,
  NetlinkError,
  NetlinkSocket,
  NFGEN_BYTES,
  writeNfgen,
} from "@bulrush/netlink";
import type { NftConnection } from "../connection.ts";
import { NFT_ERROR_CODES, NftError, type NftFailure } from "../errors.ts";
import { describeOperation, type TableRef } from "../operation.ts";
import type { KnownElements, TableReadback } from "../readback.ts";
import { Transaction } from "../transaction.ts";
import { NFT_MSG, NFTA_GEN_ID } from "../wire/message-type.ts";
import { encodeTransaction } from "./encode-transaction.ts";
import { CommitObserver, type Generation } from "../watch/commit-observer.ts";
import { listChainNames } from "./read-chains.ts";
import {
  readOneChain,
  isTableActive,
  listCountedRules,
  listSetElements,
  listTables,
  listExpiringElements,
  readTableOnce,
} from "./read-table.ts";

export interface NftConnectionOptions {
  /**
   * The requested send buffer size, which limits the size of a transaction. Defaults to 64 MiB, enough for about
   * 300,000 messages or 4 million IPv4 set elements.
   */
  readonly sendBufferBytes?: number;
  /**
   * Names of chains that may be empty while nothing jumps to them, such as unused base chains. To find any other such
   * chain, `readTable` must list the chains of all tables.
   */
  readonly likelyChains?: readonly string[];
}

const SEND_BUFFER_BYTES = 64 * 1024 * 1024;
/** Attempts to read a table that keeps changing, after which the read fails. */
const MAX_READ_ATTEMPTS = 10;
/** Size threshold in bytes. After a larger transaction, the encoding buffer is released instead of being reused. */
const MAX_RETAINED_BUFFER_BYTES = 1024 * 1024;

/**
 * Opens an nftables connection in the current network namespace. The caller must close it. Throws a NetlinkError if the
 * socket cannot be opened.
 */
export function openNftConnection(options: NftConnectionOptions = {}): NftConnection {
  const socket = NetlinkSocket.open(NETLINK_NETFILTER, {
    sendBufferBytes: options.sendBufferBytes ?? SEND_BUFFER_BYTES,
  });
  const { likelyChains = [] } = options;
  let batch = new MessageWriter(64 * 1024);
  const observer = new CommitObserver(getGeneration);

  function getGeneration(): Generation {
    const response = socket.get(
      "Get generation",
      NFT_MSG.GETGEN,
      (writer) => writeNfgen(writer, 0),
      (message) => ({ id: message.attributes(NFGEN_BYTES).find(NFTA_GEN_ID)?.u32be(), port: message.port }),
    );
    if (response?.id === undefined)
      throw new NetlinkError("Failed to get the nftables generation: the response has no generation ID", {
        code: NETLINK_ERROR_CODES.malformed,
        op: "Get generation",
      });
    return { id: response.id, port: response.port };
  }

  function run(transaction: Transaction, runOptions: { readonly expectedGeneration?: number } = {}): void {
    if (transaction.isEmpty) return;
    const nextSeq = (): number => socket.nextSeq();
    const encoded = encodeTransaction(transaction, batch, nextSeq, runOptions.expectedGeneration);
    if (encoded.lastSeq === encoded.beginSeq) return;
    const bytes = batch.length;
    try {
      const isInBatch = (seq: number): boolean => encoded.operationOf(seq) !== undefined;
      const { rejections, lost } = socket.exchange("Run transaction", batch.bytes, encoded.lastSeq, isInBatch);
      // Transactions are atomic, so a single rejection proves that the batch failed even if other responses were lost.
      if (rejections.length > 0) throw rejectionError(transaction, rejections, encoded.operationOf);
      if (lost) throw unknownOutcomeError(bytes, undefined);
    } catch (error) {
      throw error instanceof NetlinkError ? translateError(error, bytes) : error;
    } finally {
      if (bytes > MAX_RETAINED_BUFFER_BYTES) {
        batch.release();
        batch = new MessageWriter(64 * 1024);
      }
    }
  }

  /**
   * The kernel waits for an RCU grace period whenever it rolls a transaction back (`__nf_tables_abort`), so this runs one
   * that must fail. `membarrier(2)` would wait too, but is refused on a kernel that runs with `nohz_full`.
   */
  function waitForPackets(): void {
    try {
      run(new Transaction().deleteChain({ family: "ip", name: "bulrush-no-such-table" }, "none"));
    } catch (error) {
      const wasRolledBack = error instanceof NftError && error.failures.some(({ index }) => index === 0);
      if (!wasRolledBack) throw error;
    }
  }

  function readTable(table: TableRef, known: KnownElements | undefined): TableReadback | undefined {
    const { family, name } = table;
    let unconfirmed: TableReadback | undefined;
    for (let attempt = 0; attempt < MAX_READ_ATTEMPTS; attempt++) {
      let readback: TableReadback | undefined;
      let changed: ReadonlySet<string> | undefined;
      try {
        changed = observer.changesDuring(() => {
          readback = readTableOnce(socket, table, known, likelyChains);
        });
      } catch (error) {
        // The table or one of its sets was deleted during the read.
        if (hasErrno(error, "ENOENT")) continue;
        throw error;
      }
      if (readback === undefined || changed?.has(`${family} ${name}`) === false) return readback;
      // A neighbor's commits can overflow the notification buffer every time. Two equal reads need no notifications.
      if (unconfirmed !== undefined && isDeepStrictEqual(withoutCounters(unconfirmed), withoutCounters(readback)))
        return readback;
      unconfirmed = readback;
    }
    throw new NftError(`Failed to read nftables table ${family} ${name}: it changed during every attempt`, {
      code: NFT_ERROR_CODES.unstable,
      op: `Read table ${family} ${name}`,
    });
  }

  return {
    generation: () => getGeneration().id,
    changesDuring: (work) => observer.changesDuring(work),
    run,
    waitForPackets,
    readTable: (family, name, known) => read("table", { family, name }, (table) => readTable(table, known)),
    readChain: (family, name, chain) => read("rules", { family, name }, (table) => readOneChain(socket, table, chain)),
    chainNames: (family, name) => listChainNames(socket, { family, name }),
    rules: (family, name, chain) =>
      read("rules", { family, name }, (table) => listCountedRules(socket, table, likelyChains, chain)),
    setElements: (family, name, set) => listSetElements(socket, { family, name }, set),
    expiringElements: (family, name, set) => listExpiringElements(socket, { family, name }, set),
    isActive: (family, name) => isTableActive(socket, { family, name }),
    tables: () => listTables(socket),
    close() {
      socket.close();
      observer.close();
    },
  };
}

function withoutCounters(table: TableReadback): TableReadback {
  const chains = new Map(table.chains);
  for (const [name, chain] of table.chains) {
    const rules = chain.rules.map(({ counter: _counter, ...rule }) => rule);
    chains.set(name, { ...chain, rules });
  }
  return { ...table, chains };
}

/** Reads a table or a part of it. Throws NFT_READ_FAILED in place of a NetlinkError. */
function read<T>(part: "table" | "rules", table: TableRef, list: (table: TableRef) => T): T {
  try {
    return list(table);
  } catch (error) {
    if (!(error instanceof NetlinkError)) throw error;
    const name = `${table.family} ${table.name}`;
    const subject = part === "table" ? "nftables table" : `the ${part} of nftables table`;
    throw new NftError(`Failed to read ${subject} ${name}: ${error.message}`, {
      code: NFT_ERROR_CODES.readFailed,
      op: part === "table" ? `Read table ${name}` : `Read ${part} of ${name}`,
      cause: error,
    });
  }
}

function rejectionError(
  transaction: Transaction,
  rejections: readonly KernelAck[],
  operationOf: (seq: number) => number | undefined,
): NftError {
  const op = "Run transaction";
  const failures = rejections.map(({ seq, errno, ...details }): NftFailure => {
    const index = operationOf(seq) ?? -1;
    const operation = transaction.operations[index];
    return {
      index,
      operation: operation === undefined ? "the whole batch" : describeOperation(operation),
      errno,
      errnoName: errnoName(errno),
      ...details,
    };
  });
  const [first] = failures;
  if (failures.some((failure) => failure.index < 0 && failure.errnoName === "ERESTART"))
    return new NftError("The kernel rejected the nftables transaction: the ruleset changed since it was planned", {
      code: NFT_ERROR_CODES.staleGeneration,
      op,
      failures,
    });
  const more = failures.length > 1 ? ` (and ${failures.length - 1} more)` : "";
  const detail = first === undefined ? "" : `: ${first.operation}: ${first.errnoName}${more}`;
  return new NftError(`The kernel rejected the nftables transaction${detail}`, {
    code: NFT_ERROR_CODES.refused,
    op,
    failures,
  });
}

function unknownOutcomeError(bytes: number, cause: unknown): NftError {
  const detail = cause === undefined ? "netlink responses were lost" : messageOf(cause);
  return new NftError(`Cannot determine whether the nftables transaction was applied: ${detail}`, {
    code: NFT_ERROR_CODES.outcomeUnknown,
    op: "Run transaction",
    cause,
    data: { bytes },
  });
}

function translateError(error: NetlinkError, bytes: number): NftError | NetlinkError {
  switch (error.code) {
    case NETLINK_ERROR_CODES.tooLarge:
      return new NftError(
        `The nftables transaction of ${bytes} bytes exceeds the send buffer limit of ${String(error.data["limit"])} bytes`,
        {
          code: NFT_ERROR_CODES.tooLarge,
          op: "Run transaction",
          cause: error,
          data: { bytes, limit: error.data["limit"] },
        },
      );
    case NETLINK_ERROR_CODES.noResponse:
    case NETLINK_ERROR_CODES.malformed:
      return unknownOutcomeError(bytes, error);
    default:
      return error;
  }
}
