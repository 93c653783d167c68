import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { parseAddress } from "@bulrush/ip";
import { labTests } from "../../harness/lab/lab-test.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { calico } from "../../harness/resources.ts";

const host = (name: string, address: string) => ({ name, addresses: [must(parseAddress(address), address)] });
const policy = (port: number) =>
  calico("GlobalNetworkPolicy", "ssh", {
    selector: "all()",
    ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }],
  });

labTests(import.meta.filename, () => {
  test("a standalone host reverts an unconfirmed policy that blocks SSH, also if its agent restarts", async (t) => {
    const hosts = [host("web", "192.0.2.1"), host("laptop", "192.0.2.2")] as const;
    const lab = new Lab({ typhas: 0, hosts, agentEnv: { FELIX_FAILSAFEINBOUNDHOSTPORTS: "none" } });
    t.after(() => lab.stop());
    const ctl = async (line: string, port: number): Promise<void> => {
      const { code, err } = await runCli(line.split(" "), JSON.stringify(policy(port)), {
        BULRUSH_DATASTORE_DIR: lab.manifestDir,
      });
      assert.equal(code, 0, err);
    };
    const expectOpen = (step: string, open: number): Promise<void> =>
      lab.waitForVerdicts(
        step,
        [22, 23].map((port) => lab.probe("laptop", "web", "TCP", port, port === open)),
      );
    for (const port of [22, 23]) lab.prober.serve(must(lab.network.host("web"), "web").namespace, "TCP", port);
    lab.write([calico("HostEndpoint", "web", { node: "web", interfaceName: "eth0" }), policy(22)]);
    lab.disableForwarding();
    lab.startAgent();
    await expectOpen("the initial policy", 22);

    for (const restarts of [false, true]) {
      await ctl("apply -f - --confirm-within 1h", 23);
      await expectOpen("the mistake", 23);
      if (restarts) await lab.agent().stop("SIGKILL");
      // Applying the change again brings its deadline forward, so that the test does not race with the first one.
      await ctl("apply -f - --confirm-within 2s", 23);
      if (restarts) lab.startAgent();
      await expectOpen("the deadline", 22);
    }

    await ctl("apply -f - --confirm-within 1h", 23);
    await ctl("confirm", 23);
    await lab.restartAgent();
    await expectOpen("the confirmation", 23);
  });
});
