import { splitJsonList } from "./json-list.ts";

/**
 * Decodes API server responses of one media type, such as protobuf, into objects that have the same shape as in a JSON
 * response, except that a protobuf Pod becomes an `EncodedPod`. Throws on invalid input.
 */
export interface ResponseCodec {
  /** Decodes the complete body of an API server response. The items of a list still need `decodeItem`. */
  decode(bytes: Buffer): unknown;
  /** Decodes one item of a list. Decoding them as they are needed keeps them out of the old generation. */
  readonly decodeItem: (item: unknown) => unknown;
  /**
   * Yields the encoded items of a list as its chunks arrive, and returns the list's metadata. Throws if the list is
   * truncated, or if an item needs a buffer of more than `maxBytes`.
   */
  splitList(chunks: AsyncIterable<Buffer>, maxBytes: number): AsyncGenerator<Buffer, unknown>;
  /** Decodes an item from `splitList`. */
  decodeSplitItem(bytes: Buffer): unknown;
  /** Returns the length of the first frame of a watch stream, or 0 if that frame is incomplete. */
  frameLength(bytes: Buffer): number;
  /** Decodes a frame into a meta/v1 `WatchEvent`. */
  decodeFrame(frame: Buffer): unknown;
}

const parseJson = (bytes: Buffer): unknown => JSON.parse(bytes.toString());

export const jsonCodec: ResponseCodec = {
  decode: parseJson,
  decodeItem: (item) => item,
  splitList: splitJsonList,
  decodeSplitItem: parseJson,
  frameLength: (bytes) => bytes.indexOf("\n") + 1,
  decodeFrame: parseJson,
};

export const PROTOBUF_MEDIA_TYPE = "application/vnd.kubernetes.protobuf";
