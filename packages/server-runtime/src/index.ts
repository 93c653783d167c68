export { AccessReviewer, tenantOf, type UserInfo } from "./access-reviewer.ts";
export { type AdminServerOptions, limitRequests, serveAdmin } from "./admin-server.ts";
export { type Auth, type AuthDependencies, createAuth } from "./create-auth.ts";
export { type Daemon, runDaemon } from "./daemon.ts";
export { kubernetesConfig, stateDirectory } from "./datastore-settings.ts";
export { FairWorkers } from "./fair-workers.ts";
export {
  createHttpApp,
  type HttpApp,
  httpError,
  requestListener,
  requireLocalUser,
  httpStatusOf,
  takeTurns,
} from "./http-app.ts";
export type { NodeIdentity } from "./node-identity.ts";
export { SERVER_SETTINGS, serverTlsProblems } from "./server-settings.ts";
export { type AdmissionDecision, type Review, serveWebhook } from "./webhook.ts";
export type { LocalUserCheck } from "./local-users.ts";
export { serverPortAccess } from "./server-port.ts";
