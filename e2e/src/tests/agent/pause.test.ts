import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { mismatches, probesFor } from "../../harness/lab/cells.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL } from "../../harness/lab/layout.ts";
import { runningPod } from "../../harness/resources.ts";

const ports = [{ containerPort: 80, protocol: "TCP" }];
const SHOP: Resource[] = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
  runningPod({ namespace: "shop", name: "web", labels: { app: "web" }, node: "oak", ips: ["10.65.1.10"] }),
  runningPod({ namespace: "shop", name: "db", labels: { app: "db" }, node: "elm", ips: ["10.65.2.10"], ports }),
  {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "isolate-db", namespace: "shop" },
    spec: { podSelector: { matchLabels: { app: "db" } }, policyTypes: ["Ingress"] },
  },
];
const PAUSE_ELM: Resource = {
  apiVersion: "projectcalico.org/v3",
  kind: "FelixConfiguration",
  metadata: { name: "node.elm" },
  spec: { enforcementPaused: true },
};

labTests(import.meta.filename, () => {
  test("a node is paused while either switch says so, also without Typha", { timeout: 300_000 }, async (t) => {
    const lab = await Lab.start({ typhas: 1 });
    t.after(() => lab.stop());
    async function expectPackets(connects: boolean): Promise<void> {
      const flow = { from: "shop/web", to: "shop/db", protocol: "TCP", port: 80, connects } as const;
      assert.deepEqual(await mismatches(lab.prober, probesFor(lab.network, [flow])), []);
    }
    async function switchElm(verb: string, exitCode = 0): Promise<string> {
      const { code, err } = await runCli([verb, "--local", "--socket", lab.agentSocket("elm")]);
      assert.equal(code, exitCode, err);
      return err;
    }
    const status = async (): Promise<string> => (await runCli(["status", "--admin", ADMIN_URL])).out;

    lab.write(SHOP);
    await lab.refresh();
    await expectPackets(false);

    lab.write([...SHOP, PAUSE_ELM]);
    await waitFor("the pause", async () => assert.match(await status(), /unhealthy[^]*EnforcementPaused: Node elm/));
    await expectPackets(true);
    assert.match(await switchElm("resume", 1), /stays paused, because EnforcementPaused is set in FelixConfiguration/);

    await switchElm("pause");
    lab.write(SHOP);
    await lab.refresh();
    await expectPackets(true);
    await switchElm("resume");
    await expectPackets(false);

    await switchElm("pause");
    await lab.replica(0).stop("SIGKILL");
    await lab.agent("elm").stop("SIGKILL");
    lab.startAgent("elm");
    await waitFor("the agent's socket", () => switchElm("pause").then(() => true));
    await expectPackets(true);
    await switchElm("resume");
    await expectPackets(false);
  });
});
