import type { ProtectionProblem } from "../../api/protection.ts";
import type { Reconciler } from "../../core/reconciler.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";

const IPVS_DEVICE = "kube-ipvs0";
const IPVS_PROBLEM: ProtectionProblem = {
  kind: "UnsupportedProxyMode",
  subject: IPVS_DEVICE,
  message: `kube-proxy is in IPVS mode (${IPVS_DEVICE} exists), so traffic through Services bypasses policy`,
  remedy: `Switch kube-proxy to iptables or nftables mode, then reboot the node or run \`ip link delete ${IPVS_DEVICE}\``,
};

/** Reports kube-proxy's IPVS mode, in which Service traffic skips the forward hook where policy is enforced. */
export function proxyModeCheck(interfaces: Interfaces): Reconciler {
  return {
    apply({ protection }) {
      if (interfaces.get(IPVS_DEVICE) !== undefined) protection.problems = [IPVS_PROBLEM];
    },
  };
}
