/** Gives the same kubeconfigs, certificates and API server configurations to kubectl and to Bulrush. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { createAuth } from "@bulrush/server-runtime";
import { openServerTransport } from "@bulrush/kube/client-node";
import { ADMIN_AUDIENCE } from "@bulrush/proto/admin";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { installCtl } from "../../harness/bundle.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { ADMIN_TOKEN } from "../../harness/kube/kube-files.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { CLIENT_CASES, Rig, type Setup, TOKENS } from "./client-cases.ts";

const skip = skipWithoutKube();
const AUDIENCE = "bulrush-typha";
const DELETED_POD = "An agent's token is bound to a pod that has been deleted";

/** Lists a kind that the users may not list, and returns the user that the API server's refusal names. */
async function identify(rig: Rig, setup: Setup, client: readonly string[]): Promise<{ user?: string; output: string }> {
  const cluster = { server: rig.kube.url, "certificate-authority-data": btoa(rig.kube.files.caPem), ...setup.cluster };
  const config = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "c",
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster }],
    users: [{ name: "u", user: { token: TOKENS.alice, ...setup.user } }],
    ...setup.config,
  };
  const KUBECONFIG = rig.write("kubeconfig", JSON.stringify(config));
  const env = { PATH: process.env["PATH"] ?? "", HOME: rig.directory, KUBECONFIG, ...setup.env };
  const line = [...client, "get", "globalnetworkpolicies"].map(quote).join(" ");
  const run = execa({ env, extendEnv: false, stdin: "ignore", all: true, reject: false, timeout: 60_000 });
  const { all: output, timedOut } = await run`${setup.wrapper ?? ["sh", "-c"]} ${`exec ${line}`}`;
  assert.equal(timedOut, false, output);
  // On a terminal, the message may wrap between any two words.
  const [, user] = /User\s+"(.+?)"\s+cannot\s+list/.exec(output) ?? [];
  return { ...(user !== undefined && { user }), output };
}

describe("kubeconfigs and certificates", { skip }, () => {
  let kube: KubeServer;
  let kubectl: string;
  let bulrushctl: string;
  before(async () => {
    const tokens = join(tempDirectory(), "tokens.csv");
    const users = Object.entries(TOKENS).map(([user, token]) => `${token},${user},${user}\n`);
    writeFileSync(tokens, `${ADMIN_TOKEN},admin,admin,system:masters\n${users.join("")}`);
    [kubectl, bulrushctl] = await Promise.all([kubectlBinary(), installCtl()]);
    kube = await KubeServer.start({ extraArgs: [`--token-auth-file=${tokens}`] });
    await kube.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  });
  after(() => kube.stop());

  for (const { name, setUp, user, differs, output } of CLIENT_CASES)
    test(differs ? `known difference: ${name}` : name, async () => {
      using rig = new Rig(kube);
      const setup = await setUp(rig);
      const control = await identify(rig, setup, [kubectl]);
      assert.equal(control.user, user, `kubectl: ${control.output}`);
      const result = await identify(rig, setup, [bulrushctl]);
      const otherOutcome = user === undefined ? "alice" : undefined;
      assert.equal(result.user, differs ? otherOutcome : user, result.output);
      assert.match(result.output, output ?? /./);
      assert.doesNotMatch(result.output, /use-system-ca|-token"/);
    });
});

for (const { name, issuer, skewMs } of [
  { name: "an HTTPS issuer", issuer: "https://kubernetes.default.svc", skewMs: 0 },
  { name: "an HTTPS issuer and a slow clock on our side", issuer: "https://kubernetes.default.svc", skewMs: -300_000 },
  { name: "an issuer that is no URL", issuer: "kubernetes.default.svc", skewMs: 0 },
])
  test(`with ${name}, Typha and the manager accept the tokens that kubectl's TokenReview accepts`, {
    skip,
  }, async (t) => {
    await using kube = await KubeServer.start({ issuer });
    const program = await kubectlBinary();
    const kubectl = async (line: string, input = ""): Promise<string> =>
      (await execa(program, ["--kubeconfig", kube.kubeconfig, ...line.split(" ")], { input })).stdout;
    const isValid = async (token: string, audience: string): Promise<boolean> => {
      const review = {
        apiVersion: "authentication.k8s.io/v1",
        kind: "TokenReview",
        spec: { token, audiences: [audience] },
      };
      return (await kubectl("create -f - -o jsonpath={.status.authenticated}", JSON.stringify(review))) === "true";
    };
    const system = systemClock();
    const clock = { ...system, nowMs: () => system.nowMs() + skewMs };
    const auth = createAuth(
      { AdminAuthentication: "kubernetes", AgentServiceAccount: "agent", K8sNamespace: "default" },
      { audience: AUDIENCE, setting: "TyphaTokenFile" },
      { clock, openKubernetes: () => openServerTransport({ kubeconfig: [kube.kubeconfig] }, clock) },
    );
    t.after(auth.close);
    await kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n1" } });
    await kubectl("create serviceaccount agent");
    const spec = { nodeName: "n1", serviceAccountName: "agent", containers: [{ name: "c", image: "c" }] };
    await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata: { name: "p", namespace: "default" }, spec });
    const issue = (audience: string): Promise<string> =>
      kubectl(`create token agent --audience ${audience} --bound-object-kind Pod --bound-object-name p`);
    const nodeOf = async (token: string): Promise<unknown> =>
      (await auth.identifyNode?.(`Bearer ${token}`, "::1"))?.node;

    const [own, other, admin] = [await issue(AUDIENCE), await issue("other"), await issue(ADMIN_AUDIENCE)];
    const forged = own.replace(/[^.]*$/, other.split(".")[2] ?? "");
    for (const token of [own, other, admin, forged]) {
      assert.equal(await nodeOf(token), (await isValid(token, AUDIENCE)) ? "n1" : undefined);
      const decision = await auth.authorizer?.authenticateSigned(`Bearer ${token}`, "::1");
      assert.equal(decision !== undefined && "user" in decision, await isValid(token, ADMIN_AUDIENCE));
    }
    assert.equal(await nodeOf(own), "n1");

    // The known difference DELETED_POD. Only the local check has it.
    const unused = await issue(AUDIENCE);
    await kubectl("delete pod p --force --grace-period 0");
    assert.equal(await isValid(unused, AUDIENCE), false);
    assert.equal(await nodeOf(unused), issuer.startsWith("https:") && skewMs === 0 ? "n1" : undefined);
  });

test("the troubleshooting guide lists exactly the known differences", () => {
  const guide = readFileSync(join(REPOSITORY, "docs/how-to/troubleshooting.md"), "utf8");
  const [, section = ""] = /\n## kubectl works, but Bulrush does not\n([^]*?)\n## /.exec(guide) ?? [];
  const listed = [...section.matchAll(/^\| (?!Setup )(.+?) \|/gm)].map(([, name]) => name);
  const known = CLIENT_CASES.flatMap(({ name, differs }) => (differs ? name : []));
  assert.deepEqual(new Set(listed), new Set([...known, DELETED_POD]));
});
