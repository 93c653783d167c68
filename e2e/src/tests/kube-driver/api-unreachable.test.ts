/** Tests what bulrushctl says about a Typha that has lost its API server, which the user can still reach. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { FaultProxy, freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { launchTypha } from "../../harness/launcher.ts";

const POLICY = { apiVersion: "projectcalico.org/v3", kind: "GlobalNetworkPolicy", metadata: { name: "p" }, spec: {} };

test("status, wait and limits name the API server that Typha cannot reach", { skip: skipWithoutKube() }, async (t) => {
  const kube = await KubeServer.start();
  const proxy = await FaultProxy.start(kube.port);
  const directory = tempDirectory();
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const [port, adminPort] = await freePorts(2);
  const env = {
    KUBECONFIG: write("kubeconfig", readFileSync(kube.kubeconfig, "utf8").replace(`:${kube.port}`, `:${proxy.port}`)),
    TYPHA_SERVERHOST: "127.0.0.1",
    TYPHA_SERVERPORT: String(port),
    TYPHA_ADMINPORT: String(adminPort),
    TYPHA_ADMINAUTHENTICATION: "kubernetes",
  };
  const typha = launchTypha({ logFile: join(directory, "typha.log"), env });
  t.after(async () => {
    await typha.stop("SIGKILL");
    proxy.close();
    await kube.stop();
  });
  const flags = [`--admin=http://localhost:${adminPort}`, `--token-file=${write("token", "unverified")}`];
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await runCli([...args, ...flags], "", { MANAGER_ADMINPORT: "1" });
    assert.equal(code, 1, out + err);
    return out + err;
  };
  await waitFor("the API server's verdict", async () => assert.match(await run("status"), /token is invalid/));

  proxy.blackHole();
  write("token", "uncached");
  const policy = write("policy.json", JSON.stringify(POLICY));
  const [status, wait, limits] = await Promise.all([
    run("status"),
    run("wait", "-f", policy, "--timeout=1s"),
    run("limits"),
  ]);
  for (const output of [status, wait]) {
    assert.match(output, /error: APIServerUnreachable: Typha cannot reach the Kubernetes API server/);
    assert.match(output, /Effect: Running pods keep their policy/);
    assert.doesNotMatch(output, /rbac\.md|FleetUnknown/);
  }
  assert.match(limits, /cannot reach the Kubernetes API server/);

  // Failures that come at once fill the review slots, which must not hide the cause.
  proxy.refuse();
  for (let i = 0; i < 20; i++) assert.match(await run("limits"), /cannot reach the Kubernetes API server/);
});
