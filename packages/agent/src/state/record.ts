import { type FileHandle, open } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { AgentError } from "../errors.ts";

/**
 * Size of a state file record's header. Its length and checksum reveal a partial write after a crash.
 *
 * ```
 *  record = bytes of the body, u32 big-endian | CRC-32 (RFC 1952) of the body, u32 big-endian | body
 * ```
 */
const HEADER_BYTES = 8;
/** Record size limit. It exceeds the largest sync protocol frame, so a longer record indicates corruption. */
const MAX_BODY_BYTES = 17 * 1024 * 1024;
const READ_BYTES = 256 * 1024;

export function encodeRecord(body: Uint8Array): Buffer {
  const record = Buffer.allocUnsafe(HEADER_BYTES + body.length);
  record.writeUInt32BE(body.length, 0);
  record.writeUInt32BE(crc32(body), 4);
  record.set(body, HEADER_BYTES);
  return record;
}

/**
 * Yields the record bodies of a file, stopping at the first truncated or corrupt record. The caller owns the buffers.
 *
 * @throws File system errors such as ENOENT.
 */
export async function* readRecords(path: string): AsyncGenerator<Buffer, void> {
  await using file = await open(path, "r");
  let buffered: Buffer = Buffer.alloc(0);
  /** Reads until `bytes` bytes are buffered. Returns false if the file ends first. */
  const fillBuffer = async (bytes: number): Promise<boolean> => {
    while (buffered.length < bytes) {
      const chunk = await readChunk(file, Math.max(READ_BYTES, bytes - buffered.length));
      if (chunk.length === 0) return false;
      buffered = Buffer.concat([buffered, chunk]);
    }
    return true;
  };
  while (await fillBuffer(HEADER_BYTES)) {
    const length = buffered.readUInt32BE(0);
    const checksum = buffered.readUInt32BE(4);
    if (length > MAX_BODY_BYTES || !(await fillBuffer(HEADER_BYTES + length))) return;
    const body = buffered.subarray(HEADER_BYTES, HEADER_BYTES + length);
    if (crc32(body) !== checksum) return;
    buffered = buffered.subarray(HEADER_BYTES + length);
    yield body;
  }
}

async function readChunk(file: FileHandle, bytes: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(bytes);
  const { bytesRead } = await file.read(buffer, 0, bytes, null);
  return buffer.subarray(0, bytesRead);
}

/** Writes at the file's position and continues after short writes. On failure, a prefix may have been written. */
export async function writeRecords(file: FileHandle, records: readonly Buffer[]): Promise<void> {
  const bytes = Buffer.concat(records);
  for (let offset = 0; offset < bytes.length; ) {
    const { bytesWritten } = await file.write(bytes, offset, bytes.length - offset);
    if (bytesWritten <= 0)
      throw new AgentError("AGENT_STATE_WRITE", `Wrote only ${offset} of ${bytes.length} bytes to a state file`);
    offset += bytesWritten;
  }
}

export function bytesOf(records: readonly Buffer[]): number {
  return records.reduce((sum, { length }) => sum + length, 0);
}
