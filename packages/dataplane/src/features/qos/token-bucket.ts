import type { Direction } from "@bulrush/model";
import type { TokenBucket } from "@bulrush/netlink";
import type { DataplaneWorkloadEndpoint } from "@bulrush/proto";

const BITS_PER_BYTE = 8;
/** Maximum burst and queue size. The kernel stores them in 32 bits. */
const MAX_BYTES = 0xffffffff;
/** Maximum time in seconds that a packet may wait for tokens. It determines the queue size. */
const LATENCY_S = 0.025;
/** Ethernet header length (ETH_HLEN), which the MTU does not include. */
const LINK_HEADER_BYTES = 14;

/**
 * Returns the token bucket for a workload's bandwidth limit in one direction, or `undefined` if there is no limit. The
 * controls are in bits and bits per second, except Minburst, which is in bytes. The result is in bytes. Bursts are
 * raised to at least one packet, because a smaller bucket would drop full-size packets.
 */
export function tokenBucketOf(
  controls: DataplaneWorkloadEndpoint["qos_controls"],
  direction: Direction,
  mtu: number,
): TokenBucket | undefined {
  const bandwidth = controls?.[`${direction}Bandwidth`] ?? 0;
  if (bandwidth <= 0) return undefined;
  const onePacket = mtu + LINK_HEADER_BYTES;
  const rate = Math.max(1, Math.floor(bandwidth / BITS_PER_BYTE));
  const burst = clampBytes(Math.floor((controls?.[`${direction}Burst`] ?? 0) / BITS_PER_BYTE), onePacket);
  const peakRate = Math.floor((controls?.[`${direction}Peakrate`] ?? 0) / BITS_PER_BYTE);
  const limit = Math.min(MAX_BYTES, Math.floor(rate * LATENCY_S) + burst);
  if (peakRate <= rate) return { rate, burst, limit };
  return { rate, burst, limit, peakRate, peakBurst: clampBytes(controls?.[`${direction}Minburst`] ?? 0, onePacket) };
}

/**
 * Returns true if the kernel's token bucket qdisc has the desired settings. The kernel rounds the burst sizes that it
 * reports. This function therefore compares `limit`, which includes the burst size, and allows a small difference in
 * `peakBurst`.
 */
export function isSameBucket(desired: TokenBucket, actual: TokenBucket | undefined): boolean {
  if (actual === undefined) return false;
  if (desired.rate !== actual.rate || desired.limit !== actual.limit) return false;
  if (desired.peakRate === undefined || actual.peakRate === undefined) return desired.peakRate === actual.peakRate;
  const tolerance = 2 + 2 * TICK_S * desired.peakRate;
  return (
    desired.peakRate === actual.peakRate && Math.abs((desired.peakBurst ?? 0) - (actual.peakBurst ?? 0)) <= tolerance
  );
}

/** Length in seconds of a packet scheduler tick (PSCHED_TICKS2NS), the unit in which the kernel reports bursts. */
const TICK_S = 64e-9;

function clampBytes(bytes: number, min: number): number {
  return Math.min(MAX_BYTES, Math.max(min, bytes));
}
