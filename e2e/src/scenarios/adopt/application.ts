import assert from "node:assert/strict";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { configureDeviceScript } from "../../harness/real-cluster/addresses.ts";
import { progress } from "../../harness/real-cluster/cache.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { buildArchive } from "../../harness/real-cluster/images.ts";
import { echoProgram } from "../../harness/real-cluster/tools.ts";
import { controllers, cronJob, IMAGE } from "./manifests.ts";
import {
  type Call,
  CALLS,
  CRON_JOB,
  describeCall,
  EXTERNAL,
  EXTERNAL_PORT,
  LONG_LIVED,
  SERVICE_PORT,
  SPARE_PORT,
  workloadOf,
  WORKLOADS,
} from "./shop.ts";

interface Pod {
  readonly metadata: { name: string; namespace: string; labels: Record<string, string> };
  readonly status: { podIPs: { ip: string }[]; containerStatuses?: [{ ready: boolean }] };
}

/** The outcomes of the echo program. */
type Outcome = "open" | "dropped" | "refused";
const OUTCOMES: Record<Outcome, RegExp> = { open: /^open$/, dropped: /^timeout$/, refused: /connection refused$/ };

/** Runs the workloads and the external hosts, and makes calls from inside their containers. */
export class Application {
  readonly #cluster: Cluster;
  #revision = 0;
  #pods: readonly Pod[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Starts the external hosts and the first revision. Needs a pod network. */
  async start(): Promise<void> {
    const { controlPlane } = this.#cluster;
    const program = await echoProgram();
    await this.#cluster.importImage(
      await buildArchive("echo", IMAGE, { "/echo": program }, ['--entrypoint=["/echo"]']),
    );
    for (const addresses of Object.values(EXTERNAL)) await controlPlane.shell(configureDeviceScript("br0", addresses));
    controlPlane.daemon(program, ["serve", `${EXTERNAL_PORT}`, `${SPARE_PORT}`]);
    await this.deploy();
  }

  /** Replaces every pod by one of the next revision, and waits until the Services lead to the new pods. */
  async deploy(): Promise<void> {
    const cluster = this.#cluster;
    const revision = ++this.#revision;
    progress(`Starting revision ${revision} of every workload`);
    await cluster.apply(...controllers(revision));
    const selector = (number: number): string[] => ["-A", `--selector=app.kubernetes.io/version=${number}`];
    await cluster.kubectl("delete", "pods", "--ignore-not-found", ...selector(revision - 1));
    const areReady = async (): Promise<void> => {
      this.#pods = (await cluster.get<{ items: Pod[] }>("pods", ...selector(revision))).items;
      for (const { id, kind, replicas = 1 } of WORKLOADS.filter((each) => each.id !== CRON_JOB)) {
        const ready = this.#podsOf(id).filter(({ status }) => status.containerStatuses?.[0].ready);
        assert.equal(ready.length, kind === "DaemonSet" ? cluster.nodes.length : replicas, `${id} is not ready`);
      }
    };
    await waitFor("the pods", areReady, CLUSTER_WAIT);
    await cluster.waitForDns();
    const calls = CALLS.filter((call) => call.from !== CRON_JOB && call !== LONG_LIVED);
    await waitFor("kube-proxy and CoreDNS to know the pods", () => this.expect("open", calls, "3s"), CLUSTER_WAIT);
  }

  /** Makes each call once, from every pod of its source, and asserts the outcome. */
  async expect(outcome: Outcome, calls: readonly Call[], timeout: string): Promise<void> {
    const failures: string[] = [];
    const callFrom = async (from: string, pod: Pod | undefined): Promise<void> => {
      const attempts = calls
        .filter((call) => call.from === from)
        .flatMap((call) => this.#targetsOf(call, pod).map((target) => ({ call, target })));
      const lines = (await this.#run(from, pod, ["call", timeout, ...attempts.map(({ target }) => target)])).split(
        "\n",
      );
      for (const [index, { call, target }] of attempts.entries())
        if (!OUTCOMES[outcome].test(lines[index] ?? ""))
          failures.push(`${describeCall(call)} (${pod?.metadata.name ?? from} to ${target}): ${lines[index]}`);
    };
    await Promise.all(
      [...new Set(calls.map(({ from }) => from))].flatMap((from) => {
        const pods = from in EXTERNAL || from === CRON_JOB ? [undefined] : this.#podsOf(from);
        return pods.map((pod) => callFrom(from, pod));
      }),
    );
    assert.ok(failures.length === 0, `These connections were not ${outcome}:\n${failures.join("\n")}`);
  }

  /** Opens the long-lived connection, runs `action`, and asserts that the connection still works. */
  async whileConnected<T>(action: () => Promise<T>): Promise<T> {
    const [pod = assert.fail()] = this.#podsOf(LONG_LIVED.from);
    const command = [...execArguments(pod, "--stdin"), "hold", ...this.#targetsOf(LONG_LIVED, pod)];
    const holder = execa(this.#cluster.controlPlane.enter, ["kubectl", ...command], { reject: false });
    await Promise.race([once(holder.stdout, "data"), holder]);
    const result = await action().finally(() => holder.stdin.end());
    const { stdout, stderr } = await holder;
    assert.equal(stdout, "open\nopen", `The long-lived connection failed: ${stdout} ${stderr}`);
    return result;
  }

  #podsOf(id: string): Pod[] {
    const labels = Object.entries(workloadOf(id).labels);
    return this.#pods.filter(
      ({ metadata }) =>
        id.startsWith(`${metadata.namespace}/`) && labels.every(([name, value]) => metadata.labels[name] === value),
    );
  }

  #targetsOf({ from, to, protocol, port, via }: Call, source: Pod | undefined): string[] {
    if (via === "name") {
      const isHeadless = workloadOf(to).kind === "StatefulSet";
      return [`${protocol}/${to.split("/").reverse().join(".")}:${isHeadless ? port : SERVICE_PORT}`];
    }
    if (via === "node-port")
      return this.#cluster.nodes.map(
        ({ addresses }) => `${protocol}/${addresses[0]}:${workloadOf(to).nodePort?.port}/${EXTERNAL[from]?.[0]}`,
      );
    const addresses =
      EXTERNAL[to] ?? this.#podsOf(to).flatMap((pod) => (pod === source ? [] : pod.status.podIPs.map(({ ip }) => ip)));
    const hosts = addresses.filter((address) => isIPv6(address) === (via === "ipv6"));
    assert.ok(hosts.length > 0, `${to} has no ${via} address`);
    return hosts.map((host) => `${protocol}/${via === "ipv6" ? `[${host}]` : host}:${port}`);
  }

  async #run(from: string, pod: Pod | undefined, args: readonly string[]): Promise<string> {
    if (pod !== undefined) return this.#cluster.kubectl(...execArguments(pod), ...args);
    return from === CRON_JOB ? this.#runJob(args) : this.#cluster.controlPlane.run([await echoProgram(), ...args]);
  }

  /** Runs one Job of the CronJob, deletes it with its pod, and returns its output. */
  async #runJob(args: readonly string[]): Promise<string> {
    const cluster = this.#cluster;
    const kubectl = (...words: string[]): Promise<string> => cluster.kubectl("--namespace=shop", ...words);
    // The observed run is a scheduled one. Later runs are named like one, but do not wait for the next minute.
    const isScheduled = this.#revision === 1;
    await cluster.apply(cronJob(this.#revision, args, !isScheduled));
    if (!isScheduled) await kubectl("create", "job", "report-00000001", "--from=cronjob/report");
    const findJob = async (): Promise<string | false> =>
      (await kubectl("get", "jobs", "--output=name")).split("\n")[0] || false;
    const job = await waitFor("the CronJob to start a Job", findJob, CLUSTER_WAIT);
    await cluster.apply(cronJob(this.#revision, args, true));
    await cluster.wait("condition=Complete", "--namespace=shop", job);
    const output = await kubectl("logs", job);
    await kubectl("delete", "jobs", "--all", "--cascade=foreground");
    return output;
  }
}

function execArguments({ metadata }: Pod, ...flags: string[]): string[] {
  return ["exec", ...flags, `--namespace=${metadata.namespace}`, metadata.name, "--", "/echo"];
}
