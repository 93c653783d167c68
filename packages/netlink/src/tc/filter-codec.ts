import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { badArgument } from "../route/text-codec.ts";
import { type Filter, INGRESS_HANDLE, type Redirect } from "./qdisc.ts";
import { TC_BODY_BYTES, TCA, writeTcBody } from "./qdisc-codec.ts";

/** Constants of the u32 classifier and the mirred action (linux/pkt_cls.h, linux/tc_act/tc_mirred.h). */
const TCA_U32 = { SEL: 5, ACT: 7 } as const;
const TCA_ACT = { KIND: 1, OPTIONS: 2 } as const;
const TCA_MIRRED_PARMS = 2;
const TCA_EGRESS_REDIR = 1;
const TC_ACT_STOLEN = 4;
const TC_U32_TERMINAL = 1;
/** Size of `struct tc_mirred` (index, capab, action, refcnt, bindcnt, eaction, ifindex), and the offset of ifindex. */
const MIRRED_BYTES = 28;
const MIRRED_IFINDEX = 24;
/** Size of `struct tc_u32_sel` (16 bytes) plus one 16-byte match key. */
const SELECTOR_BYTES = 32;

/** The filter's `tcm_info` value: priority 1 in the high 16 bits and htons(ETH_P_ALL) in the low 16 bits. */
const ALL_PROTOCOLS = (1 << 16) | 0x0300;

/**
 * Encodes a filter that redirects all packets with a mirred action. It uses the u32 classifier with a wildcard key,
 * because some kernels lack the matchall classifier.
 */
export function writeRedirect(writer: MessageWriter, { device, to }: Redirect): void {
  if (device <= 0) throw badArgument("interface index", device);
  if (to <= 0) throw badArgument("interface index", to);
  writeTcBody(writer, device, 0, INGRESS_HANDLE, ALL_PROTOCOLS);
  writer.attrString(TCA.KIND, "u32");
  const options = writer.nest(TCA.OPTIONS);
  const actions = writer.nest(TCA_U32.ACT);
  const first = writer.nest(1);
  writer.attrString(TCA_ACT.KIND, "mirred");
  const mirred = writer.nest(TCA_ACT.OPTIONS);
  const parms = new Uint8Array(MIRRED_BYTES);
  const view = new DataView(parms.buffer);
  view.setInt32(8, TC_ACT_STOLEN, true);
  view.setInt32(20, TCA_EGRESS_REDIR, true);
  view.setUint32(MIRRED_IFINDEX, to, true);
  writer.attrBytes(TCA_MIRRED_PARMS, parms);
  writer.endNest(mirred);
  writer.endNest(first);
  writer.endNest(actions);
  const selector = new Uint8Array(SELECTOR_BYTES);
  selector[0] = TC_U32_TERMINAL;
  selector[2] = 1;
  writer.attrBytes(TCA_U32.SEL, selector);
  writer.endNest(options);
}

/** Decodes a traffic control filter. Returns `undefined` for u32 hash tables and entries without options. */
export function decodeFilter(message: MessageReader): Filter | undefined {
  const device = message.i32(4);
  const attributes = message.attributes(TC_BODY_BYTES);
  const kind = attributes.find(TCA.KIND)?.string() ?? "";
  const options = attributes.find(TCA.OPTIONS)?.nested();
  if (kind !== "u32") return options && { device, kind };
  // A filter dump also includes u32 hash tables, which have no selector or action.
  if (options?.find(TCA_U32.SEL) === undefined) return undefined;
  const actions = options.find(TCA_U32.ACT)?.nested();
  const redirectTo = actions && findRedirectTarget(actions);
  return { device, kind, ...(redirectTo === undefined ? {} : { redirectTo }) };
}

/** Returns the target interface index of the first redirect action, if any. */
function findRedirectTarget(actions: AttributeReader): number | undefined {
  while (actions.next()) {
    const action = actions.nested();
    if (action.find(TCA_ACT.KIND)?.string() !== "mirred") continue;
    const parms = action.find(TCA_ACT.OPTIONS)?.nested().find(TCA_MIRRED_PARMS);
    if (parms && parms.length >= MIRRED_BYTES && parms.u32At(20) === TCA_EGRESS_REDIR)
      return parms.u32At(MIRRED_IFINDEX);
  }
  return undefined;
}
