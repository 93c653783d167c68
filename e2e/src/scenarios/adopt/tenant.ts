/**
 * A team with the role `admin` in one namespace adopts policy there, and then hands the policies to its Helm chart.
 *
 * Its API reaches a StatefulSet through a headless Service, over one connection that is older than the record. The record
 * therefore has no DNS lookup of the API, which needs one to reconnect.
 */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { stringify } from "yaml";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { issueKubeconfig } from "../../harness/real-cluster/control-plane.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "../../harness/real-cluster/deadline.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { DROP_TIMEOUT, holdConnection } from "./application.ts";
import { parsePolicies, type Policy } from "./draft.ts";
import { CALL_TIMEOUT, controller, service } from "./manifests.ts";
import type { Workload } from "./shop.ts";

export const TENANT_NAMESPACE = "ledger";
const KUBECONFIG = "--kubeconfig=bob.conf";
const DRAFT_FILE = "ledger.yaml";
const CHART_POLICIES = "ledger-chart/templates/policies.yaml";
const DATABASE_HOST = "pg-0.pg.ledger.svc.cluster.local";
const DATABASE_TARGET = `tcp/${DATABASE_HOST}:5432`;

const DATABASE: Workload = { id: "ledger/pg", kind: "StatefulSet", labels: { app: "pg" }, ports: [5432], replicas: 1 };
const CLIENTS = ["api", "audit"] as const;
type Client = (typeof CLIENTS)[number];

export class Tenant {
  readonly #cluster: Cluster;
  #policies: readonly Policy[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Grants the team its namespace, in which it installs its chart. Needs the application's image. */
  async install(): Promise<void> {
    const { controlPlane } = this.#cluster;
    controlPlane.write("bob.conf", await issueKubeconfig(controlPlane, "bob"));
    await controlPlane.shell(`
      kubectl create namespace ledger
      kubectl -n ledger create rolebinding bob --clusterrole admin --user bob
      kubectl ${KUBECONFIG} config set-context --current --namespace ledger`);
    const clients = CLIENTS.map(
      (app): Workload => ({ id: `ledger/${app}`, kind: "Deployment", labels: { app }, ports: [8080], replicas: 1 }),
    );
    // The shop's releases start at 1, so its upgrade leaves these pods alone.
    const objects = [service(DATABASE), ...[DATABASE, ...clients].map((workload) => controller(workload, 0))];
    mkdirSync(join(controlPlane.directory, "ledger-chart/templates"), { recursive: true });
    controlPlane.write("ledger-chart/Chart.yaml", { apiVersion: "v2", name: "ledger", version: "1.0.0" });
    controlPlane.write("ledger-chart/templates/workloads.yaml", manifestOf(objects));
    await this.#helm("install");
  }

  /** Waits until the pods are ready and DNS has the database's address. The API makes no call for this. */
  async waitUntilReady(): Promise<void> {
    await this.#cluster.wait("jsonpath={.status.readyReplicas}=1", "--namespace=ledger", "deploy,sts", "--all");
    const isReachable = async (): Promise<void> => assert.equal(await this.#call("audit", DROP_TIMEOUT), "open");
    await waitFor("the ledger's database", isReachable, CLUSTER_WAIT);
  }

  /** Keeps the API's connection open during `action`. */
  whileConnected<T>(action: () => Promise<T>): Promise<T> {
    const command = ["exec", "--stdin", "--namespace=ledger", "deploy/api", "--", "/echo", "hold", DATABASE_TARGET];
    return holdConnection(this.#cluster, command, async () => {
      // A new agent records the entries of conntrack, where the API's lookup would stay for up to two minutes.
      // The command fails on a node that has none.
      for (const node of this.#cluster.nodes) await node.sandbox.shell("conntrack -D -p udp --dport 53 || true");
      return action();
    });
  }

  /** Asserts that each client resolves the database's name and connects, at the first attempt. */
  async expectWorking(clients: readonly Client[] = CLIENTS): Promise<void> {
    for (const client of clients) assert.equal(await this.#call(client, CALL_TIMEOUT), "open", client);
  }

  /**
   * Adds the documented grants, and takes the five steps with them.
   *
   * @param predatesInstall Whether the API connected before Bulrush was installed.
   */
  async adopt(predatesInstall: boolean): Promise<void> {
    progress("A tenant adopts policy in its namespace");
    await this.#cluster.controlPlane.shell(`
      kubectl -n ledger create rolebinding bob-deadlines --clusterrole bulrush-deadlines --user bob
      kubectl -n kube-system create rolebinding bob-flows --role bulrush-flows --user bob
      kubectl -n ledger create serviceaccount bulrush-viewer
      kubectl -n ledger create rolebinding bulrush-viewer --clusterrole view --serviceaccount ledger:bulrush-viewer`);
    const flows = await this.#bulrushctl("flows");
    if (predatesInstall) assert.doesNotMatch(flows, /ledger\/api +kube-system/);
    assert.match(flows, /ledger\/api +ledger\/pg/);
    const draft = await this.#bulrushctl("suggest");
    this.#policies = parsePolicies(draft);
    this.#cluster.controlPlane.write(DRAFT_FILE, draft);
    assert.match(await this.#bulrushctl(`diff --live --recorded-only -f ${DRAFT_FILE}`), /breaks 0 of/);
    await this.#bulrushctl(`apply -f ${DRAFT_FILE} --confirm-within 10m`);
    await this.#bulrushctl(`wait -f ${DRAFT_FILE}`);
    const explanation = await this.#bulrushctl(`explain --live --from deploy/api --to ${DATABASE_HOST} --port 5432`);
    assert.match(explanation, /^allow /);
    assert.doesNotMatch(explanation, /cannot resolve/);
    assert.match(await this.#bulrushctl("confirm"), /confirmed/);
  }

  /** Commits the policies to the chart. The next release removes the audit's rule, which must close that call only. */
  async commitAndRemoveRule(): Promise<void> {
    progress("The tenant commits its policies to its chart, and removes a rule");
    const { controlPlane } = this.#cluster;
    controlPlane.write(CHART_POLICIES, manifestOf(this.#policies));
    await this.#helm("upgrade --take-ownership");
    const reduced = this.#policies.map((policy) => {
      const ingress = policy.spec.ingress?.filter((rule) => !JSON.stringify(rule).includes('"audit"'));
      return { ...policy, spec: { ...policy.spec, ingress } };
    });
    controlPlane.write(CHART_POLICIES, manifestOf(reduced));
    await this.#helm("upgrade");
    await this.#bulrushctl(`wait -f ${CHART_POLICIES}`);
    assert.equal(await this.#call("audit", DROP_TIMEOUT), "timeout");
    await this.expectWorking(["api"]);
  }

  #call(client: Client, timeout: string): Promise<string> {
    const exec = ["exec", "--namespace=ledger", `deploy/${client}`, "--"];
    return this.#cluster.kubectl(...exec, "/echo", "call", timeout, DATABASE_TARGET);
  }

  async #helm(command: string): Promise<void> {
    const flags = `${KUBECONFIG} --timeout ${DEADLINE_SECONDS}s`;
    await this.#cluster.controlPlane.shell(`helm ${command} ledger ./ledger-chart ${flags}`);
  }

  async #bulrushctl(args: string): Promise<string> {
    const { stdout, stderr } = await bulrushctl(this.#cluster, `${args} ${KUBECONFIG}`);
    progress(`bulrushctl ${args}\n${stderr}\n${stdout}`);
    return stdout;
  }
}

function manifestOf(objects: readonly object[]): string {
  return objects.map((object) => stringify(object, { aliasDuplicateObjects: false })).join("---\n");
}
