/**
 * Checks domain name rules in network namespaces, which is all that `--quick` runs. The full form then checks real
 * resolvers and clients on a real cluster with the `bridge` network.
 */
import { corednsBinary } from "../harness/real-cluster/tools.ts";
import { runOnCluster } from "./domain-names-cluster/run.ts";
import { checkInLab } from "./domain-names/lab.ts";
import type { Scenario } from "./scenario.ts";

export const domainNames: Scenario = {
  name: "domain-names",
  summary: "With CoreDNS behind a Service, a domainNames rule allows the first connection after a lookup, and no other",
  prepare: corednsBinary,
  run: checkInLab,
  afterLab: runOnCluster,
};
