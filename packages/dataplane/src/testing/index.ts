export { createDataplane } from "../loop/dataplane.ts";
export { PacketEvaluator } from "../features/flow-recheck/packet-evaluator.ts";
export type { FirstPacket } from "../features/flow-recheck/packet-evaluator.ts";
