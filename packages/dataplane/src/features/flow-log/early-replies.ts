/**
 * While the cluster has no policy, a new pod can resolve a name before the agent knows the pod. Many programs resolve a
 * name only once, so without that reply, a drafted policy would have the address instead of the name.
 */
import type { LogPacket } from "@bulrush/netlink";
import { WAIT_MS } from "./flow-capture.ts";

/** Beyond this number, the oldest replies are forgotten. */
const MAX_REPLIES = 500;

/** Keeps the DNS replies to addresses that have no pod yet, for as long as the flows of such addresses wait. */
export class EarlyReplies {
  #replies: { readonly packet: LogPacket; readonly atMs: number }[] = [];

  /** Keeps a copy of a reply that arrived at the monotonic time `atMs`. */
  add(packet: LogPacket, atMs: number): void {
    const copy = { ...packet, bytes: Buffer.from(packet.bytes) };
    this.#replies.push({ packet: copy, atMs });
    if (this.#replies.length > MAX_REPLIES) this.#replies.shift();
  }

  /** Removes and returns the recent replies whose destination now has a pod, oldest first. */
  take(hasPod: (address: string) => boolean, nowMs: number): LogPacket[] {
    const recent = this.#replies.filter(({ atMs }) => nowMs - atMs < WAIT_MS);
    this.#replies = recent.filter(({ packet }) => !hasPod(packet.destination));
    return recent.map(({ packet }) => packet).filter(({ destination }) => hasPod(destination));
  }
}
