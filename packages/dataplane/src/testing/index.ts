export { createDataplane } from "../loop/dataplane.ts";
export { KERNEL_FEATURES } from "../config/kernel-features.ts";
export { testConfig } from "./config.ts";
export { PacketEvaluator } from "./packet-evaluator.ts";
export type { FirstPacket } from "./packet-evaluator.ts";
