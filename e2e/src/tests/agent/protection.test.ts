import assert from "node:assert/strict";
import { execSync, spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { MANAGER_URL } from "../../harness/manager.ts";
import { CTL } from "../../harness/paths.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
const SOCKET = ["--socket", join(WORK_DIR, "state-host-a", "agent.sock")];
/** A flow that policy denies. */
const FLOW = ["--from", "10.65.1.12", "--to", "10.65.1.10", "--port", "80"];
const HEALTH_PORT = 9099;
const METRICS_PORT = 9091;

const ctl = (...args: string[]) =>
  spawnSync(process.execPath, ["--conditions=bulrush-source", CTL, ...args], { encoding: "utf8" });
const wait = (seconds: number) => ctl("wait", "-f", MANIFESTS, "--admin", ADMIN_URL, "--timeout", String(seconds));
const explain = (...extraArgs: string[]): string => ctl("explain", "--agent", ...FLOW, ...SOCKET, ...extraArgs).stdout;

/** Returns the first value from `read` that `matches` accepts. */
function firstMatch<T extends {}>(read: () => T | Promise<T>, matches: (value: T) => boolean): Promise<T> {
  return waitFor<T>(matches.toString(), async () => {
    const value = await read();
    assert.ok(matches(value), JSON.stringify(value));
    return value;
  });
}

labTests(import.meta.filename, () => {
  const options = { timeout: 300_000 };
  let lab: Lab;
  const host = () => must(lab.network.host("host-a"), "host-a").namespace;
  const onHost = (command: string): void => void host().run(() => execSync(command));
  const log = (): string => lab.agent("host-a").logTail(1000);
  const metrics = async (): Promise<string> => (await getInside(host(), METRICS_PORT, "/metrics")).text;
  const readiness = async (code: number): Promise<string> =>
    (
      await firstMatch(
        () => getInside(host(), HEALTH_PORT, "/readiness"),
        ({ status }) => status === code,
      )
    ).text;
  const waitFails = (pattern: RegExp) =>
    firstMatch(
      () => wait(0),
      ({ status, stderr }) => status === 1 && pattern.test(stderr),
    );

  before(async () => {
    writeManifest(join(MANIFESTS, "world.json"), guardedResources());
    lab = await Lab.start({
      workDir: WORK_DIR,
      manifestDir: MANIFESTS,
      agentEnv: { FELIX_PROMETHEUSMETRICSENABLED: "true" },
    });
    await lab.refresh();
  });
  after(() => lab.stop());

  test("a healthy node can enforce policy on all its pods", options, async () => {
    assert.match(await readiness(200), /In sync; policy can be enforced on ([1-9]) of \1 local pods/);
    assert.match(wait(90).stdout, new RegExp(`; policy can be enforced on ${lab.plan.pods.length} pods`));
    assert.match(
      explain(),
      /^deny .*NetworkPolicy world\/friends-only ingress\[0\] allows .*; world\/stranger\S* has /s,
    );
    assert.doesNotMatch(log(), /Protection problem/);
  });

  test("a FORWARD drop policy is reported everywhere until its remedy is run", options, async () => {
    onHost("iptables-nft -P FORWARD DROP");
    const text = await readiness(503);
    const problem = /ForwardingBlocked.*ip filter FORWARD.*\n?.*`(iptables-nft -A FORWARD .*)`/;
    const { stderr } = await waitFails(/Node host-a: /);
    for (const output of [text, stderr, explain(), ctl("debug", "endpoints", ...SOCKET).stdout, log()])
      assert.match(output, problem);
    assert.match(await metrics(), /^bulrush_agent_protection_problems\{kind="ForwardingBlocked"\} 1$/m);
    assert.equal((await getInside(host(), HEALTH_PORT, "/liveness")).status, 200);

    onHost(must(problem.exec(text)?.[1], "the remedy"));
    await readiness(200);
    assert.equal(wait(90).status, 0);
    assert.match(await metrics(), /^bulrush_agent_protection_problems\{kind="ForwardingBlocked"\} 0$/m);
    assert.deepEqual(log().match(/Protection problem \w+/g), [
      "Protection problem detected",
      "Protection problem resolved",
    ]);
  });

  test("built-in drops that persist appear in the metric, flows and status of a ready agent", options, async () => {
    await lab.startManager();
    const { namespace } = must(lab.network.pod("world/stranger-near"), "the pod");
    const sender = `const socket = dgram.createSocket("udp4"); setInterval(() => socket.send("x", 53, "10.65.1.10"), 500); socket.bind(0, "10.65.1.99")`;
    const child = namespace.run(() => {
      execSync("ip address add 10.65.1.99/32 dev lo");
      return spawn(process.execPath, ["-e", sender], { timeout: options.timeout });
    });
    try {
      const slowly = { timeoutMs: 120_000, intervalMs: 5000 };
      await waitFor("the warning", () => log().includes("PacketsDropped"), slowly);
      assert.match(await metrics(), /^bulrush_agent_builtin_drops_total\{name="spoofed-source"\} [1-9]/m);
      const status = /PacketsDropped.*spoofed-source.*10\.65\.1\.99 \(pod world\/stranger.*allowedSourcePrefixes/s;
      await waitFor("status", () => assert.match(ctl("status", "--admin", ADMIN_URL).stdout, status));
      const flow = /^world\/stranger\S* .* 53\/UDP .* deny .* built-in rule spoofed-source$/m;
      const flows = () =>
        ctl("flows", "-n", "world", "--policy", "spoofed-source", "--admin", MANAGER_URL).output.join("");
      await waitFor("the flow", () => assert.match(flows(), flow), slowly);
      await readiness(200);
    } finally {
      child.kill();
    }
  });

  test("the agent reports a problem again after Typha restarts", options, async () => {
    onHost("nft 'table ip other { chain forward { type filter hook forward priority 0; policy drop; }; }'");
    await readiness(503);
    await lab.typha.stop("SIGKILL");
    lab.startTypha();
    await lab.refresh();
    assert.match(wait(0).stderr, /ForwardingBlocked: Node host-a/);
    onHost("nft delete table ip other");
    await readiness(200);
  });

  test(
    "readiness, wait, endpoints and explain report a running pod that has no interface on its node",
    options,
    async () => {
      const pod = {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: "detached", namespace: "world", labels: { role: "server" } },
        spec: { nodeName: "host-a", containers: [{ name: "app", image: "app" }] },
        status: { phase: "Running", podIP: "10.65.1.50" },
      };
      // Write the pod's manifest without calling `refresh()`, so that the harness creates no veth for the pod.
      writeManifest(join(MANIFESTS, "detached.json"), [pod]);
      const problem = /UnprotectedPod: .*world\/detached/;
      assert.match(await readiness(503), problem);
      assert.match((await waitFails(/Node host-a: /)).stderr, problem);
      assert.match(ctl("debug", "endpoints", ...SOCKET).stdout, /^world\/detached .* unprotected$/m);
      const command = ["explain", "--agent", "--from", "10.65.1.12", "--to", "10.65.1.50", "--port", "80", ...SOCKET];
      const { stdout } = ctl(...command);
      assert.partialDeepStrictEqual(JSON.parse(ctl(...command, "-o", "json").stdout), {
        verdict: "unprotected",
        policyVerdict: "deny",
        problems: [{ kind: "UnprotectedPod" }],
      });
      assert.match(stdout, /^unprotected /);
      assert.match(stdout, problem);
      assert.match(explain(), /^deny /);
      await lab.refresh();
      await readiness(200);
    },
  );

  test("bulrushctl wait reports a Node whose agent has stopped", options, async () => {
    await lab.agent("host-a").stop();
    await waitFails(/No agent is connected from node host-a\n/);
  });
});
