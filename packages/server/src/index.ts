export { AccessReviewer, tenantOf, type UserInfo } from "./access-reviewer.ts";
export { AdminAuthorizer } from "./admin-authorizer.ts";
export { type Auth, type AuthDependencies, createAuth } from "./create-auth.ts";
export { type Daemon, readCommandLine, runDaemon } from "./daemon.ts";
export { datastoreConfig, kubernetesConfig, stateDirectory } from "./datastore-settings.ts";
export { createHttpApp, type HttpApp, httpError, requestListener } from "./http-app.ts";
export { identifyNode, type NodeIdentity } from "./node-identity.ts";
export { serverTlsProblems } from "./server-tls.ts";
export { type KubeFetch, TokenVerifier } from "./token-verifier.ts";
