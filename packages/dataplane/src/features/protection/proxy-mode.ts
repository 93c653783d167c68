import type { Interfaces } from "../../kernel/interfaces.ts";
import type { ProtectionProblem } from "../../api/protection.ts";

const IPVS_DEVICE = "kube-ipvs0";

/** Reports kube-proxy's IPVS mode, in which Service traffic skips the forward hook where policy is enforced. */
export function proxyModeProblems(interfaces: Interfaces): ProtectionProblem[] {
  if (interfaces.get(IPVS_DEVICE) === undefined) return [];
  return [
    {
      kind: "UnsupportedProxyMode",
      subject: IPVS_DEVICE,
      message: `kube-proxy is in IPVS mode (${IPVS_DEVICE} exists), so traffic through Services bypasses policy`,
      remedy: `Switch kube-proxy to iptables or nftables mode, then reboot the node or run \`ip link delete ${IPVS_DEVICE}\``,
    },
  ];
}
