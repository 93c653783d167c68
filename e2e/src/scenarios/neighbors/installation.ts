import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { FleetView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { labBundle } from "../../harness/bundle.ts";
import { buildCniPlugins } from "../../harness/cni-plugins.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { type Env, Program } from "../../harness/program.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";
import { agentTlsEnv, issueSyncTls, typhaTlsEnv } from "../../harness/tls.ts";
import { CHART, containerOf, envOf, render } from "../../tests/deploy/chart.ts";
import type { Host } from "./host.ts";
import type { NeighborsTestbed } from "./testbed.ts";

const ADMIN = "--admin http://127.0.0.1:9097";
const CNI_BIN_DIR = "/var/lib/cni/bin";

/** Returns the chart's settings for the agent, without those for its container and for finding Typha and the manager. */
async function chartSettings(values: string | undefined): Promise<Env> {
  const objects = await render(values === undefined ? [] : [`--values=${join(CHART, "values", values)}.yaml`]);
  const settings = Object.entries(envOf(containerOf(objects, "bulrush-agent")));
  return Object.fromEntries(
    settings.flatMap(([name, value]) =>
      /^FELIX_(?:TYPHA|MANAGER)/.test(name) ? [] : [[name, value.replace(/^\/host/, "")]],
    ),
  );
}

/** Bulrush on a testbed: an agent on each node, and a Typha on the router that reads a directory. */
export class Installation {
  readonly #testbed: NeighborsTestbed;
  readonly #manifests: string;
  readonly #agents: Program[] = [];

  constructor(testbed: NeighborsTestbed) {
    this.#testbed = testbed;
    this.#manifests = join(testbed.directory, "manifests");
  }

  /** Starts Bulrush with one of the chart's values files, and waits until the agents are ready. */
  async start(values: string | undefined): Promise<void> {
    const { router, nodes } = this.#testbed;
    const [tls, settings] = [issueSyncTls(), await chartSettings(values)];
    writeManifest(join(this.#manifests, "cluster.json"), this.#testbed.resources());
    const typha = this.#run(router, "bulrush-typha", {
      ...typhaTlsEnv(tls.server),
      DATASTORE_TYPE: "file",
      BULRUSH_DATASTORE_DIR: this.#manifests,
      FELIX_INTERFACEPREFIX: settings["FELIX_INTERFACEPREFIX"] ?? "cali",
      TYPHA_ADMINAUTHENTICATION: "none",
      TYPHA_HEALTHENABLED: "true",
      TYPHA_LOGFILEPATH: "none",
    });
    await waitUntilReady(router, typha, 9098);
    const connection = { ...agentTlsEnv(tls.client), FELIX_TYPHAADDR: `${router.addresses[0]}:5473` };
    // The nodes share this machine's /opt.
    const gate = { FELIX_CNIPLUGINSOURCEDIR: await buildCniPlugins(), FELIX_CNIBINDIR: CNI_BIN_DIR };
    const confDir = must(settings["FELIX_CNICONFDIR"], "the chart's CNI directory");
    await Promise.all(
      nodes.map(async (node) => {
        await node.shell(`
          mkdir -p ${confDir} ${CNI_BIN_DIR}
          ln -s /usr/lib/cni/* ${CNI_BIN_DIR}
          echo ${quote(JSON.stringify(this.#testbed.cniConfiguration(node)))} >${confDir}/10-pods.conflist`);
        const env = { ...settings, ...connection, ...gate, FELIX_FELIXHOSTNAME: node.name };
        const agent = this.#run(node, "bulrush-agent", env);
        this.#agents.push(agent);
        return waitUntilReady(node, agent, 9099);
      }),
    );
  }

  #run({ sandbox }: Host, name: string, env: Env): Program {
    const variables = Object.entries(env).map((pair) => pair.join("="));
    const args = [...variables, "setpriv", "--bounding-set=-all,+net_admin", join(labBundle(), "bin", name)];
    return new Program(sandbox.enter, { args, logFile: join(sandbox.directory, `${name}.log`) });
  }

  #ctl(command: string): Promise<string> {
    return this.#testbed.router.shell(`${labBundle()}/bin/bulrushctl ${command} ${ADMIN}`);
  }

  /** Replaces the policies, and waits until both nodes enforce them. */
  async apply(...policies: Resource[]): Promise<void> {
    const file = join(this.#manifests, "policy.json");
    writeManifest(file, policies);
    await this.#ctl(`wait -f ${file} --timeout 120`);
  }

  /** Fails if an agent has logged a warning, or if `bulrushctl status` has one. */
  async expectNoWarnings(): Promise<void> {
    const warnings = this.#agents.flatMap((agent) => agent.log()).filter(({ level }) => level !== "info");
    assert.ok(warnings.length === 0, `The agents logged:\n${warnings.map((line) => JSON.stringify(line)).join("\n")}`);
    const { problems } = JSON.parse(await this.#ctl("status -o json")) as FleetView;
    assert.ok(problems.length === 0, `The status has problems:\n${problems.map(({ message }) => message).join("\n")}`);
  }
}

async function waitUntilReady(host: Host, program: Program, healthPort: number): Promise<void> {
  const check = () => host.shell(`busybox wget -qO- http://127.0.0.1:${healthPort}/readiness`);
  await waitFor(`Bulrush on ${host.name} to be ready`, check, { ...program.whileRunning, intervalMs: 200 });
}
