import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { stringify } from "yaml";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide, type GuideOptions, USE_CTL, watchGuide } from "../../harness/real-cluster/guide.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";

/** The reader of the guides, who has a shell on the control plane and a directory for files such as `policy.yaml`. */
export class Reader {
  readonly cluster: Cluster;
  /** Has only `deploy`, like an unpacked release. The commands write their files here. */
  readonly directory: string;

  /** Creates the directory `name` on the control plane. */
  constructor(cluster: Cluster, name: string) {
    this.cluster = cluster;
    this.directory = join(cluster.controlPlane.directory, name);
    mkdirSync(this.directory);
    symlinkSync(join(REPOSITORY, "deploy"), join(this.directory, "deploy"));
  }

  /** Runs a step in the reader's directory, and returns its output. */
  followGuide(step: string, options: GuideOptions = {}): Promise<string> {
    return followGuide(this.cluster, step, { directory: this.directory, ...options });
  }

  /** Runs a step until `check` accepts its output, and then interrupts it. */
  watchGuide(step: string, check: (output: string) => Promise<void>, options: GuideOptions = {}): Promise<void> {
    return watchGuide(this.cluster, step, check, { directory: this.directory, ...options });
  }

  /** Runs a command that is not in a guide. */
  shell(script: string): Promise<string> {
    return this.cluster.controlPlane.shell(`cd ${quote(this.directory)}; ${USE_CTL}\n${script}`);
  }

  read(file: string): string {
    return readFileSync(join(this.directory, file), "utf8");
  }

  /** Saves an object as YAML. */
  write(file: string, manifest: object): void {
    writeFileSync(join(this.directory, file), stringify(manifest));
  }

  webAddress(): Promise<string> {
    return this.cluster.kubectl("get", "--namespace=shop", "pod/web", "--output=jsonpath={.status.podIP}");
  }

  /** Returns whether `lab/intern` can open a connection to `shop/web`. */
  async reachesWeb(): Promise<boolean> {
    const script = `nc -w 2 ${await this.webAddress()} 80 </dev/null && echo open || echo closed`;
    return (await this.cluster.kubectl("exec", "--namespace=lab", "intern", "--", "sh", "-c", script)) === "open";
  }

  /** Deletes the policies that a page has left, and waits until they no longer apply. */
  async deletePolicies(): Promise<void> {
    await this.shell(`kinds=$(kubectl api-resources -o name | grep networkpolicies | paste -sd,)
      kubectl delete "$kinds" --all --all-namespaces`);
    await waitFor("lab/intern to reach shop/web", () => this.reachesWeb(), CLUSTER_WAIT);
  }
}

/** Returns the output of a step that the guide says exits with 1. */
export async function outputOfFailure(step: Promise<string>): Promise<string> {
  const failure = await step.then(
    (output) => assert.fail(`Expected exit code 1, but got 0 and:\n${output}`),
    (error: Error & { exitCode?: number; stdout?: string }) => error,
  );
  assert.equal(failure.exitCode, 1, failure.message);
  return failure.stdout ?? "";
}
