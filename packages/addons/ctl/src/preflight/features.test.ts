import assert from "node:assert/strict";
import { test } from "node:test";
import { V3 } from "@bulrush/analysis/testing";
import { NO_FILE } from "../input/manifests.ts";
import { checkFeatures } from "./features.ts";

const HOSTS = { wireguardHostEncryptionEnabled: true };
const HOSTS_ENV = { FELIX_WIREGUARDHOSTENCRYPTIONENABLED: "true" };
const ON = { wireguardEnabled: true };

const cases: readonly [specs: Record<string, object>, env: Record<string, string> | undefined, user?: string][] = [
  [{ default: { ...HOSTS, ...ON } }, undefined, "FelixConfiguration default"],
  [{ default: { ...HOSTS, wireguardEnabledV6: true } }, {}, "FelixConfiguration default"],
  [{ default: HOSTS, "node.a": ON }, undefined, "FelixConfiguration default"],
  [{ edge: ON, "node.a": HOSTS }, undefined, "FelixConfiguration node.a"],
  [{ default: HOSTS }, { FELIX_WIREGUARDENABLED: "true" }, "FelixConfiguration default"],
  [{ default: ON }, HOSTS_ENV, "DaemonSet calico-node"],
  [{}, { FELIX_FLOATINGIPS: "Enabled" }, "DaemonSet calico-node"],
  [{}, { FELIX_NFTABLESFLOWTABLEOFFLOAD: "All" }, "DaemonSet calico-node"],
  [{ default: HOSTS }, HOSTS_ENV],
  [{ default: { ...ON, wireguardHostEncryptionEnabled: false } }, undefined],
  [{ default: ON, "node.a": { ...HOSTS, wireguardEnabled: false } }, undefined],
  [{ "node.a": HOSTS, "node.b": ON }, undefined],
  [{ default: { ...HOSTS, ...ON } }, { FELIX_WIREGUARDHOSTENCRYPTIONENABLED: "false" }],
];

for (const [specs, env, user] of cases)
  test(`${JSON.stringify(specs)} with the variables ${JSON.stringify(env ?? null)} ${user ? "fails" : "passes"}`, () => {
    const resources = Object.entries(specs).map(([name, spec]) => ({
      resource: { apiVersion: V3, kind: "FelixConfiguration", metadata: { name }, spec },
      source: NO_FILE,
    }));
    const envs = env ? [{ owner: "DaemonSet calico-node", values: env, unresolved: [], secrets: [] }] : [];
    assert.deepEqual(
      checkFeatures({ resources, updates: [], problems: [] }, envs, []).map(
        ({ status, message }) => `${status} ${message.split(" uses ")[0]}`,
      ),
      [user ? `fail ${user}` : "pass Nothing"],
    );
  });
