/** The routes for the API server's Service proxy. Anyone can reach their port, so each request needs a token. */
import { sleep } from "@bulrush/base";
import { objectName, parseKey } from "@bulrush/model";
import { type PolicyStatus, RolloutAssessment } from "@bulrush/fleet";
import { ROUTES, TENANT_PREFIX, TOKEN_HEADER } from "@bulrush/proto/admin";
import { type HttpApp, httpError, tenantOf, type UserInfo } from "@bulrush/server-runtime";
import type { Context } from "../context.ts";
import { typhaObserver } from "../policy-status/typha-observer.ts";
import type { TyphaLink } from "../typha/typha-link.ts";
import { addConsole } from "./console-files.ts";
import type { AddRoute } from "./serve-api.ts";
import { authorizedNamespaces } from "./tenant-view.ts";

interface TenantSources {
  readonly typha: TyphaLink | undefined;
  readonly addFlows: AddRoute;
  readonly addIsolation: AddRoute;
}

/** A rollout query makes every Typha list its agents. Each tenant gets one slot, for at least `MIN_ROLLOUT_MS`. */
const MAX_ROLLOUT_QUERIES = 16;
const MIN_ROLLOUT_MS = 500;

/** Adds the routes to the upload port. They exist only if tokens are checked. */
export function addTenantRoutes(app: HttpApp, context: Context, sources: TenantSources): void {
  const { auth, config, logger } = context;
  const { authorizer } = auth;
  if (authorizer === undefined) return;
  void app.register(async (scope: HttpApp) => {
    scope.decorateRequest("user", undefined);
    scope.addHook("onRequest", async (request) => {
      const decision = await authorizer.authenticateSigned(String(request.headers[TOKEN_HEADER]), request.ip);
      if ("error" in decision) throw httpError(decision.status, decision.error);
      request.setDecorator("user", decision.user);
    });
    sources.addFlows(scope, ROUTES.tenantFlows.url);
    sources.addIsolation(scope, TENANT_PREFIX + ROUTES.isolation.url);
    if (sources.typha !== undefined) addRollout(scope, context, sources.typha);
    // The console shows its tenant view when it gets this status.
    scope.get(`${TENANT_PREFIX}/api/*`, () => {
      throw httpError(403, "This view requires the ClusterRole bulrush-viewer");
    });
    void scope.register(async (files: HttpApp) => addConsole(files, config.ConsoleDir, logger), {
      prefix: TENANT_PREFIX,
    });
  });
}

function addRollout(app: HttpApp, { auth, clock, logger }: Context, typha: TyphaLink): void {
  const busy = new Set<string>();
  const onError = (error: unknown): void => logger.debug("Failed to read a rollout for a tenant", { error });
  app.route({
    ...ROUTES.tenantRollout,
    handler: async (request): Promise<PolicyStatus[]> => {
      const user = request.getDecorator<UserInfo>("user");
      const policies = request.body.policies.map(({ path, revision }) => {
        const key = parseKey(path);
        if (key?.type !== "Policy" || key.namespace === "")
          throw httpError(400, `${path} is not the key of a namespaced policy`);
        return { key, path, revision };
      });
      const namespaces = new Set(policies.map(({ key }) => key.namespace));
      await authorizedNamespaces(user, [...namespaces], auth.reviewer);

      const tenant = tenantOf(user.username ?? "");
      if (busy.has(tenant) || busy.size >= MAX_ROLLOUT_QUERIES)
        throw httpError(429, "Too many rollout queries are in progress; try again");
      busy.add(tenant);
      const observe = typhaObserver(typha, onError);
      const observation = observe(policies.map(({ path }) => path));
      const minimumTime = sleep(clock, MIN_ROLLOUT_MS);
      const [replicas] = await Promise.all([observation, minimumTime]).finally(() => busy.delete(tenant));

      const assessment = new RolloutAssessment(replicas);
      return policies.map(({ key, path, revision }) => {
        const served = replicas.map((replica) => replica?.policies[path]);
        const versions = served.map((version) => (version?.revision === revision ? version : undefined));
        return assessment.statusOf(objectName(key), versions, clock.nowMs());
      });
    },
  });
}
