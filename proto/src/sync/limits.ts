/** Limits on the messages that a decoder accepts, which bound its memory use. */
export interface DecodeLimits {
  /** Whether the decoder accepts client messages, server messages or both. */
  readonly from: "client" | "server" | "either";
  /** Maximum frame size as received, including the codec byte. */
  readonly maxFrameBytes: number;
  /** Maximum body size after decompression. */
  readonly maxBodyBytes: number;
  /** Maximum number of KVs in a message. */
  readonly maxKVs: number;
}

/** Maximum nesting depth of arrays, maps and records in a body. Valid values are fewer than 12 levels deep. */
export const MAX_DEPTH = 48;

/**
 * Returns the maximum number of arrays, maps and records in a body. A container can take one byte on the wire but about
 * 200 bytes in memory. The limit ignores the body's actual size, so that a KV that fits in a batch also fits alone.
 */
export function maxContainers(maxBodyBytes: number): number {
  return 4096 + Math.floor(maxBodyBytes / 4);
}

/** Size limits for messages from clients. */
export const CLIENT_MESSAGE_LIMITS: DecodeLimits = {
  from: "client",
  maxFrameBytes: 32 * 1024,
  maxBodyBytes: 32 * 1024,
  maxKVs: 0,
};

/** Limits on server messages. Clients enforce them when decoding, and servers when encoding. */
export const SERVER_MESSAGE_LIMITS: DecodeLimits = {
  from: "server",
  maxFrameBytes: 16 * 1024 * 1024,
  maxBodyBytes: 16 * 1024 * 1024,
  maxKVs: 10_000,
};
