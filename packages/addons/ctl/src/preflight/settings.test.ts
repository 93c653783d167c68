import assert from "node:assert/strict";
import { test } from "node:test";
import { checkEnvironment } from "./settings.ts";

const container = (owner: string, values: Record<string, string>) => ({ owner, values, unresolved: [], secrets: [] });

for (const [variable, text] of [
  ["FELIX_IPTABLESMARKMASK", "0x00ff0000"],
  ["FELIX_NFTABLESMARKMASK", "0x00ff0000"],
  ["FELIX_FEATUREDETECTOVERRIDE", "ChecksumOffloadBroken=true"],
] as const)
  test(`reports calico-node's ${variable} by that name until the agent has it`, () => {
    const warnings = (agentEnv: Record<string, string>): string[] =>
      checkEnvironment(
        { resources: [], updates: [], problems: [] },
        [container("calico-node", { [variable]: text })],
        [container("bulrush-agent", agentEnv)],
      ).flatMap(({ status, message }) => (status === "pass" ? [] : message));
    assert.deepEqual(warnings({}), [`calico-node sets ${variable}=${text}, which the agent does not see`]);
    assert.deepEqual(warnings({ [variable]: text }), []);
  });

for (const [calico, agent, status] of [
  [{ ETCD_ENDPOINTS: "https://etcd:2379" }, { DATASTORE_TYPE: "kubernetes" }, "fail"],
  [{ DATASTORE_TYPE: "etcdv3" }, {}, "fail"],
  [{ DATASTORE_TYPE: "kubernetes", ETCD_ENDPOINTS: "https://etcd:2379" }, {}, "pass"],
  [{ USE_POD_CIDR: "true" }, {}, "warn"],
  [{ USE_POD_CIDR: "true" }, { USE_POD_CIDR: "true" }, "pass"],
] as const)
  test(`calico-node with ${JSON.stringify(calico)} and an agent with ${JSON.stringify(agent)}: ${status}`, () => {
    const findings = checkEnvironment(
      { resources: [], updates: [], problems: [] },
      [container("calico-node", calico)],
      [container("bulrush-agent", agent)],
    );
    assert.deepEqual(
      findings.map((finding) => finding.status),
      [status],
    );
  });
