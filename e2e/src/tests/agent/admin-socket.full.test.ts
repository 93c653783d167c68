import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { openNftConnection, Transaction } from "@bulrush/nftables";
import type { FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { MANAGER_URL } from "../../harness/manager.ts";
import { CTL } from "../../harness/paths.ts";

const SOCKET = join(WORK_DIR, "state-host-a", "agent.sock");
const SERVER = "10.65.1.10";
const DENIED_CLIENT = "10.65.1.12";
const ALLOWED_CLIENT = "10.65.1.11";
const STAGED_PORT = 7099;
/** Staged policy that would deny one UDP port that the enforced policy allows. */
const STAGED: Resource = {
  apiVersion: "projectcalico.org/v3",
  kind: "StagedNetworkPolicy",
  metadata: { name: "one-port-less", namespace: "world" },
  spec: {
    order: 10,
    selector: "role == 'server'",
    types: ["Ingress"],
    ingress: [{ action: "Deny", protocol: "UDP", destination: { ports: [STAGED_PORT] } }],
  },
};
/** Deadline for polling loops. It is generous because the machine may be busy. */
const TIMEOUT_MS = 180_000;

interface HostReport {
  readonly phase: string;
  readonly endpoints: readonly {
    readonly name: string;
    readonly status?: string;
    readonly addresses: readonly string[];
    readonly tiers: readonly { readonly name: string; readonly ingress: readonly string[] }[];
  }[];
}

interface DriftReport {
  readonly ready: boolean;
  readonly pending: boolean;
  readonly differences: readonly unknown[];
  readonly repairs: readonly { readonly by: string; readonly items: readonly { readonly name: string }[] }[];
}

/** Flows come from the manager, and everything else from the agent. */
const ctlArguments = (args: readonly string[]): string[] => [
  "--conditions=bulrush-source",
  CTL,
  ...args,
  ...(args[0] === "flows" ? ["-A", "--admin", MANAGER_URL] : ["--socket", SOCKET]),
];
const ctl = (...args: readonly string[]): string =>
  execFileSync(process.execPath, ctlArguments(args), { encoding: "utf8" });

/** Returns the first value from `read` that `matches` accepts. */
function firstMatch<T extends {}>(read: () => T | Promise<T>, matches: (value: T) => boolean): Promise<T> {
  return waitFor<T>(matches.toString(), async () => {
    const value = await read();
    assert.ok(matches(value), JSON.stringify(value));
    return value;
  });
}

labTests(import.meta.filename, () => {
  let lab: Lab;
  let flowsProcess: ChildProcess | undefined;

  before(async () => {
    const manifestDir = join(WORK_DIR, "manifests");
    writeManifest(join(manifestDir, "world.json"), [...guardedResources(), STAGED]);
    lab = await Lab.start({ workDir: WORK_DIR, manifestDir });
    await lab.refresh();
    await lab.startManager();
  });
  after(async () => {
    flowsProcess?.kill("SIGKILL");
    await lab.stop();
  });

  test("bulrushctl flows --follow reports the tier that denied a connection", async () => {
    const { network, prober } = lab;
    const from = must(network.pod("world/stranger-near"), "the denied client").namespace;
    const probe = (): Promise<readonly boolean[]> =>
      prober.run([{ from, to: must(parseAddress(SERVER), SERVER), protocol: "TCP", port: 7002, expect: false }]);
    flowsProcess = spawn(process.execPath, ctlArguments(["flows", "--verdict", "deny", "--follow", "-o", "json"]), {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const lines: RecordedFlow[] = [];
    createInterface(must(flowsProcess.stdout, "stdout of bulrushctl")).on("line", (line) =>
      lines.push(JSON.parse(line) as RecordedFlow),
    );
    const denied = (): RecordedFlow | undefined =>
      lines.find(({ port, source }) => source.address === DENIED_CLIENT && port === 7002);
    const deadlineMs = performance.now() + TIMEOUT_MS;
    while (denied() === undefined) {
      assert.ok(performance.now() < deadlineMs, "Timed out waiting for the denied flow to be reported");
      assert.deepEqual(await probe(), [false]);
    }
    const { destination, direction, decision } = denied() ?? assert.fail();
    assert.deepEqual(
      [destination.address, destination.name, direction, decision.tier, decision.rule],
      [SERVER, "server", "ingress", "default", null],
    );
    assert.match(ctl("flows"), /world\/stranger-near +world\/server +7002\/TCP +deny /);
  });

  test("bulrushctl endpoints lists local endpoints with their policies and programming status", async () => {
    const report = (): HostReport => JSON.parse(ctl("debug", "endpoints", "-o", "json")) as HostReport;
    const findServer = ({ endpoints }: HostReport): HostReport["endpoints"][number] | undefined =>
      endpoints.find(({ name }) => name === "world/server");
    const found = await firstMatch(
      report,
      (current) => current.phase === "in-sync" && findServer(current)?.status === "up",
    );
    const server = must(findServer(found), "the server");
    assert.ok(server.addresses.includes(`${SERVER}/32`), JSON.stringify(server));
    // The flow log attributes denied flows to the default tier, so the endpoint must have an ingress policy there.
    assert.ok((server.tiers.find(({ name }) => name === "default")?.ingress.length ?? 0) > 0, JSON.stringify(server));
    assert.match(
      ctl("debug", "endpoints", "world/server"),
      /^world\/server {2}.*10\.65\.1\.10\/32.* up\n {2}ingress: .*tier default/m,
    );
  });

  test("bulrushctl flows lists a connection that a staged policy would deny", async () => {
    const { network, prober } = lab;
    const from = must(network.pod("world/friend-near"), "the allowed client").namespace;
    const to = must(parseAddress(SERVER), SERVER);
    const deadlineMs = performance.now() + TIMEOUT_MS;
    let found: RecordedFlow | undefined;
    while (found === undefined) {
      assert.ok(performance.now() < deadlineMs, "Timed out waiting for the connection to be listed");
      await prober.run([{ from, to, protocol: "UDP", port: STAGED_PORT, expect: false }]);
      const { flows } = JSON.parse(ctl("flows", "--verdict", "staged-deny", "-o", "json")) as FlowRecord;
      found = flows.find(({ port, source }) => source.address === ALLOWED_CLIENT && port === STAGED_PORT);
    }
    assert.deepEqual(
      [found.source.name, found.destination.name, found.decision.verdict, found.staged?.policy, found.staged?.rule],
      ["friend-near", "server", "allow", "StagedNetworkPolicy/world/one-port-less", 0],
    );
  });

  test("bulrushctl drift reports a repaired table and the process that deleted it", async () => {
    const report = (): DriftReport => JSON.parse(ctl("debug", "drift", "-o", "json")) as DriftReport;
    const isSettled = ({ differences, pending, ready }: DriftReport): boolean =>
      ready && !pending && differences.length === 0;
    const findTableRepair = ({ repairs }: DriftReport): DriftReport["repairs"][number] | undefined =>
      repairs.find(({ items }) => items.some(({ name }) => name === "ip calico"));
    await firstMatch(report, isSettled);
    const nft = withNetworkNamespace(must(lab.network.host("host-a"), "host-a").namespace.path, openNftConnection);
    nft.run(new Transaction().deleteTable({ family: "ip", name: "calico" }));
    nft.close();
    const found = await firstMatch(report, (current) => isSettled(current) && findTableRepair(current) !== undefined);
    // Accept any PID: the kernel reports the host PID, which differs from the PID inside the test's PID namespace.
    assert.match(findTableRepair(found)?.by ?? "", /^\S.* \(\d+\)$/);
    await firstMatch(
      () => ctl("debug", "drift"),
      (text) => text.startsWith("No drift: the kernel matches the desired state.\nRecent repairs:\n"),
    );
  });
});
