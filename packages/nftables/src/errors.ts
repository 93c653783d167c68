import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** Every code that this package throws. Codes are never reused. */
export const NFT_ERROR_CODES = {
  /** The kernel rejected the transaction and applied none of it. `failures` lists the failed operations. */
  refused: "NFT_REFUSED",
  /** The ruleset changed after the transaction was planned. Read the table and plan again. */
  staleGeneration: "NFT_STALE_GENERATION",
  /** The transaction (`data.bytes`) exceeds the socket's send buffer (`data.limit`). */
  tooLarge: "NFT_TOO_LARGE",
  /** The table kept changing while it was read. Try again later. */
  unstable: "NFT_UNSTABLE",
  /** A netlink dump failed. Callers must not treat this as an empty ruleset. */
  readFailed: "NFT_READ_FAILED",
  /** The kernel's response was lost. Read the table to find out whether the transaction was committed. */
  outcomeUnknown: "NFT_OUTCOME_UNKNOWN",
  /** The input cannot be encoded, for example a malformed set element or an overlong comment. */
  invalid: "NFT_INVALID",
} as const;

/** A stable error code to match instead of the error message. See {@link NFT_ERROR_CODES}. */
export type NftErrorCode = (typeof NFT_ERROR_CODES)[keyof typeof NFT_ERROR_CODES];

/** One operation that the kernel rejected. */
export interface NftFailure {
  /** Index into `transaction.operations`; -1 when the batch as a whole failed. */
  readonly index: number;
  /** A description of the operation, such as "add-rule ip calico filter-cali-FORWARD". */
  readonly operation: string;
  readonly errno: number;
  readonly errnoName: string;
  /** The kernel's error message from the netlink extended ACK, if any. */
  readonly extAck?: string;
  /** The byte offset of the offending attribute from the start of the netlink message. */
  readonly offset?: number;
}

/** Options for {@link NftError}. `op` names the attempted operation, such as "Run transaction". */
export interface NftErrorOptions extends CodedErrorOptions {
  readonly code: NftErrorCode;
  readonly op: string;
  readonly failures?: readonly NftFailure[];
}

/** Thrown when encoding, applying or reading nftables state fails. */
export class NftError extends CodedError {
  override readonly name = "NftError";
  /** The operations that the kernel rejected, in the order reported. Empty for errors without a kernel rejection. */
  readonly failures: readonly NftFailure[];

  constructor(message: string, options: NftErrorOptions) {
    const { data, failures } = options;
    super(message, { ...options, data: { ...data, ...(failures && { failures }) } });
    this.failures = failures ?? [];
  }
}

/** Returns whether any operation of the transaction failed with this errno name, such as "ENOENT". */
export function failedWith(error: unknown, errnoName: string): boolean {
  return error instanceof NftError && error.failures.some((failure) => failure.errnoName === errnoName);
}
