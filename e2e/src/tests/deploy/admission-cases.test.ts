/** Checks on a real API server the cases that `scripts/admission-policies.test.ts` evaluates without one. */
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { type KubeAdmin, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import {
  AGENT_CASES,
  BGP_ROLE_CASES,
  checkCases,
  DEADLINE_CASES,
  MANAGER_CASES,
  EVENT_CASES,
  HOST_PORT_CASES,
  MIRROR_POD_CASES,
  NAMESPACES,
  NODE_NAME_KEY,
  POD_ADDRESS_CASES,
  SCALE_CASES,
  shippedPolicies,
  STARTUP_TAINT_CASES,
  TIER_CASES,
  type User,
  type Write,
} from "./admission-cases.ts";
import { DEPLOY } from "./chart.ts";

const RBAC = "rbac.authorization.k8s.io";
const CASES = {
  DEADLINE_CASES,
  MANAGER_CASES,
  POD_ADDRESS_CASES,
  TIER_CASES,
  AGENT_CASES,
  BGP_ROLE_CASES,
  HOST_PORT_CASES,
  MIRROR_POD_CASES,
  EVENT_CASES,
  SCALE_CASES,
  STARTUP_TAINT_CASES,
};

describe("the admission cases", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let admin: KubeAdmin;

  /** Gives each grant a role of its own, and waits until the API server applies them all. */
  async function grantAll(users: readonly User[]): Promise<void> {
    const grants = users.flatMap(({ username, grants: own }) => own.map((grant) => ({ user: username, ...grant })));
    for (const [index, { user, group, resource, verb = "*", name, namespace }] of grants.entries()) {
      const [kind, metadata] = [
        namespace ? "Role" : "ClusterRole",
        { name: `case-${index}`, ...(namespace && { namespace }) },
      ];
      const header = { apiVersion: `${RBAC}/v1`, metadata };
      const rules = [{ apiGroups: [group], resources: [resource], verbs: [verb], resourceNames: name && [name] }];
      await admin.create({ ...header, kind, rules });
      const roleRef = { apiGroup: RBAC, kind, name: metadata.name };
      await admin.create({ ...header, kind: `${kind}Binding`, roleRef, subjects: [{ kind: "User", name: user }] });
    }
    for (const { user, verb = "patch", ...attributes } of grants)
      await waitFor(`the roles of ${user} are in effect`, async () => {
        const spec = { user, resourceAttributes: { verb, ...attributes } };
        const review = await admin.create({
          apiVersion: "authorization.k8s.io/v1",
          kind: "SubjectAccessReview",
          metadata: {},
          spec,
        });
        return (review["status"] as { allowed: boolean }).allowed;
      });
  }

  async function attempt({ username, groups = [], node }: User, write: Write): Promise<string | undefined> {
    const { operation, object, patch, subresource } = write;
    const client = admin.withHeaders({
      "impersonate-user": username,
      ...(groups[0] && { "impersonate-group": groups[0] }),
      ...(node && { [`impersonate-extra-${encodeURIComponent(NODE_NAME_KEY)}`]: node }),
    });
    if (operation !== "CREATE") await admin.create(object);
    try {
      if (operation === "CREATE") await client.create(object);
      else await (operation === "DELETE" ? client.delete(object) : client.patch(object, patch, subresource));
      return undefined;
    } catch (error) {
      if (error instanceof KubeResponseError && error.status === 403) return error.message;
      throw error;
    } finally {
      client.close();
      await admin.delete(object);
    }
  }

  before(async () => {
    kube = await KubeServer.start();
    admin = kube.admin;
    for (const group of ["projectcalico.org", "crd.projectcalico.org", "policy.networking.k8s.io"])
      await admin.installCrds(join(DEPLOY, "crds", group));
    for (const [name, labels] of Object.entries(NAMESPACES))
      await admin.create({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels } });
    const users = Object.values(CASES).flatMap((cases) => cases.map(([user]) => [user.username, user] as const));
    await grantAll([...new Map(users).values()]);
    const policies = shippedPolicies().map((object) => JSON.stringify(object));
    await installAdmissionPolicies(admin, policies.join("\n---\n"));
  });

  after(() => kube.stop());

  for (const [name, cases] of Object.entries(CASES))
    test(`an API server gives the expected answers for ${name}`, () => checkCases(cases, attempt));
});
