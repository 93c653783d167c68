export { createDataplane } from "../loop/dataplane.ts";
export { PacketEvaluator } from "./packet-evaluator.ts";
export type { FirstPacket } from "./packet-evaluator.ts";
