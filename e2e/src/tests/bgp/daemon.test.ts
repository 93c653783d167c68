/** Runs bulrush-bgp with a real BIRD, Typha and API server. A second BIRD in another namespace is the router. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CALICO_CRD_V1 } from "@bulrush/model";
import { type Check, kernelTests, tempDirectory, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { prepareLab } from "../../harness/lab/enter.ts";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";
import { launchTypha } from "../../harness/launcher.ts";
import { Program } from "../../harness/program.ts";

const CONFIG = "/run/bulrush/bgp/bird.conf";
const sh = (script: string): string => execFileSync("sh", ["-ec", script], { encoding: "utf8" });
const get = async (port: number, path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
const isReady = async () => (await fetch("http://127.0.0.1:9089/readiness")).ok;
const report = () => get(9097, "/api/v1/clients");
const advertised = () => sh("ip -n router route show proto bird");
const calico = (kind: string, name: string, spec: object) => ({
  apiVersion: CALICO_CRD_V1,
  kind,
  metadata: { name },
  spec,
});
const secret = (password: string) => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "bgp", namespace: "kube-system" },
  data: { router: btoa(password) },
});
const routerConfig = (password: string) => `
  router id 192.0.2.254; log stderr all;
  protocol device {}
  protocol kernel { ipv4 { export where source = RTS_BGP; }; }
  protocol static { ipv4; route 198.51.100.0/24 blackhole; route 203.0.113.9/32 blackhole;
    route 10.65.1.7/32 blackhole; }
  protocol bgp { local as 65000; neighbor 192.0.2.1 as 64512; password "${password}"; passive; error wait time 1, 1;
    graceful restart; ipv4 { import all; export all; }; }`;

async function createObjects({ admin }: KubeServer): Promise<void> {
  await admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  const password = { secretKeyRef: { name: "bgp", key: "router" } };
  const status = { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] };
  await admin.create({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "a" },
    spec: { podCIDRs: ["10.65.1.0/24"] },
    status,
  });
  await admin.create(calico("IPPool", "pods", { cidr: "10.65.0.0/16" }));
  await admin.create(calico("BGPPeer", "router", { peerIP: "192.0.2.254", asNumber: 65000, password }));
  await admin.create(secret("hunter-1"));
}

kernelTests(import.meta.filename, () => {
  test("bulrush-bgp", { skip: skipWithoutKube(), timeout: 300_000 }, async (t) => {
    prepareLab();
    const namespace = NetNamespace.create("router");
    sh(`ip link set lo up; ip link add eth0 up type veth peer eth0 netns router; ip addr add 192.0.2.1/24 dev eth0
      ip -n router addr add 192.0.2.254/24 dev eth0; ip -n router link set eth0 up`);
    await using kube = await KubeServer.start();
    await createObjects(kube);

    const directory = tempDirectory();
    const logFile = join(directory, "all.log");
    const keep = (program: Program): Program => {
      t.after(() => program.stop("SIGKILL"));
      return program;
    };
    const env = {
      KUBECONFIG: kube.kubeconfig,
      USE_POD_CIDR: "true",
      FELIX_FELIXHOSTNAME: "a",
      FELIX_TYPHAADDR: "127.0.0.1:5473",
      FELIX_LOGSEVERITYSCREEN: "debug",
      FELIX_PROMETHEUSMETRICSENABLED: "true",
    };
    const startDaemon = () => keep(Program.start({ name: "bulrush-bgp", env, logFile }));
    const startBird = () => keep(new Program(join(REPOSITORY, "packages/addons/bgp/bin/bulrush-bird"), { logFile }));
    writeFileSync("/run/router.conf", routerConfig("hunter-1"));
    const args = ["-f", "-c", "/run/router.conf", "-s", "/run/router.ctl"];
    const router = keep(new Program("bird", { args, namespace, logFile }));
    const until = (check: Check) => waitFor(check, { timeoutMs: 60_000, diagnostics: () => router.logTail() });
    const untilMatch = (read: () => string | Promise<string>, pattern: RegExp) =>
      until(async () => assert.match(await read(), pattern));
    let [daemon, bird] = [startDaemon(), startBird()];

    await t.test("configures nothing before the stream is complete", async () => {
      await untilMatch(() => get(9089, "/readiness"), /waiting for Typha/);
      assert.equal(existsSync(CONFIG), false);
    });
    const typha = keep(launchTypha({ env, logFile }));

    await t.test("exchanges routes, and reports the session", async () => {
      await untilMatch(advertised, /10.65.1.0\/24 via 192.0.2.1/);
      await until(isReady);
      await untilMatch(report, /"source":"BGPPeer router","state":"Established"/);
      await untilMatch(
        () => get(9088, "/metrics"),
        /routes{peer="192.0.2.254",type="GlobalPeer",direction="imported"} 2/,
      );
    });

    await t.test("counts the routes that it refuses", async () => {
      await untilMatch(
        () => get(9088, "/metrics"),
        /routes{peer="192.0.2.254",type="GlobalPeer",direction="refused"} 1/,
      );
    });

    await t.test("answers only this node's CalicoNodeStatus, with the requested classes", async () => {
      const spec = { node: "a", classes: ["Agent", "BGP", "Routes"], updatePeriodSeconds: 0 };
      const other = await kube.admin.create(calico("CalicoNodeStatus", "other", { ...spec, node: "b" }));
      const own = await kube.admin.create(calico("CalicoNodeStatus", "own", spec));
      const status = async () => JSON.stringify((await kube.admin.get(own))["status"]);
      await untilMatch(status, /"routerID":"192.0.2.1","state":"Ready"/);
      assert.match(await status(), /"peerIP":"192.0.2.254","since":"[^"]+","state":"Established","type":"GlobalPeer"/);
      assert.match(
        await status(),
        /"198.51.100.0\/24","gateway":"192.0.2.254","interface":"eth0",[^}]+"BGPPeer"},"type":"FIB"/,
      );
      await kube.admin.patch(own, { spec: { classes: ["BGP"] } });
      await until(async () => assert.doesNotMatch(await status(), /routesV4/));
      assert.equal((await kube.admin.get(other))["status"], undefined);
    });

    await t.test("keeps the password of a deleted Secret, also after a restart", async () => {
      const before = readFileSync(CONFIG, "utf8");
      await kube.admin.delete(secret(""));
      await untilMatch(report, /Secret bgp[^\]]*last working version/);
      await daemon.stop();
      daemon = startDaemon();
      await untilMatch(() => get(9088, "/metrics"), /reconfigurations_total{result="applied"} [1-9]/);
      assert.equal(readFileSync(CONFIG, "utf8"), before);
      assert.match(advertised(), /10.65.1.0/);
    });

    await t.test("follows the rotation of a Secret", async () => {
      await kube.admin.create(secret("hunter-wrong"));
      await untilMatch(() => readFileSync(CONFIG, "utf8"), /hunter-wrong/);
      writeFileSync("/run/router.conf", routerConfig("hunter-2"));
      router.child.kill("SIGHUP");
      await kube.admin.replace(secret("hunter-2"));
      await untilMatch(() => readFileSync("/run/bulrush/bgp/state.json", "utf8"), /hunter-2/);
      await untilMatch(report, /"source":"BGPPeer router","state":"Established"/);
      await untilMatch(advertised, /10.65.1.0/);
    });

    await t.test("keeps routes and passwords through a restart without the API server", async () => {
      await kube.apiserver.kill();
      const before = readFileSync(CONFIG, "utf8");
      assert.equal(await bird.stop(), 0);
      await untilMatch(report, /BIRD does not answer/);
      assert.equal(await isReady(), false);
      assert.equal(await daemon.stop(), 0);
      assert.match(advertised(), /10.65.1.0/);
      assert.match(sh("ip route"), /198.51.100.0/);
      [daemon, bird] = [startDaemon(), startBird()];
      await until(isReady);
      assert.match(readFileSync(logFile, "utf8"), /Graceful restart done/);
      assert.equal(readFileSync(CONFIG, "utf8"), before);
      assert.doesNotMatch(await report(), /hunter/);
    });

    await t.test("stays unready until a session that worked before the restart is back", async () => {
      await Promise.all([daemon.stop(), bird.stop()]);
      sh("birdc -s /run/router.ctl disable bgp1");
      [daemon, bird] = [startDaemon(), startBird()];
      await untilMatch(() => get(9089, "/readiness"), /192.0.2.254, which was established before the restart/);
      sh("birdc -s /run/router.ctl enable bgp1");
      await until(isReady);
    });

    await t.test("restores the session after a restart without Typha", async () => {
      await Promise.all([typha.stop("SIGKILL"), daemon.stop(), bird.stop()]);
      startDaemon();
      startBird();
      await untilMatch(() => get(9088, "/metrics"), /session_up{peer="192.0.2.254",type="unknown"} 1/);
      assert.doesNotMatch(readFileSync(logFile, "utf8"), new RegExp(`hunter|${btoa("hunter")}`));
    });
  });
});
