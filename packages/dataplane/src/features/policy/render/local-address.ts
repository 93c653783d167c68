import type { Family } from "@bulrush/ip";
import type { Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { hasFib } from "../../../config/kernel-features.ts";
import { setName } from "./names.ts";
import { address, fibType, match, type Side } from "./statements.ts";

/** ID of the IP set of this host's addresses. */
export const LOCAL_ADDRESS_SET = "local-addresses";

/** Matches packets whose source or destination is ("==") or is not ("!=") an address of this host. */
export function localAddress(side: Side, op: "==" | "!=", config: DataplaneConfig, family: Family): Statement {
  if (hasFib(config.missingFeatures, family))
    return match(fibType(side === "src" ? "saddr" : "daddr"), op, { kind: "value", value: "local" });
  return match(address(side, family), op, { kind: "set", name: setName(family, LOCAL_ADDRESS_SET) });
}
