export { AccessReviewer, tenantOf, type UserInfo } from "./access-reviewer.ts";
export { AdminAuthorizer } from "./admin-authorizer.ts";
export { createHttpApp, type HttpApp, httpError, requestListener } from "./http-app.ts";
export { identifyNode, type NodeIdentity } from "./node-identity.ts";
export { type KubeFetch, TokenVerifier } from "./token-verifier.ts";
