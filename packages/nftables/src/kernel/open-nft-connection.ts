import { hasCode, messageOf } from "@bulrush/base";
import {
  type ConnectionOptions,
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
import type { TableFamily } from "../state.ts";
import type { Transaction } from "../transaction.ts";
import { NFT_MSG, NFTA_GEN_ID } from "../wire/message-type.ts";
import { encodeTransaction } from "./encode-transaction.ts";
import { listCountedRules, listSetElements, listTables, listTimeoutSets, readTableOnce } from "./read-table.ts";

export interface NftConnectionOptions extends ConnectionOptions {
  /**
   * The requested send buffer size, which limits the size of a transaction. Defaults to 64 MiB, enough for about
   * 300,000 messages or 4 million IPv4 set elements.
   */
  readonly sendBufferBytes?: number;
}

const SEND_BUFFER_BYTES = 64 * 1024 * 1024;
const MAX_READ_ATTEMPTS = 10;
/** Size threshold in bytes. After a larger transaction, the encoding buffer is released instead of being reused. */
const MAX_RETAINED_BUFFER_BYTES = 1024 * 1024;

/**
 * Opens an nftables connection in the current network namespace. The caller must close it. Throws a NetlinkError if the
 * socket cannot be opened.
 */
export function openNftConnection(options: NftConnectionOptions = {}): NftConnection {
  const socket = NetlinkSocket.open(NETLINK_NETFILTER, {
    ...options,
    sendBufferBytes: options.sendBufferBytes ?? SEND_BUFFER_BYTES,
  });
  let batch = new MessageWriter(64 * 1024);

  function generation(): number {
    const id = socket.get(
      "Get generation",
      NFT_MSG.GETGEN,
      (writer) => writeNfgen(writer, 0),
      (message) => message.attributes(NFGEN_BYTES).find(NFTA_GEN_ID)?.u32be(),
    );
    if (id === undefined)
      throw new NetlinkError("Failed to get the nftables generation: the response has no generation ID", {
        code: NETLINK_ERROR_CODES.malformed,
        op: "Get generation",
      });
    return id;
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
      if (bytes > MAX_RETAINED_BUFFER_BYTES) batch = new MessageWriter(64 * 1024);
    }
  }

  function readTable(family: TableFamily, name: string, known?: KnownElements): TableReadback | undefined {
    // A concurrent ruleset change can silently corrupt a table dump. Accept the dump only if the nftables generation
    // ID is the same before and after it.
    for (let attempt = 0; attempt < MAX_READ_ATTEMPTS; attempt++) {
      const before = generation();
      try {
        const table = readTableOnce(socket, { family, name }, known);
        if (generation() === before) return table;
      } catch (error) {
        // A repeatedly interrupted dump, or a set or table deleted during the read, indicates a concurrent change.
        const isInterrupted = hasCode(error, NETLINK_ERROR_CODES.dumpInterrupted);
        const isChanged = isInterrupted || (hasErrno(error, "ENOENT") && generation() !== before);
        if (!isChanged) throw error;
      }
    }
    throw new NftError(`Failed to read nftables table ${family} ${name}: the ruleset changed during every attempt`, {
      code: NFT_ERROR_CODES.unstable,
      op: `Read table ${family} ${name}`,
    });
  }

  return {
    generation,
    run,
    readTable: (family, name, known) => read("table", { family, name }, () => readTable(family, name, known)),
    rules: (family, name, chain) => read("rules", { family, name }, (table) => listCountedRules(socket, table, chain)),
    setElements: (family, name, set) => listSetElements(socket, { family, name }, set),
    timeoutSets: (family, name) => listTimeoutSets(socket, { family, name }),
    tables: () => listTables(socket),
    close: () => socket.close(),
  };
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
    case NETLINK_ERROR_CODES.timeout:
    case NETLINK_ERROR_CODES.malformed:
      return unknownOutcomeError(bytes, error);
    default:
      return error;
  }
}
