import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { release } from "node:os";
import { after, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

const A = "10.65.0.2";
const ON = { NFTablesFlowTableOffload: "All" } as const;

const FLOWTABLE = `table ip probe {
  flowtable f { hook ingress priority 0; }
  chain c { type filter hook forward priority 0; meta l4proto tcp flow add @f; }
}`;

/**
 * Returns the reason why flowtables are unusable on this machine, or `undefined` if they are usable. Checks the kernel
 * release and probes with nft(8).
 */
function flowtablesUnsupportedReason(): string | undefined {
  const [major = 0, minor = 0] = release().split(/[.-]/).map(Number);
  if (major < 6 || (major === 6 && minor < 4)) return "kernels before 6.4 cannot delete offloaded flows";
  const { status, stderr } = spawnSync("nft", ["-c", "-f", "-"], { encoding: "utf8", input: FLOWTABLE });
  if (status === 0) return undefined;
  assert.match(stderr, /No such file or directory|not supported/);
  return "this kernel has no flowtables";
}

function defineTests(): void {
  const skipReason = flowtablesUnsupportedReason();
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  let send: (message: string) => Promise<string>;

  const pod = (fields: Parameters<typeof workload>[1] = {}): ToDataplane =>
    workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), profile_ids: ["open"], ...fields });
  /** Returns the number of packets to the pod that have reached the forward hook. */
  const forwardHookPackets = (): number =>
    Number(dataplane.kernel.nft.readTable("ip", "probe")?.chains.get("ahead")?.rules[0]?.counter?.packets ?? 0n);
  /** Echoes five messages and returns how many packets to the pod reached the forward hook meanwhile. */
  const exchange = async (): Promise<number> => {
    const before = forwardHookPackets();
    for (let i = 0; i < 5; i++) assert.equal(await send("word"), "word");
    return forwardHookPackets() - before;
  };
  /** Sends traffic until the flow reaches the expected offload state. The kernel offloads a flow only on a packet. */
  const waitForOffloadState = async (isOffloaded: boolean): Promise<void> => {
    for (let tries = 0; tries < 100; tries++) if (((await exchange()) === 0) === isOffloaded) return;
    assert.fail(isOffloaded ? "the flow was not offloaded" : "the flow is still offloaded");
  };

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    dataplane = startKernelDataplane(ON);
    await lab.serve("a", 80);
    await dataplane.send(profile("open", [rule("allow")], [rule("allow")]), pod(), IN_SYNC);
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
    lab.nft(`table ip probe {
      chain ahead { type filter hook forward priority -10; ip daddr ${A} meta l4proto tcp counter; }
    }`);
  });
  after(async () => {
    lab.close();
    await dataplane.stop();
  });

  it("reaches in-sync on a kernel without usable flowtables", {
    skip: skipReason === undefined && "this kernel has flowtables",
  }, async () => {
    await waitFor("the dataplane is in sync", () => dataplane.status()?.phase === "in-sync");
    assert.deepEqual(dataplane.kernel.nft.flowtables("ip", "calico"), []);
  });

  it("offloads a flow, and returns it to the rules while a QoS limit applies", {
    skip: skipReason ?? skipWithoutDscp(),
  }, async () => {
    send = await lab.openConnection("ext", A, 80);
    assert.deepEqual(dataplane.kernel.nft.flowtables("ip", "calico")[0]?.devices.toSorted(), ["calia", "eth0"]);
    await waitForOffloadState(true);
    for (const fields of [
      { qos_controls: { ingressMaxConnections: 9 } },
      { qos_controls: { egressPacketRate: 1_000_000 } },
      { qos_policies: [{ destination: "external", dscp: 46 }] },
    ]) {
      await dataplane.send(pod(fields));
      await waitForOffloadState(false);
      await dataplane.send(pod());
      await waitForOffloadState(true);
    }
    lab.run("nft delete table ip probe");
    await dataplane.send(pod({ state: "inactive" }));
    assert.equal(await send("word"), "", "traffic to an inactive workload is dropped");
  });
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
