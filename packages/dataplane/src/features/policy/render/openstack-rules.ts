import type { Family } from "@bulrush/ip";
import type { RuleState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { commented } from "./layer.ts";
import { ACCEPT, address, COUNTER, equals, marked, meta, port, verdict } from "./statements.ts";

/** The well-known address of the instance metadata service. */
const METADATA_ADDRESS = "169.254.169.254";
const HTTP = 80;
const DNS = 53;
/** Ports of DHCP (RFC 2131) and DHCPv6 (RFC 8415). */
export const DHCP = { 4: { client: 68, server: 67 }, 6: { client: 546, server: 547 } } as const;

/** Renders the rule that exempts DHCPv4 requests from the anti-spoofing check, because the VM has no address yet. */
export function dhcpRequest(config: DataplaneConfig, family: Family): RuleState[] {
  if (config.openstack === undefined || family !== 4) return [];
  const { client, server } = DHCP[4];
  return [
    commented(
      "DHCP request from a workload without an address",
      marked(config.marks.scratch0),
      equals(meta("l4proto"), "udp"),
      equals(address("src", 4), "0.0.0.0"),
      equals(port("src"), client),
      equals(port("dst"), server),
      COUNTER,
      verdict(ACCEPT),
    ),
  ];
}

/** Renders the rules that let OpenStack VMs reach metadata, DHCP and DNS on their host regardless of policy. */
export function hostServices({ openstack }: DataplaneConfig, family: Family): RuleState[] {
  if (openstack === undefined) return [];
  const { metadata } = openstack;
  const { client, server } = DHCP[family];
  const isUdp = equals(meta("l4proto"), "udp");
  const rules: RuleState[] = [];
  if (family === 4 && metadata !== undefined)
    rules.push(
      commented(
        "OpenStack metadata",
        equals(meta("l4proto"), "tcp"),
        equals(address("dst", 4), metadata.address),
        equals(port("dst"), metadata.port),
        COUNTER,
        verdict(ACCEPT),
      ),
    );
  rules.push(
    commented("DHCP", isUdp, equals(port("src"), client), equals(port("dst"), server), COUNTER, verdict(ACCEPT)),
    commented("DNS", isUdp, equals(port("dst"), DNS), COUNTER, verdict(ACCEPT)),
  );
  return rules;
}

/** Renders the DNAT rule from the well-known metadata address to the configured metadata server. */
export function metadataTranslation({ openstack }: DataplaneConfig, family: Family): RuleState[] {
  const metadata = openstack?.metadata;
  if (metadata === undefined || family !== 4) return [];
  const { address: to, port: number } = metadata;
  return [
    commented(
      "OpenStack metadata",
      equals(meta("l4proto"), "tcp"),
      equals(address("dst", 4), METADATA_ADDRESS),
      equals(port("dst"), HTTP),
      COUNTER,
      { kind: "nat", type: "dnat", address: to, ports: { first: number, last: number } },
    ),
  ];
}
