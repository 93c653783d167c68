import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import { runCli, spawnCli } from "@bulrush/ctl/testing";
import type { FleetView, LimitSettings, ReplicaReport } from "@bulrush/proto/admin";
import { type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { waitFor } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { TyphaReplicas } from "./typha-replicas.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import { CHART, containerOf, envOf } from "../../tests/deploy/chart.ts";
import { sliceOf } from "./fixture.ts";

const NAMESPACE = "kube-system";
/** The time in which a change must reach every replica. */
const PROPAGATION = { timeoutMs: 90_000, intervalMs: 200 };
/** The chart's settings that need no volume or host port. */
const CHART_SETTINGS = /^CALICO_|DATASTORE|^TYPHA_(K8S|LIMITS|CONNECTION|MAXCONNECTIONS|ADMINAUTHENTICATION)/;
const DEPLOYMENT = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "calico-typha", namespace: NAMESPACE },
};

export const CONFIG_MAP: KubeObject = {
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: "bulrush-typha-limits", namespace: NAMESPACE },
};

/**
 * A Helm release on a real API server, and Typha processes that stand in for its pods. They have the settings of the
 * release's Deployment and the permissions of its ServiceAccount.
 */
export class TunedFleet {
  readonly kube: KubeServer;
  readonly replicas: number;
  readonly clients: SyncClient[] = [];
  readonly #isQuick: boolean;
  #typhas: TyphaReplicas | undefined;
  #podTemplate: unknown;

  constructor(kube: KubeServer, isQuick: boolean) {
    this.kube = kube;
    this.#isQuick = isQuick;
    this.replicas = isQuick ? 2 : 3;
  }

  get typhas(): TyphaReplicas {
    return must(this.#typhas, "the started Typhas");
  }

  /** Installs the chart and starts the Typhas. They become ready once the datastore is initialized. */
  async start(): Promise<void> {
    const { admin, directory } = this.kube;
    // The lower bound keeps all clients on the first replica until the scenario lowers it.
    const values = `typha.replicas=${this.replicas},typha.connectionLimit.lower=400,admissionPolicies.enabled=false,webhook.enabled=false,crds.apiGroup=projectcalico.org/v3`;
    await this.helm(helmBinary, "install", "bulrush", CHART, `--set=${values}`);
    this.#podTemplate = await this.#readPodTemplate();
    const chartEnv = Object.entries(envOf(containerOf([await admin.get(DEPLOYMENT)], "calico-typha")));
    const env = {
      ...Object.fromEntries(chartEnv.filter(([name]) => CHART_SETTINGS.test(name))),
      KUBECONFIG: this.kube.kubeconfigFor("typha", await admin.createToken(NAMESPACE, "bulrush-typha")),
      // Only the limit may move a connection.
      TYPHA_CONNECTIONREBALANCEBELOWLIMIT: "false",
      ...(this.#isQuick && { TYPHA_K8SSERVICEPOLLINTERVALSECS: "0.5" }),
    };
    this.#typhas = new TyphaReplicas(directory, (index) => ({ ...env, TYPHA_REPLICANAME: `typha-${index}` }));
    for (let index = 0; index < this.replicas; index++) {
      this.typhas.start(index);
      await admin.create(sliceOf(`typha-${index}`, this.typhas.address(index).port, true, NAMESPACE));
    }
  }

  /** Adds clients named after the Nodes. With `isPinned`, they know only the first replica until they are connected. */
  addClients(count: number, isPinned: boolean): void {
    const all = Array.from({ length: this.replicas }, (_, index) => this.typhas.address(index));
    const tls = must(tlsFromParameters(this.typhas.tls), "the TLS settings");
    for (let i = 0; i < count; i++) {
      const index = this.clients.length;
      const servers = () =>
        Promise.resolve(isPinned && !this.clients[index]?.state().counts.connects ? all.slice(0, 1) : all);
      this.clients.push(startTestClient({ servers, tls, hostname: `node-${index}`, backoffMaxMs: 2000 }));
    }
  }

  /** Returns the sum of a counter over all clients. */
  count(name: "connects" | "moves" | "synthesizedDeletes"): number {
    return this.clients.reduce((sum, client) => sum + client.state().counts[name], 0);
  }

  /** Returns the distinct last errors of the clients, for the output. */
  lastErrors(): string {
    return [...new Set(this.clients.flatMap((client) => client.state().lastError?.message ?? []))].join("\n");
  }

  /** Runs bulrushctl with the administrator's kubeconfig: the executable, or in the quick form its `main`. */
  ctl(...args: string[]): ReturnType<typeof runCli> {
    const run = this.#isQuick ? runCli : spawnCli;
    return run([...args, "--admin=http://localhost:9097"], "", { KUBECONFIG: this.kube.kubeconfig });
  }

  /** Runs bulrushctl with `-o json`, and checks its exit code. */
  async json<T>(code: number, ...args: string[]): Promise<T> {
    const result = await this.ctl(...args, "-o", "json");
    assert.equal(result.code, code, result.out + result.err);
    return JSON.parse(result.out) as T;
  }

  /** Runs Helm without hooks, and checks that Kubernetes would not restart a Typha. Returns Helm's output. */
  async helm(binary: () => Promise<string>, ...args: string[]): Promise<string> {
    const env = { KUBECONFIG: this.kube.kubeconfig, KUBECACHEDIR: this.kube.directory };
    const { stdout } = await execa(await binary(), [...args, `--namespace=${NAMESPACE}`, "--no-hooks"], { env });
    if (this.#podTemplate !== undefined) assert.deepEqual(await this.#readPodTemplate(), this.#podTemplate);
    return stdout;
  }

  /** Upgrades the release with these values of `typha.connectionLimit`. */
  upgrade(binary: () => Promise<string>, values: Readonly<Record<string, number | boolean>>): Promise<string> {
    const flags = Object.entries(values).map(([name, value]) => `--set=typha.connectionLimit.${name}=${value}`);
    return this.helm(binary, "upgrade", "bulrush", CHART, "--reset-then-reuse-values", ...flags);
  }

  /** Waits until `check` passes for the reports of all replicas, sorted by name, and returns the fleet's view. */
  until(description: string, check: (reports: readonly ReplicaReport[], view: FleetView) => void): Promise<FleetView> {
    const probe = async (): Promise<FleetView> => {
      const argv = ["status", "--admin=http://localhost:9097", "-o", "json"];
      const view = JSON.parse((await runCli(argv, "", { KUBECONFIG: this.kube.kubeconfig })).out) as FleetView;
      const reports = view.typhas.flatMap(({ report }) => report ?? []);
      assert.equal(reports.length, this.replicas, view.problems[0]?.message ?? "");
      check(reports, view);
      return view;
    };
    return waitFor(description, probe, { ...PROPAGATION, onRetry: () => this.typhas.assertRunning() });
  }

  async expectSettings(expected: Partial<LimitSettings>): Promise<void> {
    await this.until(`every Typha has ${JSON.stringify(expected)}`, (reports) => {
      for (const { status } of reports) assert.partialDeepStrictEqual(status.limits.settings, expected);
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.stop()));
    await this.#typhas?.stopAll();
  }

  async #readPodTemplate(): Promise<unknown> {
    return ((await this.kube.admin.get(DEPLOYMENT))["spec"] as { template: unknown }).template;
  }
}
