import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { hasCode } from "@bulrush/base";
import { ProtoError } from "./errors.ts";
import type { DecodeLimits } from "./limits.ts";

/** The first byte of a frame identifies the codec of the body. Other values are reserved. */
export const CODEC_PLAIN = 0;
export const CODEC_ZSTD = 1;

/** Limits the zstd decoder's window to 2^24 bytes, the maximum body size. */
const MAX_WINDOW_LOG = 24;

/** Zstandard frame header (RFC 8878 section 3.1.1): magic number, then a descriptor with the checksum flag in bit 2. */
const ZSTD_MAGIC = 0xfd2fb528;
const DESCRIPTOR_OFFSET = 4;
const CHECKSUM_FLAG = 0x04;

const PARAMS = { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 };
/**
 * For a body of up to `SMALL_BODY_BYTES`, mapping the compressor's memory costs as much as compressing. These limits keep
 * that memory below malloc's mmap threshold of 128 KiB, and make the result a few percent larger.
 */
const SMALL_BODY_PARAMS = { ...PARAMS, [constants.ZSTD_c_windowLog]: 14, [constants.ZSTD_c_hashLog]: 11 };
const SMALL_BODY_BYTES = 64 * 1024;

/** Limits on the compressor's output chunk size. Most bodies shrink to less than a third. */
const MIN_CHUNK_BYTES = 1024;
/** Size of one output buffer of the compressor. Larger output takes several buffers. */
const MAX_CHUNK_BYTES = 64 * 1024;

/**
 * Compresses with zstd. Sizes output chunks to the body, because allocation dominates the cost for small frames.
 *
 * @param isSentOnce Whether only one client gets the frame, so that time matters more than size.
 */
export function compressBody(body: Uint8Array, isSentOnce = false): Buffer {
  const params = isSentOnce || body.length <= SMALL_BODY_BYTES ? SMALL_BODY_PARAMS : PARAMS;
  const chunkSize = Math.min(MAX_CHUNK_BYTES, Math.max(MIN_CHUNK_BYTES, body.length >> 1));
  return zstdCompressSync(body, { params, chunkSize });
}

/** Returns the body of a frame, decompressed if necessary. An uncompressed body is a view of `frame`. */
export function readFrameBody(frame: Uint8Array, limits: DecodeLimits): Uint8Array {
  if (frame.length > limits.maxFrameBytes) throw tooBig("The frame", frame.length, limits.maxFrameBytes);
  if (frame.length === 0) throw new ProtoError("PROTO_TRUNCATED", "The frame is empty");
  const body = frame.subarray(1);
  switch (frame[0]) {
    case CODEC_PLAIN:
      if (body.length > limits.maxBodyBytes) throw tooBig("The message body", body.length, limits.maxBodyBytes);
      return body;
    case CODEC_ZSTD:
      return decompressBody(body, limits.maxBodyBytes);
    default:
      throw new ProtoError("PROTO_UNKNOWN_CODEC", `Unknown frame codec ${String(frame[0])}`);
  }
}

function decompressBody(body: Uint8Array, maxBodyBytes: number): Buffer {
  if (body.length <= DESCRIPTOR_OFFSET) throw new ProtoError("PROTO_TRUNCATED", "The compressed body has no header");
  const view = new DataView(body.buffer, body.byteOffset, body.byteLength);
  if (view.getUint32(0, true) !== ZSTD_MAGIC)
    throw new ProtoError("PROTO_BAD_COMPRESSION", "The compressed body is not a zstd frame");
  if ((view.getUint8(DESCRIPTOR_OFFSET) & CHECKSUM_FLAG) === 0)
    throw new ProtoError("PROTO_BAD_COMPRESSION", "The compressed body has no checksum");
  try {
    return zstdDecompressSync(body, {
      maxOutputLength: maxBodyBytes,
      params: { [constants.ZSTD_d_windowLogMax]: MAX_WINDOW_LOG },
    });
  } catch (cause) {
    if (hasCode(cause, "ERR_BUFFER_TOO_LARGE"))
      throw new ProtoError("PROTO_TOO_BIG", `The body decompresses to more than ${maxBodyBytes} bytes`, {
        cause,
        data: { limit: maxBodyBytes },
      });
    throw new ProtoError("PROTO_BAD_COMPRESSION", "Cannot decompress the message body", { cause });
  }
}

function tooBig(subject: string, bytes: number, limit: number): ProtoError {
  return new ProtoError("PROTO_TOO_BIG", `${subject} has ${bytes} bytes, exceeding the limit of ${limit}`, {
    data: { bytes, limit },
  });
}
