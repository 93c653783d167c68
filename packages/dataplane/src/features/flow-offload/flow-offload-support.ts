import type { NftConnection } from "@bulrush/nftables";
import type { Log } from "../../api/handle.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import { probe } from "../../kernel/nftables/probe.ts";

/** The first kernel that deletes flows out of a flow table when conntrack is asked to. */
const FIRST_WITH_DELETION = { major: 6, minor: 4 } as const;

/**
 * The settings without flow offload where this kernel cannot do it right, with a warning. Flows of an address that a
 * workload has given up must be deleted before the next one gets it, and before Linux 6.4 those in a flow table are not.
 */
export function withSupportedOffload(
  config: DataplaneConfig,
  kernel: Pick<Kernel, "nft" | "sysctls">,
  log: Log,
): DataplaneConfig {
  if (!config.flowOffload) return config;
  const why = whyNot(kernel);
  if (why === undefined) return config;
  log("warn", `Flow offload stays off: ${why}`, { setting: "NFTablesFlowTableOffload" });
  return { ...config, flowOffload: false };
}

function whyNot({ nft, sysctls }: Pick<Kernel, "nft" | "sysctls">): string | undefined {
  const release = sysctls.read("kernel/osrelease") ?? "";
  if (!deletesOffloaded(release)) return `Linux ${release} does not delete flows that are in a flow table`;
  return hasFlowtables(nft) ? undefined : "this kernel has no flow tables (nf_flow_table, nft_flow_offload)";
}

function deletesOffloaded(release: string): boolean {
  const [, major = "0", minor = "0"] = /^([0-9]+)\.([0-9]+)/.exec(release) ?? [];
  const { major: wantedMajor, minor: wantedMinor } = FIRST_WITH_DELETION;
  return Number(major) > wantedMajor || (Number(major) === wantedMajor && Number(minor) >= wantedMinor);
}

function hasFlowtables(nft: NftConnection): boolean {
  const supported = probe(nft, "ip", (transaction, table) =>
    transaction
      .addFlowtable(table, { name: "f", devices: [] })
      .addChain(table, "c")
      .addRule(table, "c", { statements: [{ kind: "flow-offload", flowtable: "f" }] }),
  );
  return supported === true;
}
