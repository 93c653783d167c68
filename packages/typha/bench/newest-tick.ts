import { zstdDecompressSync } from "node:zlib";

const CODEC_ZSTD = 1;
/** Number of decoded frames to cache. Several are needed because clients progress at different speeds. */
const CACHE_SIZE = 8;
const cache: { readonly frame: Buffer; readonly tick: number }[] = [];
let next = 0;

/**
 * Returns the highest update batch number (tick) in a frame, or 0 if the frame has no updates. Results are cached
 * because all clients receive the same frames.
 */
export function newestTick(frame: Buffer): number {
  for (const entry of cache) if (entry.frame.equals(frame)) return entry.tick;
  const body = frame[0] === CODEC_ZSTD ? zstdDecompressSync(frame.subarray(1)) : frame;
  let tick = 0;
  for (const [, digits] of body.toString("latin1").matchAll(/t(0\d{8})/g)) tick = Math.max(tick, Number(digits));
  cache[next] = { frame: Buffer.from(frame), tick };
  next = (next + 1) % CACHE_SIZE;
  return tick;
}
