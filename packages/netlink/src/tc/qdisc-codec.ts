import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { AF_UNSPEC } from "../route/constants.ts";
import { badArgument } from "../route/text-codec.ts";
import { INGRESS_HANDLE, type Qdisc, QDISC_INGRESS, QDISC_ROOT, type QdiscSpec, type TokenBucket } from "./qdisc.ts";

/** Traffic control attribute types, and the size of `struct tcmsg` (linux/rtnetlink.h). */
export const TCA = { KIND: 1, OPTIONS: 2 } as const;
export const TC_BODY_BYTES = 20;

/** Token bucket filter attribute types (linux/pkt_sched.h). */
const TCA_TBF = { PARMS: 1, RATE64: 4, PRATE64: 5, BURST: 6, PBURST: 7 } as const;
/** Size of `struct tc_tbf_qopt`: two 12-byte `struct tc_ratespec` values, then limit, buffer and mtu. */
const TBF_PARMS_BYTES = 36;
const TC_LINKLAYER_ETHERNET = 1;

/** Duration of a kernel packet scheduler tick (PSCHED_TICKS2NS). */
const TICK_NS = 64;
/** The largest value of a 32-bit field. A larger burst or limit is rejected, and a larger rate is sent in 64 bits. */
const MAX_U32 = 0xffffffff;

/** Encodes `struct tcmsg`, the header of a traffic control message. */
export function writeTcBody(writer: MessageWriter, device: number, handle: number, parent: number, info = 0): void {
  writer.u8(AF_UNSPEC);
  writer.u8(0);
  writer.u16(0);
  writer.u32(device);
  writer.u32(handle);
  writer.u32(parent);
  writer.u32(info);
}

export function writeQdisc(writer: MessageWriter, qdisc: QdiscSpec): void {
  writeQdiscSelector(writer, qdisc);
  if (qdisc.kind === "tbf") writeTokenBucket(writer, qdisc.bucket);
}

/** Encodes the interface, parent and type that identify a qdisc. The kernel rejects a deletion if the type differs. */
export function writeQdiscSelector(writer: MessageWriter, { device, kind }: Pick<QdiscSpec, "device" | "kind">): void {
  if (device <= 0) throw badArgument("interface index", device);
  if (kind === "ingress") writeTcBody(writer, device, INGRESS_HANDLE, QDISC_INGRESS);
  else writeTcBody(writer, device, 0, QDISC_ROOT);
  writer.attrString(TCA.KIND, kind);
}

/**
 * Encodes token bucket options. Specifying the link layer makes a rate table unnecessary. Bursts are in bytes. A rate
 * that exceeds 32 bits goes in a 64-bit attribute, with the 32-bit field set to its maximum.
 */
function writeTokenBucket(writer: MessageWriter, { burst, limit, peakBurst, peakRate, rate }: TokenBucket): void {
  if (!(rate >= 1 && Number.isSafeInteger(rate))) throw badArgument("rate", rate);
  if (!(burst >= 1 && burst <= MAX_U32)) throw badArgument("burst", burst);
  if (!(limit >= 1 && limit <= MAX_U32)) throw badArgument("limit", limit);
  if (peakRate !== undefined && !(peakRate > rate && Number.isSafeInteger(peakRate)))
    throw badArgument("peak rate", peakRate);
  if (peakRate !== undefined && !(peakBurst !== undefined && peakBurst >= 1 && peakBurst <= MAX_U32))
    throw badArgument("peak burst", peakBurst);
  const options = writer.nest(TCA.OPTIONS);
  const parms = new Uint8Array(TBF_PARMS_BYTES);
  const view = new DataView(parms.buffer);
  for (const [offset, value] of [
    [0, rate],
    [12, peakRate ?? 0],
  ] as const) {
    view.setUint8(offset + 1, value === 0 ? 0 : TC_LINKLAYER_ETHERNET);
    view.setUint32(offset + 8, Math.min(value, MAX_U32), true);
  }
  view.setUint32(24, limit, true);
  view.setUint32(28, bytesToTicks(burst, rate), true);
  view.setUint32(32, peakRate === undefined ? 0 : bytesToTicks(peakBurst ?? 0, peakRate), true);
  writer.attrBytes(TCA_TBF.PARMS, parms);
  writer.attrU32(TCA_TBF.BURST, burst);
  if (rate > MAX_U32) writer.attrU64(TCA_TBF.RATE64, rate);
  if (peakRate !== undefined) {
    if (peakRate > MAX_U32) writer.attrU64(TCA_TBF.PRATE64, peakRate);
    writer.attrU32(TCA_TBF.PBURST, peakBurst ?? 0);
  }
  writer.endNest(options);
}

export function decodeQdisc(message: MessageReader): Qdisc {
  const attributes = message.attributes(TC_BODY_BYTES);
  const kind = attributes.find(TCA.KIND)?.string() ?? "";
  const options = kind === "tbf" ? attributes.find(TCA.OPTIONS) : undefined;
  const bucket = options && decodeTokenBucket(options.nested());
  return { device: message.i32(4), kind, handle: message.u32(8), parent: message.u32(12), ...(bucket && { bucket }) };
}

function decodeTokenBucket(attributes: AttributeReader): TokenBucket | undefined {
  const parms = attributes.find(TCA_TBF.PARMS);
  if (parms === undefined || parms.length < TBF_PARMS_BYTES) return undefined;
  const rate = Number(attributes.find(TCA_TBF.RATE64)?.u64() ?? parms.u32At(8));
  const peakRate = Number(attributes.find(TCA_TBF.PRATE64)?.u64() ?? parms.u32At(20));
  return {
    rate,
    limit: parms.u32At(24),
    burst: ticksToBytes(parms.u32At(28), rate),
    ...(peakRate === 0 ? {} : { peakRate, peakBurst: ticksToBytes(parms.u32At(32), peakRate) }),
  };
}

/** Returns the scheduler ticks needed to send `bytes` at `rate` bytes per second, clamped to 32 bits. */
function bytesToTicks(bytes: number, rate: number): number {
  return Math.min(MAX_U32, Math.floor((bytes * 1e9) / rate / TICK_NS));
}

function ticksToBytes(count: number, rate: number): number {
  return Math.round((count * TICK_NS * rate) / 1e9);
}
