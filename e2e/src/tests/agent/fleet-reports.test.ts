import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { FleetClientsView, FleetView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { ClusterFixture } from "../../harness/cluster/cluster-fixture.ts";
import { fetchFlows } from "../../harness/endpoints.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { CTL } from "../../harness/paths.ts";

const SERVER = "10.65.1.10";

labTests(import.meta.filename, () => {
  test("each Typha reports every agent, a rejected policy and a stopped agent, and serves flows across a restart of the agents", {
    skip: skipWithoutKube(),
  }, async (t) => {
    const fixture = await ClusterFixture.create(["host-a", "host-b"]);
    // The port forward must close before the namespace that it connects to.
    let stopFollowing = (): void => {};
    t.after(() => {
      stopFollowing();
      return fixture.stop();
    });
    await fixture.start(2, { TYPHA_ADMINAUTHENTICATION: "none" });
    await fixture.sync(guardedResources());
    const expectOnEach = async (description: string, check: (view: FleetView) => void): Promise<void> => {
      for (const typha of fixture.typhas)
        await waitFor(description, async () => check((await fixture.queryTypha(typha, "/api/v1/fleet")) as FleetView));
    };
    // The fixture's observers are clients that never acknowledge.
    const problemsOf = ({ problems }: FleetView): string[] =>
      problems.flatMap(({ kind, subject }) =>
        /^Agent|^Certificate/.test(kind) && !subject.startsWith("host-") ? [] : `${kind} ${subject}`,
      );
    await expectOnEach("the fleet has no problems", (view) => {
      assert.deepEqual(problemsOf(view), []);
      assert.deepEqual(
        view.typhas.map(({ report }) => report?.status.balance?.settings.syncerTypes),
        [1, 1],
      );
      assert.ok(view.typhas.every(({ report }) => report?.events.some(({ kind }) => kind === "limit")));
      assert.deepEqual(view.pods, { running: fixture.plan.pods.length, unprotected: 0 });
    });
    const typha = must(fixture.typhas[0], "a Typha");
    const { clients } = (await fixture.queryTypha(typha, "/api/v1/fleet/clients")) as FleetClientsView;
    assert.match(clients.find(({ hostname }) => hostname === "host-b")?.version ?? "", /^\d+\.\d+\.\d+/);

    const forward = await fixture.forward(typha);
    const argv = ["--conditions=bulrush-source", CTL, "flows", "--follow", "-n", "world", "--admin", forward.url];
    const follower = spawn(process.execPath, argv);
    stopFollowing = () => {
      follower.kill("SIGKILL");
      forward.close();
    };
    let output = "";
    for (const stream of [follower.stdout, follower.stderr]) stream.on("data", (chunk) => (output += String(chunk)));
    await waitFor("flows is following", () => assert.match(output, /Observed .* on 2 nodes/));
    const from = must(fixture.network.pod("world/stranger-far"), "the denied client").namespace;
    await fixture.prober.run([
      { from, to: must(parseAddress(SERVER), SERVER), protocol: "TCP", port: 7002, expect: false },
    ]);
    await waitFor("the flow is printed", () =>
      assert.match(
        output,
        /world\/stranger-far +world\/server +7002\/TCP +- +deny .*(?:end of tier default|no rule allows it)/,
      ),
    );

    // The agents stop before the connection has its names.
    fixture.prober.serve(must(fixture.network.pod("world/server"), "the server").namespace, "TCP", 7002);
    const friend = must(fixture.network.pod("world/friend-far"), "the allowed client").namespace;
    await fixture.prober.run([
      { from: friend, to: must(parseAddress(SERVER), SERVER), protocol: "TCP", port: 7002, expect: true },
    ]);
    await fixture.rollAgents();
    await waitFor("both ends have recorded both connections", async () => {
      const { flows, gaps } = await fetchFlows(Number(new URL(forward.url).port), { workload: "world/server" });
      assert.deepEqual(
        flows.map((flow) => `${flow.source.name} ${flow.node} ${flow.decision.verdict} ${flow.answered}`).sort(),
        [
          "friend-far host-a allow 1",
          "friend-far host-b allow 1",
          "stranger-far host-a deny 0",
          "stranger-far host-b allow 0",
        ],
      );
      assert.ok(flows.every(({ unverified }) => !unverified));
      const ofAgents = gaps.filter(({ node }) => node.startsWith("host-"));
      assert.deepEqual(ofAgents.map(({ kind, node }) => `${kind} ${node}`).sort(), [
        "not-recording host-a",
        "not-recording host-b",
      ]);
    });

    const metadata = { name: "broken", namespace: "world" };
    await fixture.admin.apply({
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata,
      spec: { selector: "role == " },
    });
    await must(fixture.agents[1], "the agent of host-b").program.stop("SIGKILL");
    await expectOnEach("both problems are named", (view) => {
      assert.deepEqual(problemsOf(view), ["AgentMissing host-b", "ObjectRejected NetworkPolicy world/broken"]);
      assert.equal(view.healthy, false);
    });
  });
});
