import assert from "node:assert/strict";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa, execaSync } from "execa";
import { startRelay } from "../../demo/relay.ts";
import type { KubeObject } from "../kube/kube-admin.ts";
import { KubeServer } from "../kube/kube-server.ts";
import { kubernetesDirectory } from "../real-cluster/tools.ts";
import { putObject } from "./kubernetes-store.ts";
import type { LabHost } from "./network.ts";

interface ProxyOptions {
  readonly hosts: readonly LabHost[];
  /** Namespaces first, then Nodes, dual-stack Services and EndpointSlices with one endpoint each. */
  readonly resources: readonly Resource[];
  readonly podCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
}

/**
 * Lets the real kube-proxy program Services on lab hosts, in nftables mode. Its rules stay when it and its API server
 * are stopped, so the Services cannot change afterwards.
 */
export async function programServices({ hosts, resources, podCidrs, serviceCidrs }: ProxyOptions): Promise<void> {
  const program = join(await kubernetesDirectory(), "kube-proxy");
  await using server = await KubeServer.start({ extraArgs: [`--service-cluster-ip-range=${serviceCidrs.join()}`] });
  for (const resource of resources) {
    await putObject(server.admin, resource as KubeObject);
    if (resource.kind === "Service" && resource.status)
      await server.admin.patch(resource as KubeObject, { status: resource.status }, "status");
  }
  const translations = resources.flatMap((resource) => (resource as { ports?: unknown[] }).ports ?? []).length;
  for (const { namespace, plan } of hosts) {
    // Without a host name, `listen` creates its socket synchronously, and so in the host's namespace.
    const relay = await namespace.run(() =>
      startRelay({ port: server.port }, () => ({ port: server.port, host: "127.0.0.1" })),
    );
    const proxy = namespace.run(() =>
      execa(
        program,
        [
          `--kubeconfig=${server.kubeconfig}`,
          `--hostname-override=${plan.name}`,
          "--proxy-mode=nftables",
          `--cluster-cidr=${podCidrs.join()}`,
          "--oom-score-adj=0",
          // The size of the conntrack table belongs to the whole machine.
          "--conntrack-max-per-core=0",
        ],
        { reject: false, killSignal: "SIGKILL" },
      ),
    );
    let log = "";
    proxy.stderr.on("data", (chunk: Buffer) => (log = (log + String(chunk)).slice(-4000)));
    const isProgrammed = (): void => {
      const { stdout } = namespace.run(() => execaSync`nft list ruleset`);
      assert.equal(stdout.match(/ dnat (?:ip6? )?to /g)?.length, translations);
    };
    try {
      await waitFor(`kube-proxy on ${plan.name}`, isProgrammed, { timeoutMs: 180_000, diagnostics: () => log });
    } finally {
      proxy.kill();
      await proxy;
      relay.close();
    }
  }
}
