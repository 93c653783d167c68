import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import type { CommandIo } from "../cli/io.ts";
import { readManifestPaths } from "../input/manifests.ts";
import { checkClusterRoutes } from "./cluster-routes.ts";
import { checkCalicoNode, checkCni, checkEnforcers, checkKubeProxy } from "./daemon-sets.ts";
import { checkDistribution } from "./distributions.ts";
import { checkDomainNames } from "./domain-names.ts";
import { checkFeatures } from "./features.ts";
import { type Checks, type PreflightFinding, notChecked, once } from "./finding.ts";
import { checkKarpenter } from "./karpenter.ts";
import { checkBgp, checkHttpRules, checkVerdicts } from "./policies.ts";
import {
  type NodeContainer,
  type PolicyInput,
  readDatastore,
  readEnvs,
  readMigrations,
  readNodeContainers,
  readNodes,
} from "./read-cluster.ts";
import { checkEbpf, checkEnvironment, checkSettings } from "./settings.ts";

const onEachNode = (): readonly PreflightFinding[] =>
  notChecked("this depends on the node", "Run `bulrushctl preflight --host` on each node, or in its agent pod");

/** Returns the checks of the manifests at `paths`, or of the configured datastore if there are none. */
export function clusterChecks(paths: readonly string[], io: CommandIo): Checks {
  const config = paths.length > 0 ? undefined : datastoreConfigFromEnvironment(io.env);
  const input = once<PolicyInput>(() => (config ? readDatastore(config, io) : readManifestPaths(paths, io)));
  const containers = once(() => (config?.type === "kubernetes" ? readNodeContainers(config) : []));
  const nodes = once(() => (config?.type === "kubernetes" ? readNodes(config) : []));
  const migrations = once(() => (config?.type === "kubernetes" ? readMigrations(config) : []));
  const calicoEnvs = once(async () => readEnvs(await containers(), "calico-node"));
  const agentEnvs = once(async () => readEnvs(await containers(), "bulrush-agent"));
  const onKubernetes = (
    check: (found: readonly NodeContainer[]) => Promise<readonly PreflightFinding[]> | readonly PreflightFinding[],
  ) =>
    config?.type === "kubernetes"
      ? async () => check(await containers())
      : () =>
          notChecked("this needs a Kubernetes API", "Run the command without -f and with DATASTORE_TYPE=kubernetes");
  return {
    distribution: onKubernetes(async (found) => checkDistribution(await nodes(), found)),
    "calico-node": onKubernetes(checkCalicoNode),
    cni: onKubernetes(checkCni),
    "kube-proxy": onKubernetes(checkKubeProxy),
    "other-enforcers": onKubernetes(async (found) => checkEnforcers(await nodes(), found)),
    karpenter: () => (config?.type === "kubernetes" ? checkKarpenter(config) : []),
    "felix-environment": onKubernetes(async () =>
      checkEnvironment(await input(), await calicoEnvs(), await agentEnvs()),
    ),
    ebpf: async () => checkEbpf(await input(), await calicoEnvs()),
    bgp: async () => checkBgp(await input(), await calicoEnvs()),
    features: async () => checkFeatures(await input(), await calicoEnvs(), await migrations()),
    "cluster-routes": async () =>
      checkClusterRoutes(await input(), await containers(), await calicoEnvs(), await agentEnvs()),
    settings: async () => checkSettings(await input(), await calicoEnvs()),
    "http-rules": async () => checkHttpRules(await input(), await calicoEnvs()),
    "domain-names": async () =>
      checkDomainNames(await input(), await containers(), await agentEnvs(), config !== undefined),
    verdicts: async () => checkVerdicts(await input()),
    kernel: onEachNode,
    "iptables-legacy": onEachNode,
    "forward-chain": onEachNode,
  };
}
