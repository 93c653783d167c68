import assert from "node:assert/strict";
import { join } from "node:path";
import { labBundle, prepareLabBundle } from "../harness/bundle.ts";
import { EARLIER, earlierBundle } from "../harness/earlier-release.ts";
import { probesFor, waitForVerdicts } from "../harness/lab/cells.ts";
import { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { KubernetesStore } from "../harness/lab/kubernetes-store.ts";
import { sampleCases } from "../harness/oracles/network-policy-cases.ts";
import { cellsOf, resourcesOf } from "../harness/oracles/network-policy-fixture.ts";
import type { Scenario } from "./scenario.ts";

const HOSTS = ["host-a", "host-b"] as const;

/**
 * In each stage, one agent is of each release, and Typha is of either. The agents swap releases between the stages, so
 * each release also starts from the state that the other has saved, and sends its positions in a hello.
 */
export const versionSkew: Scenario = {
  name: "version-skew",
  summary: `Typha and agents of this release and of ${EARLIER.version} deliver updates to each other, at revisions of 19 digits`,
  needsKube: true,
  async prepare() {
    await Promise.all([prepareLabBundle(), earlierBundle()]);
  },
  async run({ seed, progress }) {
    const store = Promise.withResolvers<KubernetesStore>();
    const openStore = (): Promise<KubernetesStore> => {
      store.resolve(KubernetesStore.start());
      return store.promise;
    };
    const cluster = await Lab.create({ workDir: WORK_DIR, manifestDir: join(WORK_DIR, "manifests"), openStore });
    const datastore = await store.promise;
    assert.match(String(await datastore.server.etcd.revision()), /^\d{19}$/);
    const [current, earlier] = [labBundle(), await earlierBundle()];
    const stages = [
      { typha: current, agents: [current, earlier] },
      { typha: earlier, agents: [earlier, current] },
      { typha: current, agents: [current, earlier] },
    ];
    const cases = sampleCases(2 * stages.length, seed);
    let cells = 0;
    try {
      for (const [stage, { typha, agents }] of stages.entries()) {
        if (stage > 0) await cluster.typha.stop("SIGKILL");
        cluster.startTypha({}, typha);
        const steps = cases.splice(0, 2).flatMap((each) => each.steps);
        for (const [i, step] of steps.entries()) {
          const resources = resourcesOf(step);
          cluster.reconcile(resources, (await datastore.sync(resources)).updates);
          // The running agents first reconnect to the new Typha, and are replaced after its first update.
          if (stage === 0 ? i === 0 : i === 1)
            for (const [n, host] of HOSTS.entries()) {
              if (cluster.hasAgent(host)) await cluster.agent(host).stop();
              cluster.startAgent(host, {}, agents[n]);
            }
          const probes = probesFor(cluster.network, cellsOf(step));
          await waitForVerdicts(`stage ${stage}, step ${i}`, cluster.prober, probes);
          cells += probes.length;
        }
        progress(`Typha of ${typha === current ? "this release" : EARLIER.version} served both agents`);
      }
      for (const program of [cluster.typha, ...HOSTS.map((host) => cluster.agent(host))])
        assert.doesNotMatch(program.logTail(Infinity), /PROTO_[A-Z_]+|bad-message|SYNC_CLIENT_PROTOCOL/);
    } catch (cause) {
      throw new Error(`${cluster.logs()}\n${(cause as Error).message}`, { cause });
    } finally {
      await cluster.stop();
    }
    return { cells, wrong: 0 };
  },
};
