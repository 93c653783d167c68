export { planPodAddresses } from "./repository/addresses.ts";
export { assumeCluster, loadRepository } from "./repository/assume.ts";
export { withAssumedBackends, withUpdatedBackends } from "./repository/backends.ts";
export { readChange } from "./repository/change.ts";
export { commonIgnoreRules, ignoreRulesOfChange } from "./repository/ignore.ts";
export { readRepository } from "./repository/read.ts";
export {
  definitionKey,
  type Repository,
  type RepositoryOptions,
  type RepositoryResource,
  SKIP_REASONS,
  type SkippedInput,
  writtenName,
} from "./repository/repository.ts";
export type { Deployment } from "./repository/deployments.ts";
export { DECLARATION_FILE, type Declaration, type Root } from "./repository/declaration.ts";
export { withRenamedWorkloads } from "./repository/renames.ts";
export { asWorkloadProblem, isPodOfWorkload, readWorkload } from "./repository/workloads.ts";
export { buildKustomization } from "./repository/kustomize-build.ts";
export { KUSTOMIZATION_NAMES, kustomizationIn } from "./repository/kustomize.ts";
export { withClusterDns } from "./repository/cluster-dns.ts";
