import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { CniLab, SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { assertPaths, cniPod, startCniDataplaneWith } from "../../testing/cni-suite.ts";
import type { KernelDataplane } from "../../testing/kernel-dataplane.ts";
import { workloadRemove } from "../../testing/messages.ts";

kernelTests(import.meta.filename, () => {
  void describe("the routes of pods in Bulrush's network", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: CniLab;
    let dataplane: KernelDataplane;
    let veth: string;
    /** What the plugin itself wrote. */
    let original: string[];
    const start = () => startCniDataplaneWith({ NetworkingEnabled: "true" }, [cniPod("a", 2, "open")]);
    const state = (): string[] => [
      lab.run("ip -4 route show 10.65.0.2"),
      lab.run("ip -6 route show fd65::2"),
      ...(lab.run(`ip address show dev ${veth} scope global`).match(/inet6? \S+/g) ?? []),
    ];
    const expectRepair = async (): Promise<void> => {
      await waitFor("the repair", () => assert.deepEqual(state(), original));
      await assertPaths(lab, { open: [["ext", 2]] });
    };

    before(async () => {
      lab = new CniLab();
      veth = lab.attach("ptp", "a", 2);
      await lab.serve("a", 80);
      original = state();
      dataplane = await start();
    });
    after(async () => {
      await dataplane.stop();
      lab.close();
    });

    for (const commands of [
      ["route del 10.65.0.2"],
      ["route del fd65::2"],
      ["address flush dev VETH scope global"],
      ["link set VETH down", "link set VETH up"],
    ])
      test(`are restored after ip ${commands.join(" and ")}`, async () => {
        for (const command of commands) lab.run(`ip ${command.replace("VETH", veth)}`);
        await expectRepair();
      });

    test("are restored if they were removed while the agent was down", async () => {
      await dataplane.stop();
      lab.run("ip route del 10.65.0.2");
      dataplane = await start();
      await expectRepair();
    });

    test("stay when the pod's endpoint goes, because the pod may still run", async () => {
      await dataplane.send(workloadRemove("a"));
      assert.deepEqual(state(), original);
    });
  });
});
