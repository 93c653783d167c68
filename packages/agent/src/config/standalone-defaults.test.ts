import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { readLocalSettings, saveLastGood } from "./local-settings.ts";
import { sshPorts } from "./standalone-defaults.ts";

test("sshPorts() reads Port and ListenAddress, also from included files", () => {
  const directory = tempDirectory();
  const main = join(directory, "sshd_config");
  mkdirSync(join(directory, "conf.d"));
  writeFileSync(
    main,
    "Include conf.d/*.conf sshd_config\n#Port 1\n  port=2222 # moved\nPort 70000\nPort\nGatewayPorts 2\n",
  );
  writeFileSync(join(directory, "conf.d/a.conf"), 'Port "2200"\nListenAddress ::1\nListenAddress 192.0.2.1\n');
  writeFileSync(join(directory, "conf.d/b.conf"), "ListenAddress [::1]:2201\nListenAddress 192.0.2.1:2202 rdomain x\n");
  writeFileSync(join(directory, "conf.d/c.disabled"), "Port 3\n");
  assert.deepEqual(
    sshPorts(main).toSorted((a, b) => a - b),
    [2200, 2201, 2202, 2222],
  );
  assert.deepEqual(sshPorts(join(directory, "missing")), []);
});

const DIRECTORY = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: "/policy" };
const ETCD = { ETCD_ENDPOINTS: "https://a:2379,https://b:12379" };
const TYPHA = { FELIX_TYPHAADDR: "a:5473,b:15473" };
const POD = { KUBERNETES_SERVICE_HOST: "10.96.0.1", KUBERNETES_SERVICE_PORT: "443" };
const settingsOf = (env: Record<string, string>) =>
  readLocalSettings({ env: { FELIX_STATEDIR: "none", ...env }, configFile: "/nonexistent" }).loaded.values;
const tcpPorts = (list: readonly { protocol: string; port: number }[]) =>
  list.filter(({ protocol }) => protocol.toLowerCase() === "tcp").map(({ port }) => port);

for (const [title, env, outbound] of [
  ["a directory", DIRECTORY, []],
  ["a directory, with a remote manager", { ...DIRECTORY, FELIX_MANAGERADDR: "m:5474" }, []],
  ["etcd", ETCD, [2379, 12379]],
  ["etcd at its default address", { FELIX_DATASTORETYPE: "etcdv3" }, [2379]],
  ["etcd, with a remote manager", { ...ETCD, FELIX_MANAGERADDR: "[fd00::1]:6000" }, [2379, 12379, 6000]],
  ["Typha, with the package's settings", { ...DIRECTORY, ...TYPHA }, [5473, 15473, 5474]],
  ["Typha, without a datastore", TYPHA, [5473, 15473, 5474]],
  ["Typha, without the unused directory", { ...TYPHA, DATASTORE_TYPE: "file" }, [5473, 15473, 5474]],
  ["Typha, with a misspelled datastore", { ...TYPHA, DATASTORE_TYPE: "etcd" }, [5473, 15473, 5474]],
  ["Typha, with an invalid manager", { ...TYPHA, FELIX_MANAGERADDR: "m:0" }, [5473, 15473]],
  ["Kubernetes, if the setting says so", { ...POD, FELIX_STANDALONE: "true" }, []],
] as const)
  test(`a host on ${title} has only SSH and its servers as failsafe TCP ports`, () => {
    const settings = settingsOf(env);
    assert.equal(settings.Standalone, true);
    assert.deepEqual(tcpPorts(settings.FailsafeInboundHostPorts), [...new Set([22, ...sshPorts()])]);
    assert.deepEqual(tcpPorts(settings.FailsafeOutboundHostPorts), outbound);
  });

for (const [title, env] of [
  ["no setting", {}],
  ["Typha and the Kubernetes datastore", { ...TYPHA, DATASTORE_TYPE: "kubernetes" }],
  ["Typha and a kubeconfig", { ...TYPHA, KUBECONFIG: "/kubeconfig" }],
  ["Typha, in a pod", { ...TYPHA, ...POD }],
  ["Typha's Service", { ...ETCD, FELIX_TYPHAK8SSERVICENAME: "typha" }],
  ["etcd, in a pod", { ...ETCD, ...POD }],
  ["etcd and Standalone=false", { ...ETCD, FELIX_STANDALONE: "false" }],
] as const)
  test(`an agent with ${title} has a node's failsafe ports`, () => {
    const { FailsafeInboundHostPorts, FailsafeOutboundHostPorts, Standalone } = settingsOf(env);
    assert.equal(Standalone, false);
    for (const list of [FailsafeInboundHostPorts, FailsafeOutboundHostPorts]) assert.ok(tcpPorts(list).includes(6443));
  });

test("a host's own list replaces the default", () => {
  const settings = settingsOf({ ...DIRECTORY, FELIX_FAILSAFEINBOUNDHOSTPORTS: "tcp:2379" });
  assert.deepEqual(tcpPorts(settings.FailsafeInboundHostPorts), [2379]);
});

test("a misspelled Standalone keeps the ports of its last good value", async () => {
  const env = { ...ETCD, FELIX_STATEDIR: tempDirectory(), FELIX_STANDALONE: "false" };
  await saveLastGood(readLocalSettings({ env, configFile: "/nonexistent" }).loaded);
  assert.ok(tcpPorts(settingsOf({ ...env, FELIX_STANDALONE: "flase" }).FailsafeInboundHostPorts).includes(6443));
});
