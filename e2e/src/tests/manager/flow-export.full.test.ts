import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";
import { CertificateAuthority, waitFor } from "@bulrush/testkit";
import { buildBundle } from "../../harness/bundle.ts";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { goVersion } from "../../harness/kube/binaries.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { Program } from "../../harness/program.ts";
import { otlpReceiverBinary } from "../../harness/real-cluster/tools.ts";
import { calico } from "../../harness/resources.ts";

const DISK = "/run/flowlogs";
const METRICS_PORT = 9091;
const [LOST, QUEUED, DENIED, ADDED] = [8001, 8002, 8003, 8004];

type Entry = Partial<RecordedFlow> & { readonly gap?: FlowGap };

const skip = goVersion() === undefined && process.env["CI"] !== "true" && "building the OTLP receiver needs Go";
// The build needs the network, which the test's namespace lacks.
const receiverBinary = skip ? "" : await otlpReceiverBinary();

const host = (name: string, address: string) => ({ name, addresses: [must(parseAddress(address), address)] });

labTests(import.meta.filename, () => {
  test("the shipped manager exports to the Collector's OTLP receiver and a file, after an outage of both", {
    skip,
  }, async (t) => {
    mkdirSync(DISK);
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", DISK]);
    writeFileSync(join(DISK, "filler"), Buffer.alloc(2 ** 20));
    const { caFile, certFile, keyFile } = new CertificateAuthority().issue({ commonName: "otlp", ips: ["127.0.0.1"] });
    const env = {
      MANAGER_FLOWLOGSFILEENABLED: "true",
      MANAGER_FLOWLOGSFILEDIRECTORY: DISK,
      OTEL_EXPORTER_OTLP_ENDPOINT: "https://127.0.0.1:4318",
      OTEL_EXPORTER_OTLP_CERTIFICATE: caFile,
      OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: certFile,
      OTEL_EXPORTER_OTLP_CLIENT_KEY: keyFile,
      OTEL_EXPORTER_OTLP_HEADERS: "authorization=Bearer%20token",
      OTEL_RESOURCE_ATTRIBUTES: "k8s.cluster.name=lab",
    };
    const hosts = [host("oak", "192.0.2.1"), host("elm", "192.0.2.2")] as const;
    const lab = new Lab({
      typhas: 0,
      hosts,
      agentEnv: { FELIX_FLOWLOGSFLUSHINTERVAL: "1", FELIX_PROMETHEUSMETRICSENABLED: "true" },
      bundle: await buildBundle(),
      probeTimeouts: { dropTimeoutMs: 300 },
    });
    t.after(() => lab.stop());
    const { namespace } = must(lab.network.host("oak"), "oak");
    for (const port of [LOST, QUEUED, DENIED, ADDED]) lab.prober.serve(namespace, "TCP", port);
    const allow = (...ports: number[]): void => {
      const ingress = [{ action: "Allow", protocol: "TCP", destination: { ports } }];
      lab.write([
        calico("HostEndpoint", "oak", { node: "oak", interfaceName: "eth0", expectedIPs: ["192.0.2.1"] }),
        calico("GlobalNetworkPolicy", "web", { selector: "all()", ingress }),
      ]);
    };
    const connect = (port: number) =>
      lab.waitForVerdicts(`port ${port}`, [lab.probe("elm", "oak", "TCP", port, port !== DENIED)]);
    lab.disableForwarding();
    allow(LOST);
    const manager = await lab.startManager(env);
    lab.startAgent();
    await lab.waitUntilReady();
    const until = (description: string, check: () => void) => waitFor(description, check, manager.whileRunning);

    await connect(LOST);
    await until("both exports have failed", () => {
      assert.match(manager.logTail(100), /ENOSPC/);
      assert.match(manager.logTail(100), /ECONNREFUSED/);
    });
    allow(QUEUED, ADDED);
    for (const port of [ADDED, DENIED]) await connect(port);
    const probe = { ...lab.probe("elm", "oak", "TCP", QUEUED, true), expect: true };
    assert.deepEqual(await lab.prober.run([probe, probe, probe]), [true, true, true]);

    rmSync(join(DISK, "filler"));
    const tls = { cert_file: certFile, key_file: keyFile, client_ca_file: caFile };
    const config = { protocols: { http: { endpoint: "127.0.0.1:4318", include_metadata: true, tls } } };
    const receiver = new Program(receiverBinary, {
      args: [JSON.stringify(config)],
      namespace,
      logFile: "/run/otlp.log",
    });
    t.after(() => receiver.stop());
    const targets = {
      ENOSPC: () => readFileSync(join(DISK, "flows.log"), "utf8").trimEnd().split("\n"),
      ECONNREFUSED: () => receiver.log().map(({ body }) => String(body)),
    };
    for (const [cause, readLines] of Object.entries(targets))
      await until(`the export has recovered from ${cause}`, () => {
        const entries = readLines().map((line) => JSON.parse(line) as Entry);
        const allowed = entries.filter(({ port, decision }) => port === QUEUED && decision?.verdict === "allow");
        assert.equal(
          allowed.reduce((sum, { count = 0 }) => sum + count, 0),
          3,
        );
        assert.ok(entries.some(({ port }) => port === DENIED));
        assert.ok(entries.some(({ gap }) => gap?.message.includes(cause)));
      });

    const denial = receiver.log().find(({ body }) => String(body).includes(`"port":${DENIED}`));
    assert.partialDeepStrictEqual(denial, {
      authorization: ["Bearer token"],
      resource: { "service.name": "bulrush-agent", "host.name": "oak", "k8s.cluster.name": "lab" },
      event: "bulrush.flow",
      severity: "Warn",
      timeMs: (JSON.parse(String(denial?.["body"])) as Entry).lastMs,
      attributes: {
        "source.address": "192.0.2.2",
        "destination.address": "192.0.2.1",
        "destination.port": DENIED,
        "network.transport": "tcp",
        "network.type": "ipv4",
        "bulrush.flow.verdict": "deny",
      },
    });
    const { text: metrics } = await getInside(namespace, METRICS_PORT, "/metrics");
    assert.match(metrics, /^bulrush_denied_connections_total\{namespace="",policy=".+"\} [1-9]/m);
    assert.equal(await manager.stop(), 0);
  });
});
