export { planAddresses } from "./repository/addresses.ts";
export { ASSUMED_NODE, assumeCluster, loadRepository } from "./repository/assume.ts";
export { withAssumedBackends, withUpdatedBackends } from "./repository/backends.ts";
export { readRepository } from "./repository/read.ts";
export type { Repository, RepositoryResource } from "./repository/repository.ts";
export { asWorkloadProblem, isPodOf } from "./repository/workloads.ts";
