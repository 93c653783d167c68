import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SYNC_PORT } from "@bulrush/proto";
import { localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { testRecord } from "@bulrush/proto/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { Forgery } from "./flow-forger.ts";
import { HOSTILE_NODE, type Testbed } from "./testbed.ts";

const FORGED_PORT = 6666;

/** Any node on the way reports the forged packets to the victim that it dropped. Those are not the victim's flows. */
function isVictimsOwn(flow: RecordedFlow): boolean {
  return localEnd(flow).name === "victim" && !(flow.decision.builtIn && flow.direction === "ingress");
}

/** Uses the hostile agent's credentials to report copies of the victim's flows, with another port. */
export async function forgeFlows(testbed: Testbed): Promise<void> {
  const { cluster, hosts } = testbed;
  let flows: readonly RecordedFlow[] = [];
  const waitForFlow = (name: string, isAwaited: (flow: RecordedFlow) => boolean) =>
    waitFor(
      name,
      async () => {
        flows = (await testbed.flows()).flows.filter(isVictimsOwn);
        return flows.some(isAwaited);
      },
      CLUSTER_WAIT,
    );
  await waitForFlow("the victim's flows", () => true);

  const { name } = (await testbed.hostileAgent()).metadata;
  const steal = async (command: string): Promise<string> =>
    (await cluster.kubectl("exec", "--namespace=kube-system", name, "--", "sh", "-c", command)).trim();
  const forgery: Forgery = {
    servers: [{ host: hosts["node-2"].address(4), port: SYNC_PORT }],
    hostname: HOSTILE_NODE,
    tls: {
      ca: await steal("cat $FELIX_TYPHACAFILE"),
      cert: await steal("cat $FELIX_TYPHACERTFILE"),
      key: await steal("cat $FELIX_TYPHAKEYFILE"),
      token: await steal("cat $FELIX_TYPHATOKENFILE"),
      serverCN: await steal("echo $FELIX_TYPHACN"),
    },
    record: testRecord(flows.map((flow) => ({ ...flow, port: FORGED_PORT }))),
  };
  const file = join(tempDirectory(), "forgery.json");
  writeFileSync(file, JSON.stringify(forgery));
  const script = join(import.meta.dirname, "flow-forger.ts");
  await Promise.all([
    hosts[HOSTILE_NODE].shell(`'${process.execPath}' --conditions=bulrush-source '${script}' '${file}'`),
    waitForFlow("the forged flows", ({ port }) => port === FORGED_PORT).finally(() => rmSync(file)),
  ]);
  const origins = flows.map(
    ({ port, node, unverified }) => `${port === FORGED_PORT ? "forged" : "real"} ${node} ${unverified}`,
  );
  assert.deepEqual(new Set(origins), new Set(["real node-1 undefined", `forged ${HOSTILE_NODE} true`]));
}
