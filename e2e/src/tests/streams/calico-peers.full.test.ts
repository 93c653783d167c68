/** Checks the diagnosis of Calico's protocol against Calico's own Typha and Felix, from BULRUSH_CALICO_BIN. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { fetchMetric } from "../../harness/endpoints.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import { CTL } from "../../harness/paths.ts";
import { LAUNCHERS } from "../../harness/launcher.ts";
import { type Env, Program } from "../../harness/program.ts";
import { agentTlsEnv, issueSyncTls, typhaTlsEnv } from "../../harness/tls.ts";

const CALICO_BIN = process.env["BULRUSH_CALICO_BIN"] ?? "";
const skip = CALICO_BIN === "" ? "BULRUSH_CALICO_BIN is not set" : skipWithoutKube();
const CALICO = "127.0.0.1:5473";
const BULRUSH_PORT = 5474;
const METRICS_PORT = 9193;

async function ctl(env: Env, ...args: readonly string[]): Promise<string> {
  const options = { env, reject: false, all: true } as const;
  const { all, exitCode } = await execa(process.execPath, ["--conditions=bulrush-source", CTL, ...args], options);
  assert.notEqual(exitCode, 0, all);
  return all;
}

labTests(import.meta.filename, () => {
  for (const [title, calicoTls, bulrushTls] of [
    ["without TLS", false, false],
    ["with TLS", true, true],
    ["when only Bulrush uses TLS", false, true],
  ] as const) {
    test(`Bulrush identifies Calico's Typha and Felix ${title}`, { skip }, async (t) => {
      mkdirSync(WORK_DIR, { recursive: true });
      const network = new LabNetwork();
      const etcd = await EtcdServer.start();
      const programs: Program[] = [];
      t.after(async () => {
        await Promise.all(programs.map((program) => program.stop("SIGKILL")));
        await etcd.stop();
        network.close();
      });
      const tls = issueSyncTls();
      const serverEnv = (hasTls: boolean): Env => (hasTls ? typhaTlsEnv(tls.server) : {});
      const clientEnv = (hasTls: boolean): Env => (hasTls ? agentTlsEnv(tls.client) : {});
      const start = (
        name: "calico-typha" | "calico-felix" | "bulrush-typha" | "bulrush-agent",
        extra: Env,
      ): Program => {
        const env = { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: etcd.endpoint, ...extra };
        const options = { env, logFile: join(WORK_DIR, `${name} ${title}.log`) };
        const program =
          name === "bulrush-typha" || name === "bulrush-agent"
            ? LAUNCHERS[name](options)
            : new Program(join(CALICO_BIN, name), options);
        programs.push(program);
        return program;
      };
      const logs = (program: Program, pattern: RegExp) =>
        waitFor(`the log matches ${pattern}`, () => pattern.test(program.logTail(1000)), {
          ...program.whileRunning,
          timeoutMs: 60_000,
        });

      const calico = start("calico-typha", {
        ...serverEnv(calicoTls),
        TYPHA_DATASTORETYPE: "etcdv3",
        TYPHA_ETCDENDPOINTS: etcd.endpoint,
        TYPHA_LOGFILEPATH: "none",
        TYPHA_LOGSEVERITYSYS: "none",
      });
      await logs(calico, /Opened listen socket/);
      const diagnosis = /127\.0\.0\.1:5473 is Calico's Typha/;
      const env = clientEnv(bulrushTls);
      await logs(start("bulrush-agent", { ...env, FELIX_TYPHAADDR: CALICO, FELIX_STATEDIR: "none" }), diagnosis);
      assert.match(
        await ctl(env, "debug", "watch", "--syncer=felix", "--addr", CALICO, "--once", "--timeout", "5"),
        diagnosis,
      );
      calico.assertRunning();

      const typha = start("bulrush-typha", {
        ...serverEnv(bulrushTls),
        TYPHA_SERVERPORT: String(BULRUSH_PORT),
        TYPHA_PROMETHEUSMETRICSENABLED: "true",
        TYPHA_PROMETHEUSMETRICSPORT: String(METRICS_PORT),
      });
      await logs(typha, /Listening for sync clients/);
      start("calico-felix", {
        ...clientEnv(calicoTls),
        FELIX_DATASTORETYPE: "etcdv3",
        FELIX_ETCDENDPOINTS: etcd.endpoint,
        FELIX_TYPHAADDR: `127.0.0.1:${BULRUSH_PORT}`,
        FELIX_LOGFILEPATH: "none",
        FELIX_LOGSEVERITYSYS: "none",
        FELIX_NFTABLESMODE: "Enabled",
        FELIX_USAGEREPORTINGENABLED: "false",
        FELIX_XDPENABLED: "false",
        FELIX_DebugSkipCTLBCleanup: "true",
      });
      await logs(typha, /Calico's sync protocol/);
      assert.ok(await fetchMetric(METRICS_PORT, 'bulrush_typha_connections_rejected{code="calico-protocol"}'));
    });
  }
});
