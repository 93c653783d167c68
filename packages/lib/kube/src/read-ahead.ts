import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";

const READ_AHEAD_BYTES = 64 * 1024 * 1024;
/** Each decompressed chunk costs a round trip through the thread pool. */
const CHUNK_BYTES = 256 * 1024;

/**
 * Returns the decompressed chunks of a response body. The API server ends a response after its request timeout, by
 * default 60 s, so the body is downloaded up to 64 MiB ahead of the reader and waits in its compressed form.
 *
 * A failed download fails the reader at once. The caller must abort the request if it stops reading.
 */
export function readAhead(body: AsyncIterable<Buffer>, isCompressed: boolean): AsyncIterable<Buffer> {
  const strategy = new ByteLengthQueuingStrategy({ highWaterMark: READ_AHEAD_BYTES });
  // A Node.js stream would copy its whole buffer into one chunk when it is read.
  const queued = ReadableStream.from(body).pipeThrough(new TransformStream<Buffer, Buffer>({}, {}, strategy));
  if (!isCompressed) return queued;
  // The pipeline passes any error on to its last stream.
  return pipeline(Readable.from(queued), createGunzip({ chunkSize: CHUNK_BYTES }), () => {});
}
