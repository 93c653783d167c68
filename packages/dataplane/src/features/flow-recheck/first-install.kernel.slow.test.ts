import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { after, afterEach, before, describe, it } from "node:test";
import { openNftConnection } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { CniLab, POD_CIDRS, podAddresses, SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { BASE, cniPod, SETTINGS } from "../../testing/cni-suite.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { IN_SYNC } from "../../testing/messages.ts";
import { blockWorkloads } from "../policy/startup-block.ts";

const EXT = "192.168.7.2";

/** Opens connections on a host without rules, and checks which of them outlive the agent's start. */
kernelTests(import.meta.filename, () => {
  let lab: CniLab;
  let dataplane: KernelDataplane | undefined;
  const newDirectory = (): string => mkdtempSync("/run/state-");

  const stopAndDeleteRules = async (): Promise<void> => {
    await dataplane?.stop();
    dataplane = undefined;
    for (const [table] of lab.run("nft list tables").matchAll(/^table \w+ calico.*/gm)) lab.nft(`delete ${table}`);
  };
  const start = async (settings: Record<string, string>): Promise<void> => {
    dataplane = startKernelDataplane({ ...SETTINGS, TerminateDeniedConnections: "false", ...settings });
    await dataplane.send(...BASE, cniPod("open", 2, "open"), cniPod("isolated", 3, "isolated"), IN_SYNC);
  };

  /** Starts as the agent does, first with the startup block. Asserts that allowed connections always survive. */
  async function expectDeniedConnections(fate: "kept" | "terminated", settings: Record<string, string>): Promise<void> {
    const open = (paths: readonly (readonly [string, string])[]) =>
      Promise.all(paths.map(([from, to]) => lab.openConnection(from, to, 80)));
    const allowed = await open([["open", EXT], ...podAddresses(2).map((to) => ["ext", to] as const)]);
    const denied = await open([
      ["isolated", EXT],
      ...podAddresses(3).flatMap((to) => [["ext", to] as const, ["open", to] as const]),
    ]);
    const expectEchoes = (connections: typeof allowed, text: string, expected = text): Promise<unknown> =>
      Promise.all(connections.map(async (echo) => assert.equal(await echo(text), expected)));

    const nft = openNftConnection();
    blockWorkloads(nft, { interfacePrefixes: ["cali"], podCidrs: POD_CIDRS });
    nft.close();
    await expectEchoes([...allowed, ...denied], "blocked");

    await start(settings);
    if (fate === "terminated")
      await waitFor("the flows are blocked", () =>
        /set blocked-flows \{[^}]*elements/.test(lab.run("nft list ruleset")),
      );
    assert.equal(await lab.connect("ext", "10.65.0.3", 80), "timeout");
    await expectEchoes(allowed, "enforced");
    await expectEchoes(denied, "enforced", fate === "kept" ? "enforced" : "");
  }

  for (const plugin of ["ptp", "bridge"] as const)
    describe(`first install with the ${plugin} plugin`, { skip: SKIP_WITHOUT_CNI }, () => {
      before(async () => {
        if (lab === undefined) {
          lab = new CniLab();
          // Connections are tracked before the install, as kube-proxy's rules cause.
          lab.nft("table inet proxy { chain c { type filter hook forward priority 10; ct state new counter; }; }");
          await lab.serve("ext", 80);
        }
        for (const [i, name] of ["open", "isolated"].entries()) {
          lab.attach(plugin, name, i + 2);
          await lab.serve(name, 80);
        }
      });
      afterEach(stopAndDeleteRules);
      after(() => {
        for (const name of ["open", "isolated"]) lab.detach(name);
      });

      it("keeps denied connections without revocation, but terminates them when a later start finds the rules missing", async () => {
        const StateDir = newDirectory();
        await expectDeniedConnections("kept", { StateDir });
        await stopAndDeleteRules();
        await expectDeniedConnections("terminated", { StateDir });
      });

      it("terminates denied connections with revocation", () =>
        expectDeniedConnections("terminated", { StateDir: newDirectory(), TerminateDeniedConnections: "true" }));

      it("terminates denied connections if the install cannot be recorded", async () => {
        const StateDir = `${newDirectory()}/file`;
        writeFileSync(StateDir, "");
        await expectDeniedConnections("terminated", { StateDir });
      });
    });
  after(() => lab?.close());
});
