/** Breaks a manifest, kills the process that reads the directory, and checks the verdicts after its restart. */
import assert from "node:assert/strict";
import { execSync, spawnSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { LAUNCHERS } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";

const NETWORK = `
  ip link set lo up
  ip netns add peer
  ip link add eth0 up type veth peer name eth0 netns peer
  ip address add 192.0.2.1/24 dev eth0
  ip -n peer address add 192.0.2.2/24 dev eth0
  ip -n peer link set eth0 up`;
const PORTS = [8080, 8081, 8082];

const resource = (kind: string, name: string, spec: object): Resource => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name },
  spec,
});
const allow = (port: number, more = {}): Resource =>
  resource("GlobalNetworkPolicy", `port-${port}`, {
    ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }],
    ...more,
  });
const HOST = [
  resource("HostEndpoint", "h", { node: "h", interfaceName: "eth0" }),
  resource("GlobalNetworkPolicy", "reject", { tier: "kube-baseline", ingress: [{ action: "Deny" }] }),
  resource("FelixConfiguration", "default", { nftablesFilterDenyAction: "Reject" }),
];

const openPorts = (): number[] =>
  PORTS.filter((port) => {
    const connect = ["timeout", "1", "bash", "--norc", "-c", `: </dev/tcp/192.0.2.1/${port}`];
    return spawnSync("ip", ["netns", "exec", "peer", ...connect]).status === 0;
  });

labTests(import.meta.filename, () => {
  const servers = PORTS.map((port) => createServer((socket) => socket.destroy()).listen(port));
  before(() => void execSync(`set -e; ${NETWORK}`));
  after(() => servers.forEach((server) => server.close()));

  for (const reader of ["bulrush-typha", "bulrush-agent"] as const) {
    test(`invalid and unreadable files keep their saved versions when ${reader} restarts`, async (t) => {
      const [manifests, state, logs] = [tempDirectory(), tempDirectory(), tempDirectory()];
      const file = (name: string): string => join(manifests, `${name}.json`);
      const datastore = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: manifests };
      const agentEnv = { FELIX_FELIXHOSTNAME: "h", FELIX_MTUFILE: "none", FELIX_STATEDIR: "none" };
      let runs = 0;
      const start = (name: typeof reader, env: Record<string, string>): Program => {
        const program = LAUNCHERS[name]({ env, logFile: join(logs, String(runs++)) });
        t.after(() => program.stop());
        return program;
      };
      const startReader = () =>
        start(reader, { ...datastore, ...agentEnv, FELIX_STATEDIR: state, TYPHA_STATEDIR: state });
      const reportsBoth = (program: Program) =>
        waitFor("both problems are reported", () => {
          assert.match(program.logTail(200), /port-8080: spec\.selecter: .*keeping the last good version/);
          assert.match(program.logTail(200), /b\.json.*Cannot read.*keeping the last valid contents/);
        });
      const savedFiles = () =>
        readdirSync(state, { recursive: true, encoding: "utf8" }).filter((name) =>
          /[0-9a-f]{32}\/[0-9a-f]{32}$/.test(name),
        );

      execSync("nft flush ruleset");
      writeManifest(file("host"), HOST);
      writeManifest(file("a"), [allow(8080)]);
      writeManifest(file("b"), [allow(8081)]);
      const first = startReader();
      if (reader === "bulrush-typha") start("bulrush-agent", { ...agentEnv, FELIX_TYPHAADDR: "127.0.0.1:5473" });
      await waitFor(() => assert.deepEqual([savedFiles().length, openPorts()], [3, [8080, 8081]]));
      writeManifest(file("a"), [allow(8080, { selecter: "all()" })]);
      writeManifest(file("b"), "{");
      await reportsBoth(first);

      await first.stop("SIGKILL");
      // The new policy shows when the kernel has the state of the new process.
      writeManifest(file("c"), [allow(8082)]);
      const second = startReader();
      await waitFor(() => openPorts().includes(8082));
      assert.deepEqual(openPorts(), PORTS);
      await reportsBoth(second);

      rmSync(file("b"));
      await waitFor(() => assert.deepEqual([savedFiles().length, openPorts()], [3, [8080, 8082]]));
    });
  }
});
