import type { NftConnection } from "@bulrush/nftables";
import type { Log } from "../../api/handle.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import { probe } from "../../kernel/nftables/probe.ts";

/** The first Linux version in which deleting a conntrack entry also removes the flow from its flowtable. */
const MIN_KERNEL_VERSION = { major: 6, minor: 4 } as const;

/**
 * Returns the configuration, with flow offload disabled and a warning logged if the kernel cannot offload safely. The
 * flows of a released workload address must be deleted before the address is reused, and Linux before 6.4 does not
 * delete offloaded flows.
 */
export function withSupportedOffload(
  config: DataplaneConfig,
  kernel: Pick<Kernel, "nft" | "sysctls">,
  log: Log,
): DataplaneConfig {
  if (!config.flowOffload) return config;
  const reason = unsupportedReason(kernel);
  if (reason === undefined) return config;
  log("warn", `Flow offload is disabled: ${reason}`, { setting: "NFTablesFlowTableOffload" });
  return { ...config, flowOffload: false };
}

function unsupportedReason({ nft, sysctls }: Pick<Kernel, "nft" | "sysctls">): string | undefined {
  const release = sysctls.read("kernel/osrelease") ?? "";
  if (!deletesOffloaded(release)) return `Linux ${release} cannot delete offloaded flows (6.4 or later is required)`;
  return hasFlowtables(nft) ? undefined : "the kernel does not support flowtables (nf_flow_table, nft_flow_offload)";
}

function deletesOffloaded(release: string): boolean {
  const [, major = "0", minor = "0"] = /^([0-9]+)\.([0-9]+)/.exec(release) ?? [];
  const { major: minMajor, minor: minMinor } = MIN_KERNEL_VERSION;
  return Number(major) > minMajor || (Number(major) === minMajor && Number(minor) >= minMinor);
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
