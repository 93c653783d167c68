/** Checks that `helm test` fails, with the cause, on a cluster whose Bulrush pods are all ready. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { REPOSITORY } from "../paths.ts";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { waitForRollout } from "./install.ts";
import { quote } from "./sandbox.ts";
import { helm3Binary } from "./tools.ts";

const BROKEN_CNI = { cniVersion: "0.4.0", name: "broken", plugins: [{ type: "no-such-plugin" }] };
const BROKEN_CNI_FILE = "/etc/cni/net.d/00-broken.conflist";
/** Affects only the agents, which run as root. Typha still reaches its own sync port to assess the fleet. */
const REJECT_AGENTS =
  "table inet cut { chain c { type filter hook output priority -1; meta skuid 0 tcp dport 5473 reject with tcp reset; }; }";

/** Breaks enforcement, the connection to Typha and the CNI configuration in turn. Logs warnings, and repairs all. */
export async function expectHelmTestToObserve(cluster: Cluster): Promise<void> {
  const [helm3, helm4] = [await helm3Binary(), await helmBinary()];
  const onNodes = (script: string): Promise<unknown> =>
    Promise.all(cluster.nodes.map((node) => node.sandbox.shell(script)));
  const setTimeoutSeconds = (seconds: number): Promise<string> =>
    cluster.controlPlane.shell(
      `helm upgrade bulrush ${quote(REPOSITORY)}/deploy/helm/bulrush -n kube-system --reuse-values --no-hooks --set testTimeoutSeconds=${seconds}`,
    );
  const expectResult = async (helm: string, code: number, message: RegExp): Promise<void> => {
    const output = await cluster.controlPlane.shell(
      `code=0; ${quote(helm)} test bulrush -n kube-system --logs 2>&1 || code=$?; echo "exit $code"`,
    );
    assert.match(output, message);
    assert(output.trimEnd().endsWith(`exit ${code}`), output);
  };
  const ready = /One connection was allowed and one denied.*\nBulrush is ready/;

  await setTimeoutSeconds(20);
  progress("Checking helm test: no connection is denied");
  await cluster.apply({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "allow-all", namespace: "kube-system" },
    spec: { podSelector: {}, ingress: [{}], egress: [{}] },
  });
  await expectResult(helm4, 1, /succeeded, although NetworkPolicy bulrush-probe does not allow it/);
  await cluster.kubectl("delete", "--namespace=kube-system", "networkpolicy/allow-all");

  progress("Checking helm test: the agents cannot reach Typha");
  await onNodes(`nft ${quote(REJECT_AGENTS)}`);
  // Typha may still list the connections, in which case the probe must fail.
  await expectResult(helm4, 1, /A connection that NetworkPolicy allows failed|Agent(Lagging|Missing)/);
  await cluster.kubectl("delete", "pods", "--namespace=kube-system", "--selector=k8s-app=calico-typha", "--now");
  await waitForRollout(cluster);
  await expectResult(helm3, 1, /No agent is connected from node node-1/);
  await onNodes("nft delete table inet cut");

  progress("Checking helm test: pods cannot start");
  await onNodes(`echo ${quote(JSON.stringify(BROKEN_CNI))} >${BROKEN_CNI_FILE}`);
  await expectResult(helm4, 1, /FailedCreatePodSandBox.*failed to find plugin "no-such-plugin"/);
  await onNodes(`rm ${BROKEN_CNI_FILE}`);

  await setTimeoutSeconds(120);
  await expectResult(helm3, 0, ready);
  await waitFor(
    "the test's objects to be deleted",
    async () => {
      const kinds = "pods,replicasets,networkpolicies,serviceaccounts,roles,rolebindings";
      const names = await cluster.kubectl("get", "--namespace=kube-system", kinds, "--output=name");
      assert.deepEqual(names.match(/.*bulrush-(test|probe).*/g), ["pod/bulrush-test"]);
    },
    CLUSTER_WAIT,
  );
}
