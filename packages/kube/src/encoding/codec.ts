/**
 * Decodes API server responses of one media type, such as protobuf, into objects that have the same shape as in a JSON
 * response, except that a protobuf Pod becomes an `EncodedPod`. Throws on invalid input.
 */
export interface Codec {
  /** Decodes the complete body of an API server response. The items of a list still need `decodeItem`. */
  decode(bytes: Buffer): unknown;
  /** Decodes one item of a list. Decoding them as they are needed keeps them out of the old generation. */
  readonly decodeItem: (item: unknown) => unknown;
  /** Returns the length of the first frame of a watch stream, or 0 if that frame is incomplete. */
  frameLength(bytes: Buffer): number;
  /** Decodes a frame into a meta/v1 `WatchEvent`. */
  decodeFrame(frame: Buffer): unknown;
}

const parseJson = (bytes: Buffer): unknown => JSON.parse(bytes.toString());

export const jsonCodec: Codec = {
  decode: parseJson,
  decodeItem: (item) => item,
  frameLength: (bytes) => bytes.indexOf("\n") + 1,
  decodeFrame: parseJson,
};

export const PROTOBUF_MEDIA_TYPE = "application/vnd.kubernetes.protobuf";
