export type { NftFailure } from "../errors.ts";
export { FakeNft, type FakeNftOptions } from "./fake-nft.ts";
export { formatRule } from "../format/format-rule.ts";
export { encodeTransaction } from "../kernel/encode-transaction.ts";
export { describeOperation } from "../operation.ts";
