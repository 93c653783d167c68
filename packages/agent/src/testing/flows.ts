import type { RecordedFlow } from "@bulrush/proto/flows";
import { testFlow as flowBetween, testPeer } from "@bulrush/proto/testing";

/** Returns one answered connection from shop/web, as seen at shop/db on node n1. */
export function testFlow(fields: Partial<RecordedFlow> = {}): RecordedFlow {
  const local = { direction: "ingress", node: "n1", firstMs: fields.lastMs ?? 1000 } as const;
  return flowBetween(testPeer("shop/web"), testPeer("shop/db"), { ...local, ...fields });
}
