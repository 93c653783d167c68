import { adopt } from "./adopt/scenario.ts";
import { alerts } from "./alerts.ts";
import { bareHost } from "./bare-host.ts";
import { bgp } from "./bgp/scenario.ts";
import { cluster } from "./cluster.ts";
import { conformance } from "./conformance.ts";
import { datastoreDegraded } from "./datastore-degraded/scenario.ts";
import { datastoreSame } from "./datastore-same/scenario.ts";
import { defaultDeny } from "./default-deny.ts";
import { direct } from "./direct.ts";
import { distributions } from "./distributions/scenario.ts";
import { domainNames } from "./domain-names.ts";
import { fleet } from "./fleet.ts";
import { guides } from "./guides/scenario.ts";
import { hostileNode } from "./hostile-node/scenario.ts";
import { hostileTenant } from "./hostile-tenant/scenario.ts";
import { largePolicies } from "./large-policies/scenario.ts";
import { limits } from "./limits/scenario.ts";
import { liveConfig } from "./live-config.ts";
import { migration } from "./migration/scenario.ts";
import { mistakes } from "./mistakes/scenario.ts";
import { neighbors } from "./neighbors/scenario.ts";
import { noHarm } from "./no-harm/scenario.ts";
import { operations } from "./operations.ts";
import { oracleKernel } from "./oracle-kernel.ts";
import { oracleVxlan } from "./oracle-vxlan.ts";
import { policyOnly } from "./policy-only.ts";
import { randomKernel } from "./random-kernel.ts";
import { realCluster } from "./real-cluster.ts";
import { record } from "./record/scenario.ts";
import { incidents } from "./incidents.ts";
import { recordOnNode } from "./record-on-node.ts";
import { release } from "./release/scenario.ts";
import { revocation } from "./revocation/scenario.ts";
import { robustness } from "./robustness/scenario.ts";
import { semanticsKernel } from "./semantics-kernel.ts";
import type { Scenario } from "./scenario.ts";
import { sharedClusters } from "./shared-clusters.ts";
import { soak } from "./soak/scenario.ts";
import { tunnelAddress } from "./tunnel-address.ts";
import { typhaHosts } from "./typha-hosts.ts";
import { versionSkew } from "./version-skew.ts";

/** Every scenario, in the order in which `--list` shows them. */
export const SCENARIOS: readonly Scenario[] = [
  oracleKernel,
  oracleVxlan,
  semanticsKernel,
  randomKernel,
  robustness,
  bareHost,
  typhaHosts,
  defaultDeny,
  domainNames,
  liveConfig,
  revocation,
  direct,
  versionSkew,
  policyOnly,
  tunnelAddress,
  datastoreSame,
  datastoreDegraded,
  limits,
  largePolicies,
  hostileTenant,
  cluster,
  operations,
  soak,
  record,
  realCluster,
  noHarm,
  neighbors,
  hostileNode,
  mistakes,
  adopt,
  bgp,
  sharedClusters,
  fleet,
  alerts,
  guides,
  recordOnNode,
  incidents,
  release,
  distributions,
  conformance,
  migration,
];
