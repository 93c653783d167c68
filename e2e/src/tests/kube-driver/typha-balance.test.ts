import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import type { StatusView } from "@bulrush/proto/admin";
import { createSyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { freePorts, tempDirectory, testRandom, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { FABRIC_ADDRESS, LabNetwork } from "../../harness/lab/network.ts";
import { CRDS } from "../../harness/paths.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { agentTlsEnv, issueSyncTls, typhaTlsEnv } from "../../harness/tls.ts";

const SERVICE = { namespace: "calico-system", name: "my-typha", port: "sync" };

interface Ports {
  readonly sync: number;
  readonly admin: number;
}

function sliceOf({ sync }: Ports): KubeObject {
  const name = `typha-${sync}`;
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace: SERVICE.namespace, labels: { "kubernetes.io/service-name": SERVICE.name } },
    addressType: "IPv4",
    ports: [{ name: SERVICE.port, protocol: "TCP", port: sync }],
    endpoints: [{ addresses: [FABRIC_ADDRESS], targetRef: { kind: "Pod", namespace: SERVICE.namespace, name } }],
  };
}

async function fetchStatus({ admin }: Ports): Promise<StatusView> {
  return (await (await fetch(`http://127.0.0.1:${admin}/api/v1/status`)).json()) as StatusView;
}

function defineTests(): void {
  test("Typha replicas discover each other, count nodes and exchange their load over mutual TLS", async () => {
    new LabNetwork();
    await using kube = await KubeServer.start();
    const { admin } = kube;
    for (const group of ["projectcalico.org", "policy.networking.k8s.io"]) await admin.installCrds(join(CRDS, group));
    await admin.createNamespace(SERVICE.namespace);
    for (const name of ["n1", "n2", "n3"]) await admin.create({ apiVersion: "v1", kind: "Node", metadata: { name } });
    const directory = tempDirectory();
    const certificates = issueSyncTls();
    const [typha, felix] = [typhaTlsEnv(certificates.server), agentTlsEnv(certificates.client)];
    const [a = 0, b = 0, c = 0, d = 0] = await freePorts(4);
    const replicaPorts: readonly Ports[] = [
      { sync: a, admin: b },
      { sync: c, admin: d },
    ];
    const programs = replicaPorts.map((ports) =>
      launchTypha({
        logFile: join(directory, `typha-${ports.sync}.log`),
        env: {
          DATASTORE_TYPE: "kubernetes",
          KUBECONFIG: kube.kubeconfig,
          TYPHA_SERVERHOST: FABRIC_ADDRESS,
          TYPHA_SERVERPORT: String(ports.sync),
          TYPHA_ADMINPORT: String(ports.admin),
          TYPHA_SHUTDOWNTIMEOUTSECS: "1",
          TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes",
          TYPHA_MAXCONNECTIONSLOWERLIMIT: "1",
          TYPHA_K8SSERVICEPOLLINTERVALSECS: "0.2",
          TYPHA_K8SNAMESPACE: SERVICE.namespace,
          TYPHA_K8SSERVICENAME: SERVICE.name,
          TYPHA_K8SPORTNAME: SERVICE.port,
          ...typha,
        },
      }),
    );
    const [first, second] = programs as [Program, Program];
    const [firstPorts, secondPorts] = replicaPorts as [Ports, Ports];
    const tls = tlsFromParameters({
      caFile: felix.FELIX_TYPHACAFILE,
      certFile: felix.FELIX_TYPHACERTFILE,
      keyFile: felix.FELIX_TYPHAKEYFILE,
      serverCN: felix.FELIX_TYPHACN,
    });
    assert.ok(tls);
    const client = createSyncClient({
      servers: [{ host: FABRIC_ADDRESS, port: secondPorts.sync }],
      tls,
      hostname: "n1",
      info: "test",
      syncer: "felix",
      clock: systemClock({ keepAlive: true }),
      random: testRandom,
      callbacks: { onUpdates: () => undefined, onStatusUpdated: () => undefined },
    });
    try {
      for (const ports of replicaPorts) await admin.create(sliceOf(ports));
      client.start();
      await waitFor(
        "Typha discovers its peer and the nodes",
        async () => {
          const { balance, ready, health } = await fetchStatus(firstPorts);
          assert.ok(ready, health);
          // The connection limit for 3 nodes and 2 replicas is 1 * (1 + floor(1.2 * 3 / 1)) = 4.
          const { limit, reason, typhas, nodes, problem } = balance ?? {};
          assert.deepEqual(
            { limit, reason, typhas, nodes, problem },
            { limit: 4, reason: "fraction+20%", typhas: 2, nodes: 3, problem: null },
          );
          const peers = balance?.peers.map(({ address, streams, acceptsClients }) => ({
            address,
            streams,
            acceptsClients,
          }));
          assert.deepEqual(peers, [
            { address: `${FABRIC_ADDRESS}:${secondPorts.sync}`, streams: 1, acceptsClients: true },
          ]);
        },
        first.whileRunning,
      );
      const limits = await runCli(["limits", "--admin", `http://127.0.0.1:${firstPorts.admin}`, "-o", "json"]);
      assert.equal((JSON.parse(limits.out) as { readonly limit: number }).limit, 4, limits.err);
      const watched = await runCli(
        ["debug", "watch", "--syncer", "bgp", "--once", "--addr", `${FABRIC_ADDRESS}:${firstPorts.sync}`],
        "",
        felix,
      );
      assert.match(watched.out, /nodes\/n1.*\{"type":"status","status":"in-sync"\}\n$/s);

      await second.stop("SIGKILL");
      await admin.delete(sliceOf(secondPorts));
      await waitFor(
        "Typha detects that it is the only replica",
        async () => {
          const { balance } = await fetchStatus(firstPorts);
          assert.deepEqual([balance?.limit, balance?.reason, balance?.peers], [10_000, "lone typha", []]);
        },
        first.whileRunning,
      );
    } finally {
      await client.stop();
      for (const program of programs) await program.stop("SIGKILL");
    }
  });
}

const skip = skipWithoutKube();
if (skip === false) labTests(import.meta.filename, defineTests);
else test("Typha replicas discover each other", { skip }, () => undefined);
