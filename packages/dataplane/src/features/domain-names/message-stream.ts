/** Maximum number of segments that may wait for an earlier one. */
const MAX_EARLY_SEGMENTS = 16;
/** Maximum number of pipelined messages to return for one segment. Further ones are skipped. */
const MAX_MESSAGES = 8;
const EMPTY: Buffer = Buffer.alloc(0);

/**
 * Reassembles one direction of a TCP connection into length-prefixed DNS messages (RFC 1035, section 4.2.2).
 *
 * A stream starts only at a SYN and never skips bytes. Guessing a message boundary would let the owner of a zone hide a
 * forged reply in the data of a record. A stream that exceeds its limit yields nothing more.
 */
export class MessageStream {
  readonly #maxBytes: number;
  /** The sequence number of the next byte, or undefined once the stream has exceeded its limit. */
  #next: number | undefined;
  #buffered = EMPTY;
  #early: { readonly sequence: number; readonly data: Buffer }[] = [];

  /** @param maxBytes The most bytes to keep between calls. */
  constructor(firstSequence: number, maxBytes: number) {
    this.#next = firstSequence;
    this.#maxBytes = maxBytes;
  }

  /** Adds a segment, which may be a retransmission or out of order, and returns the messages that it completes. */
  push(sequence: number, payload: Buffer): Buffer[] {
    let next = this.#next;
    if (next === undefined || payload.length === 0) return [];
    // Sequence numbers wrap around, so their differences are compared as signed 32-bit integers.
    const segments = [...this.#early, { sequence, data: Buffer.from(payload) }].sort(
      (a, b) => (a.sequence - b.sequence) | 0,
    );
    this.#early = [];
    for (const segment of segments) {
      const seen: number = (next - segment.sequence) | 0;
      if (seen < 0) this.#early.push(segment);
      else if (seen < segment.data.length) {
        this.#buffered = Buffer.concat([this.#buffered, segment.data.subarray(seen)]);
        next = (segment.sequence + segment.data.length) >>> 0;
      }
    }
    this.#next = next;
    const messages = this.#takeMessages();
    const bytes = this.#early.reduce((sum, { data }) => sum + data.length, this.#buffered.length);
    if (bytes > this.#maxBytes || this.#early.length > MAX_EARLY_SEGMENTS) {
      this.#next = undefined;
      this.#buffered = EMPTY;
      this.#early = [];
    }
    return messages;
  }

  #takeMessages(): Buffer[] {
    const messages: Buffer[] = [];
    const bytes = this.#buffered;
    let start = 0;
    while (start + 2 <= bytes.length) {
      const end = start + 2 + bytes.readUInt16BE(start);
      if (end > bytes.length) break;
      if (messages.length < MAX_MESSAGES) messages.push(bytes.subarray(start + 2, end));
      start = end;
    }
    // The copy releases the memory of the messages.
    if (start > 0) this.#buffered = Buffer.from(bytes.subarray(start));
    return messages;
  }
}
