import { NFT_ERROR_CODES, NftError } from "./errors.ts";

/** Creates an NFT_INVALID error with the message `Invalid <subject> '<value>'`. */
export function invalid(subject: string, value: unknown): NftError {
  return new NftError(`Invalid ${subject} '${String(value)}'`, {
    code: NFT_ERROR_CODES.invalid,
    op: "Encode nftables object",
    data: { subject, value },
  });
}
