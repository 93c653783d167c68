import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { FleetClientsView, FleetView, LimitForecast } from "@bulrush/proto/admin";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { installCtl } from "../harness/bundle.ts";
import { REPOSITORY } from "../harness/paths.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "../harness/real-cluster/deadline.ts";
import { REGISTRY } from "../harness/real-cluster/images.ts";
import { addNodes, skipWithoutRoot } from "../harness/real-cluster/install.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { isolate, pod } from "../harness/real-cluster/workloads.ts";
import type { Scenario } from "./scenario.ts";

/** Not a namespace that the guides use, so bulrushctl has to find it. */
const NAMESPACE = "network-policy";
const NODES = 3;
const PLANTED_PASSWORD = "planted-correct-horse";

/** bulrushctl, bundled and installed on a machine outside the pods, with only the cluster's kubeconfig. */
class Operator {
  readonly cluster: Cluster;
  readonly #executable: string;

  constructor(cluster: Cluster, executable: string) {
    this.cluster = cluster;
    this.#executable = executable;
  }

  async try(...args: string[]): Promise<{ code: number | undefined; out: string; err: string }> {
    const { enter, directory } = this.cluster.controlPlane;
    const command = ["timeout", `${2 * DEADLINE_SECONDS}`, this.#executable, ...args];
    const { exitCode, stdout, stderr } = await execa(enter, command, { cwd: directory, input: "", reject: false });
    return { code: exitCode, out: stdout, err: stderr };
  }

  /** Returns the standard output of a command that must succeed. */
  async run(...args: string[]): Promise<string> {
    const { code, out, err } = await this.try(...args);
    assert.equal(code, 0, `bulrushctl ${args.join(" ")}\n${out}\n${err}`);
    return out;
  }

  /** Starts a command that runs until the cluster stops. Returns a function that reads its output so far. */
  start(...args: string[]): () => string {
    const { controlPlane } = this.cluster;
    const log = `${args[0]}.log`;
    controlPlane.write(log, "");
    controlPlane.daemon("sh", ["-c", `exec "$@" >${log} 2>&1`, "-", this.#executable, ...args]);
    return () => readFileSync(join(controlPlane.directory, log), "utf8");
  }

  /** Waits until `status` exits with `code` and prints every pattern. */
  async expectStatus(code: number, ...patterns: RegExp[]): Promise<void> {
    const check = async (): Promise<string> => {
      const result = await this.try("status");
      assert.equal(result.code, code, `${result.out}\n${result.err}`);
      for (const pattern of patterns) assert.match(result.out, pattern);
      return result.out;
    };
    progress(await waitFor(`status to exit with ${code}`, check, CLUSTER_WAIT));
  }

  kubectl(...args: string[]): Promise<string> {
    return this.cluster.kubectl(`--namespace=${NAMESPACE}`, ...args);
  }
}

async function install({ cluster }: Operator): Promise<void> {
  const env = (variables: object): object[] =>
    Object.entries(variables).map(([name, value]) => ({ name, value: String(value) }));
  cluster.controlPlane.write("values.json", {
    image: { repository: REGISTRY },
    typha: {
      replicas: 1,
      // Only the limit may move a connection.
      extraEnv: env({
        TYPHA_CONNECTIONREBALANCEBELOWLIMIT: false,
        ETCD_PASSWORD: PLANTED_PASSWORD,
      }),
    },
    agent: { flowLogs: true },
  });
  const chart = join(REPOSITORY, "deploy/helm/bulrush");
  await cluster.controlPlane.run([
    "helm",
    "install",
    "bulrush",
    chart,
    "-n",
    NAMESPACE,
    "--create-namespace",
    "-f",
    "values.json",
    "--wait",
  ]);
}

/** Scales from one Typha, which has every agent, to three, and compares their limit with the forecast. */
async function checkLimit(operator: Operator): Promise<void> {
  const { limit } = JSON.parse(await operator.run("limits", "--typhas", "3", "-o", "json")) as LimitForecast;
  // One stream per node: 1 + floor(1.2 * 3 nodes / 2 remaining replicas).
  assert.equal(limit, 2);
  await operator.kubectl("scale", "deployment/calico-typha", "--replicas=3");
  await waitFor(
    "the forecast limit to hold",
    async () => {
      const { typhas } = JSON.parse(await operator.run("status", "-o", "json")) as FleetView;
      assert.deepEqual(
        typhas.map(({ report }) => report?.limit),
        [limit, limit, limit],
      );
      assert.deepEqual(
        typhas.map(({ report }) => report?.streams ?? 0).toSorted((a, b) => a - b),
        [0, NODES - limit, limit],
      );
      const events = typhas.flatMap(({ report }) => report?.events ?? []);
      assert.deepEqual(new Set(events.map(({ kind }) => kind)), new Set(["limit", "shed"]));
    },
    CLUSTER_WAIT,
  );
  const { clients } = JSON.parse(await operator.run("status", "--clients", "--wait", "-o", "json")) as Pick<
    FleetClientsView,
    "clients"
  >;
  assert.deepEqual(
    clients.map(({ hostname }) => hostname),
    ["node-1", "node-2", "node-3"],
  );
  assert.equal(new Set(clients.map(({ typha }) => typha)).size, 2);
}

async function checkWaitAndFlows(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await cluster.apply(
    pod("web", "node-1", { command: ["httpd", "-f", "-p", "8080", "-h", "/bin"] }),
    pod("guest", "node-2"),
  );
  await cluster.wait("condition=Ready", "pods", "--all");
  const address = await cluster.kubectl("get", "pod/web", "--output=jsonpath={.status.podIP}");
  const connect = (): Promise<string> =>
    cluster.kubectl("exec", "guest", "--", "nc", "-w", "2", address, "8080", "-e", "true");
  await waitFor("the guest to reach the web pod", connect, CLUSTER_WAIT);

  const policy = { metadata: { name: "no-guests" }, spec: { selector: "app == 'web'", ingress: [{ action: "Deny" }] } };
  const calicoPolicy = { apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", ...policy };
  cluster.controlPlane.write("first.json", isolate("unused"));
  cluster.controlPlane.write("second.json", calicoPolicy);
  const files = ["-f", "first.json", "-f", "second.json"];
  assert.equal((await operator.try("wait", ...files, "--timeout", "1")).code, 1);
  await operator.run("apply", ...files);
  assert.match(await operator.run("wait", ...files), /applied on 3 nodes/);

  const followed = operator.start("flows", "--follow");
  await assert.rejects(connect());
  await waitFor(
    "flows --follow",
    () => assert.match(followed(), /default\/guest.*default\/web.*no-guests/),
    CLUSTER_WAIT,
  );
  progress(followed());
  const [line = ""] = (await operator.run("flows", "--verdict", "deny", "--port", "8080", "-o", "ndjson")).split("\n");
  const { node, source, destination, port } = JSON.parse(line) as RecordedFlow;
  assert.deepEqual([node, source.name, destination.name, port], ["node-1", "guest", "web", 8080]);
}

async function checkNodeCommands(operator: Operator): Promise<void> {
  assert.match(await operator.run("debug", "counters", "--node", "node-1"), /no-guests/);
  assert.match(await operator.run("debug", "drift", "--node", "node-1"), /No drift/);
  assert.match(await operator.run("debug", "endpoints", "default/web", "--node", "node-1"), /no-guests/);
  const elsewhere = await operator.try("debug", "endpoints", "default/web", "--node", "node-2");
  assert.deepEqual([elsewhere.code, /no endpoint "default\/web"/.test(elsewhere.err)], [1, true]);
  const flow = ["--from", "203.0.113.7", "--to", "default/web", "--port", "8080"];
  assert.match(await operator.run("explain", "--node", "node-1", ...flow), /no-guests/);
  // The same commands still work inside a pod, without a kubeconfig.
  assert.match(
    await operator.kubectl("exec", "deployment/calico-typha", "--", "bulrushctl", "status"),
    /3 of 3 connected/,
  );
}

/** A user with no access gets the missing permission. The Role in the RBAC reference is then sufficient. */
async function checkPermissions(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const reference = readFileSync(join(REPOSITORY, "docs/reference/rbac.md"), "utf8");
  const [, script = ""] = /^## bulrushctl\n[^]*?```console\n([^]*?)```/m.exec(reference) ?? [];
  await cluster.controlPlane.shell(`
    cp "$KUBECONFIG" alice.conf
    kubectl --kubeconfig alice.conf config set users.admin.act-as alice
    kubectl --kubeconfig alice.conf config rename-context "$(kubectl config current-context)" alice`);
  const alice = ["--kubeconfig", "alice.conf", "--context", "alice"];
  const refused = await operator.try(...alice, "status");
  assert.equal(refused.code, 1);
  assert.match(refused.err, /"alice" cannot list resource "pods"/);
  await cluster.controlPlane.shell(script.replaceAll("kube-system", NAMESPACE));
  await waitFor("the Role to apply", () => operator.run(...alice, "-n", NAMESPACE, "status"), CLUSTER_WAIT);
  const exec = await operator.try(...alice, "-n", NAMESPACE, "debug", "drift", "--node", "node-1");
  assert.match(exec.err, /"alice" cannot \w+ resource "pods\/exec"/);
}

/** The console needs its session key, and survives the loss of the manager that it started with. */
async function checkConsole(operator: Operator): Promise<void> {
  const output = operator.start("console", "--no-browser");
  const [, manager = "", origin = "", key = ""] = await waitFor(
    "the console's address",
    () => /console of (pod\/\S+)\. [^]*(http:\S+)\/sign-in#(\S+)/.exec(output()) ?? assert.fail(output()),
    CLUSTER_WAIT,
  );
  const script = `fetch(process.argv[1], { headers: { authorization: process.argv[2] } })
    .then(async (response) => console.log(response.status, await response.text()))`;
  const get = (path: string, token: string): Promise<string> =>
    operator.cluster.controlPlane.run([process.execPath, "-e", script, origin + path, `Bearer ${token}`]);
  assert.match(await get("/", ""), /^200 <!doctype html>/i);
  assert.match(await get("/api/v1/fleet", "guess"), /^401 /);
  assert.match(await get("/api/v1/snapshot/felix", key), /^200 [^]*no-guests/);
  await operator.kubectl("delete", manager);
  await operator.kubectl("rollout", "status", "deployment/bulrush-manager");
  const hasFleet = async (): Promise<void> => assert.match(await get("/api/v1/fleet", key), /^200 \{"healthy"/);
  await waitFor("the console to reach the new manager", hasFleet, CLUSTER_WAIT);
}

/** Stops an agent and stores an invalid policy. `status` must name both, and `diagnostics` must work meanwhile. */
async function checkProblems(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const agent = await operator.kubectl(
    "get",
    "pods",
    "--selector=k8s-app=bulrush-agent",
    "--field-selector=spec.nodeName=node-2",
    "--output=name",
  );
  await operator.kubectl("set", "image", agent, `bulrush-agent=${REGISTRY}/missing:1`);
  const mistyped = {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "mistyped" },
    spec: { selector: "app == 'none'", ingress: [{ action: "Allow", source: { selector: "app ==" } }] },
  };
  // An invalid policy is stored only if no webhook sees it, as before the install.
  await cluster.kubectl("delete", "validatingwebhookconfigurations", "--all");
  await waitFor("the API server to stop calling the webhook", () => cluster.apply(mistyped), CLUSTER_WAIT);
  await operator.expectStatus(
    1,
    /AgentMissing: .*node-2: pod \S+ is not ready/,
    /ObjectRejected: .*mistyped/,
    /1 rejected/,
  );
  const waited = await operator.try("wait", "-f", "first.json", "--timeout", "1");
  assert.deepEqual([waited.code, /No agent is connected from node node-2/.test(waited.err)], [1, true]);

  progress(await operator.run("diagnostics", "bundle.tar.gz"));
  const read = (pattern: string): Promise<string> =>
    cluster.controlPlane.run(["tar", "-xzOf", "bundle.tar.gz", "--wildcards", `*/${pattern}`]);
  assert.match(await read("status.json"), /AgentMissing/);
  assert.match(await read("settings.json"), /ClusterInformation/);
  assert.match(await read("kubernetes/events.json"), /missing:1/);
  assert.match(await read("logs/calico-typha-*"), /mistyped/);
  assert.match(await read("nodes/node-1/drift.json"), /"differences": \[\]/);
  assert.match(await read("summary.json"), /nodes\/node-2\/drift.json/);
  const everything = await read("*");
  assert.match(everything, /ETCD_PASSWORD/);
  for (const secret of [PLANTED_PASSWORD, "PRIVATE KEY", "eyJhbGci"]) assert.ok(!everything.includes(secret), secret);

  await operator.kubectl("delete", agent);
  await operator.run("delete", "networkpolicy", "mistyped");
  await operator.expectStatus(0, /3 of 3 connected/);
}

/** Enforcement and `wait` do not depend on the manager, but policy status does, so `status` fails. */
async function checkWithoutManager(operator: Operator): Promise<void> {
  await operator.kubectl("scale", "deployment/bulrush-manager", "--replicas=0");
  await operator.expectStatus(1, /3 of 3 connected/, /ManagerDown/, /The manager is not running/);
  operator.cluster.controlPlane.write("third.json", isolate("without-manager"));
  await operator.run("apply", "-f", "third.json");
  assert.match(await operator.run("wait", "-f", "third.json"), /applied on 3 nodes/);
  await operator.run("limits");
  assert.match((await operator.try("flows")).err, /No manager is running/);
}

async function checkWithoutTypha(operator: Operator): Promise<void> {
  await operator.kubectl("scale", "deployment/calico-typha", "--replicas=0");
  await operator.expectStatus(1, /unhealthy/, /No Typha is running in namespace network-policy/);
}

export const fleet: Scenario = {
  name: "fleet",
  summary: "bulrushctl on a real cluster with only a kubeconfig: status, limits, wait, flows, console and diagnostics",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run() {
    const executable = await installCtl();
    const checks = [
      checkLimit,
      checkWaitAndFlows,
      checkNodeCommands,
      checkPermissions,
      checkConsole,
      checkProblems,
      checkWithoutManager,
      checkWithoutTypha,
    ];
    await withCluster(async (cluster) => {
      const operator = new Operator(cluster, executable);
      await addNodes(cluster, "ptp", NODES);
      const { code, err } = await operator.try("status");
      assert.deepEqual([code, /Cannot find Bulrush in the cluster/.test(err)], [1, true], err);
      await install(operator);
      await operator.expectStatus(
        0,
        /is healthy \(namespace network-policy\)/,
        /3 of 3 connected/,
        /Manager: .*SQLite(?! \(ephemeral)/,
      );
      for (const check of checks) {
        progress(check.name);
        await check(operator);
      }
    });
    return { checks: checks.length };
  },
};
