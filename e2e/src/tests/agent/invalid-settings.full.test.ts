import assert from "node:assert/strict";
import { execSync, spawnSync } from "node:child_process";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { CTL } from "../../harness/paths.ts";
import { launchAgent, launchTypha } from "../../harness/launcher.ts";

const TYPO = "eni,veth*";
/**
 * Shell script that creates two pods' networks. Policy denies pod1. pod2 has no WorkloadEndpoint yet, so its traffic is
 * dropped only because its interface name has a workload prefix.
 */
const NETWORK = `
  ip link set lo up
  ip address add 192.0.2.1/32 dev lo
  for i in 1 2; do
    ip netns add pod$i
    ip link add eni$i up type veth peer name eth0 netns pod$i
    ip route add 10.65.0.$i dev eni$i
    ip -n pod$i address add 10.65.0.$i/32 dev eth0
    ip -n pod$i link set eth0 up
    ip -n pod$i route add default dev eth0
  done`;

function resource(kind: string, name: string, spec: unknown, metadata = {}): Resource {
  return { apiVersion: CALICO_V3, kind, metadata: { name, ...metadata }, spec };
}

const felix = (spec: unknown, name = "default") => resource("FelixConfiguration", name, spec);

const DENIED_POD = [
  { apiVersion: "v1", kind: "Node", metadata: { name: "h" } },
  resource("GlobalNetworkPolicy", "deny", { selector: "all()", types: ["Ingress", "Egress"] }),
  resource(
    "WorkloadEndpoint",
    "h-k8s-p-eth0",
    { node: "h", orchestrator: "k8s", pod: "p", endpoint: "eth0", interfaceName: "eni1", ipNetworks: ["10.65.0.1/32"] },
    { namespace: "default" },
  ),
];

const ruleset = (): string => execSync("nft list ruleset", { encoding: "utf8" });
const podsReachingHost = (): string[] =>
  ["pod1", "pod2"].filter(
    (pod) =>
      spawnSync("ip", ["netns", "exec", pod, "timeout", "2", "bash", "--norc", "-c", ": </dev/tcp/192.0.2.1/8080"])
        .status === 0,
  );
const readiness = () => fetch("http://localhost:9099/readiness");

labTests(import.meta.filename, () => {
  const server = createServer((socket) => socket.destroy()).listen(8080);
  const manifests = tempDirectory();
  const write = (...settings: Resource[]) => writeManifest(join(manifests, "all.json"), [...DENIED_POD, ...settings]);
  const ctl = (...args: string[]) =>
    spawnSync(process.execPath, ["--conditions=bulrush-source", CTL, ...args, "-f", manifests], { encoding: "utf8" });

  /** Starts a new Typha and an agent on a kernel without rules. */
  function boot(t: TestContext, stateDirectory: string) {
    execSync("nft flush ruleset");
    const logs = tempDirectory();
    const typha = launchTypha({
      logFile: join(logs, "typha"),
      env: { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: manifests },
    });
    const agent = launchAgent({
      logFile: join(logs, "agent"),
      env: {
        FELIX_TYPHAADDR: "127.0.0.1:5473",
        FELIX_FELIXHOSTNAME: "h",
        FELIX_HEALTHENABLED: "true",
        FELIX_ROUTESYNCDISABLED: "true",
        FELIX_STATEDIR: stateDirectory,
        FELIX_MTUFILE: "none",
      },
    });
    const stop = async (): Promise<void> => {
      await agent.stop();
      await typha.stop();
    };
    t.after(stop);
    return { agent, stop };
  }

  before(() => void execSync(`set -e; ${NETWORK}`));
  after(() => server.close());

  test("a typo in interfacePrefix leaves policy enforced, also after a reboot", async (t) => {
    await waitFor(() => podsReachingHost().length === 2);
    const state = tempDirectory();
    write(felix({ interfacePrefix: "eni" }));
    const first = boot(t, state);
    await waitFor(() => ruleset().includes('"eni*"'));

    // Also change the deny action, so that the test can detect when the edit has reached the kernel.
    write(felix({ interfacePrefix: TYPO, nftablesFilterDenyAction: "Reject" }));
    await waitFor(() => ruleset().includes(" reject"));
    assert.deepEqual(podsReachingHost(), []);
    assert.match(first.agent.logTail(100), /InterfacePrefix.*keeping the last good value eni/);

    await first.stop();
    boot(t, state);
    await waitFor(async () => (await readiness()).ok);
    assert.match(ruleset(), /"eni\*"/);
    assert.deepEqual(podsReachingHost(), []);
  });

  for (const [title, ...settings] of [
    ["a typo", felix({ interfacePrefix: TYPO })],
    ["a field of the wrong type", felix({ interfacePrefix: ["eni"] })],
    ["a malformed spec", felix("interfacePrefix=eni")],
    ["a per-node typo", felix({ interfacePrefix: "cali" }), felix({ interfacePrefix: TYPO }, "node.h")],
    ["a selected configuration", felix({ nodeSelector: "all()", interfacePrefix: 5 }, "some")],
  ] as const) {
    test(`validate rejects ${title}, and a new agent waits for the correction`, async (t) => {
      write(...settings);
      assert.equal(ctl("validate").status, 1);
      assert.match(ctl("debug", "render", "--hostname", "h").stderr, /An agent would not start:.*InterfacePrefix/);
      boot(t, "none");
      await waitFor(async () => assert.match(await (await readiness()).text(), /NOT READY +invalid settings/));
      assert.deepEqual(ruleset().match(/^table .*/gm), ["table inet calico-startup {"]);

      write(felix({ interfacePrefix: "eni" }));
      await waitFor(() => ruleset().includes('"eni*"'));
    });
  }
});
