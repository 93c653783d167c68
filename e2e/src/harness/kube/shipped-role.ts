import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import type { KubeAdmin, KubeObject } from "./kube-admin.ts";
import { KubeResponseError } from "./kube-admin.ts";
import { REPOSITORY } from "../paths.ts";

/** The ClusterRole that the Helm chart installs for Typha. */
const TYPHA_ROLE_FILE: string = join(REPOSITORY, "deploy/helm/bulrush/files/typha-role.yaml");

const RBAC = "rbac.authorization.k8s.io";
const NAMESPACE = "default";
const ACCOUNT = "bulrush-typha";

/** The fields of a ClusterRole rule (rbac/v1 `PolicyRule`) that tests use. */
export interface RoleRule {
  readonly apiGroups?: readonly string[];
  readonly resources?: readonly string[];
  readonly nonResourceURLs?: readonly string[];
  readonly verbs: readonly string[];
}

/** The chart's ClusterRole for Typha, installed on a test API server with a ServiceAccount bound only to that role. */
export class ShippedRole {
  /** The ServiceAccount's bearer token. */
  readonly token: string;
  readonly #admin: KubeAdmin;
  readonly #role: KubeObject;

  private constructor(admin: KubeAdmin, role: KubeObject, token: string) {
    this.#admin = admin;
    this.#role = role;
    this.token = token;
  }

  /**
   * Posts the chart's ClusterRole file unmodified, binds a new ServiceAccount, and waits until the role is in effect.
   */
  static async install(admin: KubeAdmin): Promise<ShippedRole> {
    const path = `/apis/${RBAC}/v1/clusterroles`;
    const response = await admin.request("POST", path, readFileSync(TYPHA_ROLE_FILE, "utf8"), "application/yaml");
    if (response.status !== 201) throw new KubeResponseError(`POST ${path}`, response);
    const role = response.body as KubeObject;
    await admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name: ACCOUNT, namespace: NAMESPACE } });
    await admin.create({
      apiVersion: `${RBAC}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name: ACCOUNT },
      roleRef: { apiGroup: RBAC, kind: "ClusterRole", name: role.metadata.name },
      subjects: [{ kind: "ServiceAccount", name: ACCOUNT, namespace: NAMESPACE }],
    });
    const shipped = new ShippedRole(admin, role, await admin.createToken(NAMESPACE, ACCOUNT));
    await shipped.#waitUntilEffective([]);
    return shipped;
  }

  /** The ClusterRole's original rules, unaffected by `without()`. */
  get rules(): readonly RoleRule[] {
    return this.#role["rules"] as readonly RoleRule[];
  }

  /**
   * Revokes the role's access to the named resources in all API groups, and waits until the API server enforces the
   * change. With no arguments, restores the original role.
   */
  async without(...plurals: readonly string[]): Promise<void> {
    const rules = this.rules.map((rule) => ({
      ...rule,
      resources: (rule.resources ?? []).filter((plural) => !plurals.includes(plural)),
    }));
    const { name } = this.#role.metadata;
    await this.#admin.replace({ ...this.#role, metadata: { ...(name !== undefined && { name }) }, rules });
    await this.#waitUntilEffective(plurals);
  }

  /** Waits until the API server enforces the role. Its authorizer receives RBAC changes asynchronously. */
  async #waitUntilEffective(revoked: readonly string[]): Promise<void> {
    for (const { apiGroups = [], resources = [] } of this.rules) {
      const [group = ""] = apiGroups;
      for (const resource of resources) {
        const expected = !revoked.includes(resource);
        await waitFor(
          `the role is in effect for ${resource}`,
          async () => (await this.#canList(group, resource)) === expected,
        );
      }
    }
  }

  async #canList(group: string, resource: string): Promise<boolean> {
    const user = `system:serviceaccount:${NAMESPACE}:${ACCOUNT}`;
    const review = await this.#admin.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SubjectAccessReview",
      spec: { user, resourceAttributes: { group, resource, verb: "list" } },
    });
    return (review.body as { readonly status?: { readonly allowed?: boolean } }).status?.allowed === true;
  }
}
