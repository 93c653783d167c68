import { type MessageWriter, NLM_F, writeNfgen } from "@bulrush/netlink";
import type { Transaction } from "../transaction.ts";
import { BATCH_BEGIN, BATCH_END, BATCH_GENID, NFT_SUBSYSTEM } from "../wire/message-type.ts";
import { OperationWriter } from "./operation-writer.ts";

/** The sequence numbers of an encoded batch, for matching kernel responses to operations. */
export interface EncodedTransaction {
  readonly beginSeq: number;
  /**
   * The netlink sequence number of the final message of the transaction's last operation. No other message requests an
   * ACK.
   */
  readonly lastSeq: number;
  /**
   * Maps a netlink sequence number to the index of its operation in the transaction. Returns -1 for BATCH_BEGIN, and
   * `undefined` for any other message that is not part of an operation.
   */
  readonly operationOf: (seq: number) => number | undefined;
}

/**
 * Encodes a non-empty transaction as one netlink batch:
 *
 *     BATCH_BEGIN [genid]   operation 0 ... operation n (NLM_F_ACK)   BATCH_END
 *
 * Only the last operation requests an ACK, because an ACK per operation would overflow the receive buffer. The kernel
 * responds after the commit and reports errors even without NLM_F_ACK.
 */
export function encodeTransaction(
  transaction: Transaction,
  writer: MessageWriter,
  nextSeq: () => number,
  expectedGeneration: number | undefined,
): EncodedTransaction {
  writer.reset();
  writer.reserve(estimateBytes(transaction));
  const beginSeq = nextSeq();
  writer.message(BATCH_BEGIN, NLM_F.REQUEST, beginSeq);
  writeNfgen(writer, 0, NFT_SUBSYSTEM);
  if (expectedGeneration !== undefined) writer.attrU32be(BATCH_GENID, expectedGeneration);
  writer.endMessage();

  // The operation index of each message after BATCH_BEGIN. Their sequence numbers are consecutive.
  const operations: number[] = [];
  let index = 0;
  let lastStart = 0;
  let lastSeq = beginSeq;
  const operationWriter = new OperationWriter(writer, (type, flags) => {
    lastStart = writer.length;
    lastSeq = nextSeq();
    operations.push(index);
    writer.message(type, NLM_F.REQUEST | flags, lastSeq);
  });
  for (const operation of transaction.operations) {
    operationWriter.write(operation);
    index++;
  }
  if (lastSeq !== beginSeq) writer.addFlags(lastStart, NLM_F.ACK);

  writer.message(BATCH_END, NLM_F.REQUEST, nextSeq());
  writeNfgen(writer, 0, NFT_SUBSYSTEM);
  writer.endMessage();
  const operationOf = (seq: number): number | undefined => {
    // Sequence numbers wrap at 2^32 and skip 0.
    const offset = seq >= beginSeq ? seq - beginSeq : seq - 1 + (0xffffffff - beginSeq) + 1;
    return offset === 0 ? -1 : operations[offset - 1];
  };
  return { beginSeq, lastSeq, operationOf };
}

/** Estimates the encoded size of a transaction for preallocation. The buffer grows if the estimate is too low. */
function estimateBytes({ operations }: Transaction): number {
  let bytes = 256;
  for (const operation of operations) {
    if (operation.kind === "add-elements" || operation.kind === "delete-elements")
      bytes += 64 + operation.elements.length * (operation.set.interval ? 56 : 16);
    else if (operation.kind === "add-rule") bytes += 160 + operation.rule.statements.length * 112;
    else bytes += 96;
  }
  return bytes;
}
