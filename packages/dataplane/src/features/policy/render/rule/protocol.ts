import { PROTOCOL_NAMES } from "@bulrush/model";
import type { Literal } from "@bulrush/nftables";
import type { RuleProtocol } from "@bulrush/proto";

/** Returns the canonical nft literal for a protocol specified by name or number. */
export function protocolLiteral(protocol: RuleProtocol): Literal {
  if ("number" in protocol) return PROTOCOL_NAMES.get(protocol.number) ?? protocol.number;
  return protocol.name.toLowerCase();
}
