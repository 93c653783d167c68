/**
 * The agent renews its lease with a datagram to the loopback address. A transaction every few seconds would make
 * iptables-nft and nft start over. Only a process with network capabilities can set the mark that the rules require.
 */
import type { ChainState, Statement } from "@bulrush/nftables";
import type { MarkBits } from "../../../../config/dataplane-config.ts";
import { LEASE_CHAIN } from "../../../../kernel/nftables/tables.ts";
import { rule } from "../layer.ts";
import { DROP, equals, isPort, isProtocol, meta, outInterface, verdict } from "../statements.ts";
import { forget, LEASE_KEY, remember, STATE } from "./sets.ts";

/** The discard port. */
export const LEASE_PORT = 9;
/** The datagram's only byte. */
export const LEASE_MESSAGE = { revoke: 0, renew: 1 } as const;
/** Ahead of conntrack and of other programs' rules. */
const PRIORITY = -440;
const UDP_HEADER_BYTES = 8;

export function leaseMark({ pass, scratch0 }: MarkBits): number {
  return pass + scratch0;
}

export function leaseChain(marks: MarkBits): ChainState {
  const isMessage = (value: number): Statement[] => [
    equals(meta("mark"), leaseMark(marks)),
    outInterface("lo"),
    isProtocol("udp"),
    isPort("dst", LEASE_PORT),
    equals({ kind: "raw", offset: UDP_HEADER_BYTES, bytes: 1 }, value),
  ];
  return {
    name: LEASE_CHAIN,
    base: { type: "filter", hook: "output", priority: PRIORITY, policy: "accept" },
    rules: [
      rule(...isMessage(LEASE_MESSAGE.renew), remember(STATE.lease, LEASE_KEY), verdict(DROP)),
      rule(...isMessage(LEASE_MESSAGE.revoke), forget(STATE.lease, LEASE_KEY), verdict(DROP)),
    ],
  };
}
