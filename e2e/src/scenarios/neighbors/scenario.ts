/**
 * Probes each setup of setups.ts without Bulrush, with it, and under a deny-all. Every setup gets two new nodes and a
 * router, with their own network, mount and PID namespaces. Debian's CNI plugins attach the pods, and the agents have
 * the settings of the rendered chart. Once the control has passed, each probe is sent once, so a single lost datagram
 * fails the setup. `--quick` runs the setups with `isQuick`.
 *
 * Tailscale is built without its log uploader, and the other programs are unpacked into the cache. Only the nodes see
 * them, so no daemon or firewall is installed on the machine.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { prepareLabBundle } from "../../harness/bundle.ts";
import { skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";
import { debianPackageTree, echoProgram } from "../../harness/real-cluster/tools.ts";
import type { Scenario } from "../scenario.ts";
import { Installation } from "./installation.ts";
import type { Checks, Probe } from "./probes.ts";
import type { Setup } from "./setup.ts";
import { SETUPS } from "./setups.ts";
import { NeighborsTestbed } from "./testbed.ts";

const DENY_ALL = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "deny-all", namespace: "default" },
  spec: { podSelector: {}, policyTypes: ["Ingress", "Egress"] },
};

/** Sends each probe once, and describes those that pass although they should not, or the reverse. */
async function mismatches(probes: readonly Probe[], shouldPass: boolean): Promise<string[]> {
  const call = `${await echoProgram()} call ${shouldPass ? "10s" : "1s"}`;
  const senders = [...Map.groupBy(probes, ({ from }) => from)].map(async ([host, sent]) => {
    const outcomes = (await host.shell(`${call} ${sent.map(({ target }) => quote(target)).join(" ")}`)).split("\n");
    return sent.flatMap(({ target }, i) =>
      (outcomes[i] === "open") === shouldPass ? [] : `${host.name} -> ${target}: ${outcomes[i]}`,
    );
  });
  return (await Promise.all(senders)).flat();
}

async function expectTraffic(phase: string, checks: readonly Checks[], podsPass: boolean): Promise<void> {
  const all = (kind: "pods" | "own" | "blocked"): Probe[] => checks.flatMap((some) => some[kind] ?? []);
  const results = [mismatches(all("pods"), podsPass), mismatches(all("own"), true), mismatches(all("blocked"), false)];
  const wrong = (await Promise.all(results)).flat();
  assert.ok(wrong.length === 0, `Unexpected results ${phase}:\n  ${wrong.join("\n  ")}`);
}

async function check(setup: Setup, testbed: NeighborsTestbed): Promise<void> {
  const packages = SETUPS.flatMap((other) => other.packages ?? []);
  await testbed.start(setup.packages && (await debianPackageTree("neighbors", packages)));
  const neighbor = await setup.start(testbed);
  const checks = [testbed.commonChecks(), neighbor];

  // Only the control may take several attempts, while servers start and routes converge.
  await neighbor.exercise?.();
  await waitFor("the control", () => expectTraffic("without Bulrush", checks, true), { timeoutMs: 60_000 });

  const bulrush = new Installation(testbed);
  await bulrush.start(setup.values);
  await neighbor.exercise?.();
  await expectTraffic("with Bulrush and no policy", checks, true);

  await bulrush.apply(DENY_ALL);
  await neighbor.exercise?.();
  await expectTraffic("under a deny-all", checks, false);
  await bulrush.expectNoWarnings();

  if (neighbor.hostPolicy === undefined) return;
  const { manifests, allowed, denied } = neighbor.hostPolicy;
  await expectTraffic("before the host policy", [{ own: [...allowed, ...denied] }], false);
  await bulrush.apply(...manifests);
  await expectTraffic("under the host policy", [{ own: allowed, blocked: denied }], false);
}

/** Returns the last lines of each log, without Bulrush's routine messages. */
function logTails({ directory }: NeighborsTestbed): string {
  const tails = globSync("*/*.log", { cwd: directory }).flatMap((file) => {
    const lines = readFileSync(join(directory, file), "utf8").split("\n");
    const notable = lines.filter((line) => line !== "" && !line.includes('"level":"info"'));
    return notable.slice(-8).map((line) => `${file}: ${line}`);
  });
  return tails.join("\n");
}

export const neighbors: Scenario = {
  name: "neighbors",
  summary: "Beside VPNs, firewalls, container engines and other networks, only a policy changes what passes",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ quick, only = [] }) {
    const names = SETUPS.map(({ name }) => name);
    for (const name of only)
      assert.ok(names.includes(name), `--only is '${name}', expected one of ${names.join(", ")}`);
    const setups = SETUPS.filter(({ name, isQuick }) => (only.length > 0 ? only.includes(name) : !quick || isQuick));
    await prepareLabBundle();
    const failed: string[] = [];
    for (const setup of setups) {
      const testbed = new NeighborsTestbed(setup);
      try {
        await check(setup, testbed);
        progress(`${setup.name}: passed`);
      } catch (error) {
        failed.push(setup.name);
        progress(`${setup.name}: failed: ${messageOf(error)}\n${logTails(testbed)}`);
      } finally {
        await testbed.stop();
      }
    }
    assert.ok(failed.length === 0, `Failed setups: ${failed.join(", ")}`);
    return { setups: setups.length };
  },
};
