import { KERNEL_FEATURES } from "@bulrush/dataplane/testing";
import { code, type Page, table } from "./page.ts";

const INTRODUCTION = `# Kernel requirements

The agent needs Linux 5.10 or newer with nftables. It probes these features at startup. To check a node beforehand, run
\`bulrushctl preflight --host\` on it. After you install a missing module, restart the agent.`;

const REQUIRED = `## Required features

Without one of these, the agent stays up and unready, and reports [\`UnsupportedKernel\`](problem-codes.md#unsupportedkernel).
It changes nothing on a host that has never enforced policy. Any other host keeps failing closed as far as its kernel allows.
To unblock its pods, [uninstall Bulrush](../how-to/upgrade.md#uninstall). On a standalone host, stop the agent and run \`bulrush-agent cleanup\`. An agent that programs nothing probes again every minute,
and restarts once the features are there. From Linux 5.17, counters are part of \`CONFIG_NF_TABLES\`.`;

const CONDITIONAL = `## Features that some nodes require

Without one of these, the agent on such a node enforces what it can, but is unready and reports \`UnsupportedKernel\`.
On other nodes, the feature is optional.`;

const OPTIONAL = `## Optional features

Without one of these, the agent enforces policy and is ready. \`bulrushctl status\` names the option in a
[\`MissingKernelFeature\`](problem-codes.md#missingkernelfeature) warning. With the
[hardened profile](../how-to/kubernetes.md#hardened-profile), the agent is unready on the nodes in the last column.`;

const DEVICES = `## Devices

The agent reports these when it first needs them.

| Use | Options |
|---|---|
| Pods on a bridge | \`CONFIG_BRIDGE_NETFILTER\` |
| Tunnels | \`CONFIG_VXLAN\`, \`CONFIG_NET_IPIP\`, or \`CONFIG_WIREGUARD\` and \`CONFIG_IP_MULTIPLE_TABLES\` |
| Bandwidth limits | \`CONFIG_NET_SCH_TBF\`, \`CONFIG_NET_SCH_INGRESS\`, \`CONFIG_NET_CLS_U32\`, \`CONFIG_NET_ACT_MIRRED\`, \`CONFIG_IFB\` |
| Ending connections, and allowed flows | \`CONFIG_NF_CT_NETLINK\`, \`CONFIG_NF_CONNTRACK_EVENTS\` |`;

const name = (option: string): string => option.replace(/^CONFIG_\w+/, code);

/** Renders docs/reference/kernel-requirements.md from the table of kernel features. */
export function kernelRequirementsPage(): Page {
  const rows = Object.values(KERNEL_FEATURES);
  const required = rows.filter(({ isRequired }) => isRequired).map(({ loss, option }) => [name(option), loss]);
  const conditional = rows.flatMap(({ loss, option, weakens }) =>
    weakens?.allowsBypass ? [[name(option), loss, `A node ${weakens.where}`]] : [],
  );
  const optional = rows
    .filter(({ isRequired, weakens }) => !isRequired && !weakens?.allowsBypass)
    .map(({ loss, option, weakens }) => [name(option), loss, weakens ? `A node ${weakens.where}` : "None"]);
  return {
    source: "packages/dataplane/src/config/kernel-features.ts",
    blocks: [
      INTRODUCTION,
      REQUIRED,
      table(["Feature", "Without it"], required),
      CONDITIONAL,
      table(["Feature", "Without it", "Required on"], conditional),
      OPTIONAL,
      table(["Feature", "Without it", "Unready if hardened"], optional),
      DEVICES,
    ],
  };
}
