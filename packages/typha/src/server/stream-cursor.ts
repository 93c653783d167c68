import type { SyncStatus } from "@bulrush/model";
import { frameMessage } from "@bulrush/proto";
import type { Breadcrumb } from "../cache/breadcrumb.ts";

/**
 * Node keeps a buffer per TLS socket that fits the socket's largest write. Staying below 64 KiB limits that buffer to
 * four TLS records.
 */
const MAX_WRITE_BYTES = 64 * 1024 - 1;

/**
 * One client's position in the frames it must receive: the welcome and snapshot, then the breadcrumb chain.
 *
 * Status frames are generated per client. The first status is withheld until the client has caught up with
 * `headSequence`, because an in-sync status from an older breadcrumb would make the client enforce outdated policy.
 */
export class StreamCursor {
  readonly #openingFrames: Buffer[];
  readonly #headSequence: number;
  #crumb: Breadcrumb;
  #sentStatus: SyncStatus | undefined;

  /**
   * @param openingFrames The first frames to send, which bring the client up to the cache version `crumb`.
   * @param headSequence The cache's newest sequence number when Typha sent the client its welcome message.
   */
  constructor(openingFrames: readonly Buffer[], crumb: Breadcrumb, headSequence: number) {
    this.#openingFrames = [...openingFrames];
    this.#headSequence = headSequence;
    this.#crumb = crumb;
    this.#appendStatus(this.#openingFrames);
  }

  /**
   * The client's position in the cache's history: the last update batch (breadcrumb) read for it. Starts at the
   * client's snapshot or resume position.
   */
  get crumb(): Breadcrumb {
    return this.#crumb;
  }

  get inSnapshot(): boolean {
    return this.#openingFrames.length > 0;
  }

  get atHead(): boolean {
    return !this.inSnapshot && this.#crumb.next === undefined;
  }

  /**
   * Returns the frames for the next socket write and advances the cursor: as many frames as fit in 64 KiB, or one
   * larger frame. Returns no frames if the client is up to date.
   */
  read(): Buffer[] {
    const frames: Buffer[] = [];
    for (let bytes = 0; ; ) {
      const { next } = this.#crumb;
      const frame = this.#openingFrames[0] ?? next?.frame;
      if (frame === undefined || (bytes > 0 && bytes + frame.length > MAX_WRITE_BYTES)) return frames;
      frames.push(frame);
      bytes += frame.length;
      if (this.inSnapshot) {
        this.#openingFrames.shift();
      } else if (next !== undefined) {
        this.#crumb = next;
        this.#appendStatus(frames);
      }
    }
  }

  #appendStatus(frames: Buffer[]): void {
    const { sequence, status } = this.#crumb;
    if (sequence < this.#headSequence || status === this.#sentStatus) return;
    this.#sentStatus = status;
    frames.push(frameMessage({ type: "status", sequence, status }));
  }
}
