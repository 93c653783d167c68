import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { cached } from "@bulrush/testkit/tools/cache";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { TOOLS_DIRECTORY } from "../../harness/kube/binaries.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { Sandbox } from "../../harness/real-cluster/sandbox.ts";
import { webPolicy } from "./fixture.ts";
import type { Reader } from "./reader.ts";

/** Builds the `etcdutl` of the cluster's etcd version on first use, and returns its directory. */
function buildEtcdutl(): Promise<string> {
  const files = ["go.mod", "go.sum"].map((file) => join(TOOLS_DIRECTORY, file));
  return cached(
    "etcdutl",
    files.map((file) => readFileSync(file)),
    async (cwd) => {
      const run = execa({ cwd, env: goEnvironment(), timeout: 20 * 60_000 });
      await run`cp ${files} .`;
      const { stdout: version } = await run`go list -m -f {{.Version}} go.etcd.io/etcd/server/v3`;
      await run`go get go.etcd.io/etcd/etcdutl/v3@${version}`;
      await run`go build -trimpath ${"-ldflags=-s -w"} -o etcdutl go.etcd.io/etcd/etcdutl/v3`;
    },
  );
}

/** Kills a daemon, and returns its arguments. */
async function stop(host: Sandbox, program: string): Promise<string[]> {
  const script = `pid=$(<${program}.pid); cat /proc/$pid/cmdline; kill -9 $pid; tail --pid $pid -s 0.1 -f /dev/null`;
  return (await host.shell(script)).split("\0").slice(1, -1);
}

export async function backupAndRestore(reader: Reader): Promise<void> {
  const { cluster } = reader;
  const { controlPlane } = cluster;
  await reader.shell("mkdir datastore");
  await cluster.apply(webPolicy("Deny"));
  assert.match(await reader.followGuide("save-snapshot"), /Snapshot saved at backup\.db/);
  await reader.followGuide("save-values");
  assert.match(reader.read("values.yaml"), /flowLogs: true/);

  await reader.followGuide("export-resources");
  const variables = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: join(reader.directory, "datastore") };
  await reader.followGuide("import-resources", { variables });
  assert.match(
    await reader.shell("DATASTORE_TYPE=file BULRUSH_DATASTORE_DIR=datastore bulrushctl get globalnetworkpolicies"),
    /^web /m,
  );

  await reader.deletePolicies();
  const apiServerArguments = await stop(controlPlane, "kube-apiserver");
  const etcdArguments = await stop(controlPlane, "etcd");
  // The command writes to /var/lib. Only the nodes have their own.
  const { sandbox } = cluster.node("node-1");
  const PATH = `${await buildEtcdutl()}:${await sandbox.shell('echo "$PATH"')}`;
  await reader.followGuide("restore-snapshot", { host: sandbox, variables: { PATH } });
  controlPlane.daemon("etcd", [...etcdArguments, `--data-dir=${sandbox.directory}/disk/var/lib/etcd-restored`]);
  controlPlane.daemon("kube-apiserver", apiServerArguments);
  await waitFor("the restored policy to apply", async () => !(await reader.reachesWeb()), CLUSTER_WAIT);
  await reader.followGuide("verify");
}
