/** Deletes the objects that enforcement depends on, with kubectl and bulrushctl, against a real Typha and API server. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { freePorts } from "@bulrush/testkit";
import { execa } from "execa";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { prepareWebhook, type Webhook } from "../../harness/webhook.ts";

const GUARDED = [
  ["Tier", "security"],
  ["Tier", "kube-admin"],
  ["Tier", "default"],
  ["Tier", "kube-baseline"],
  ["ClusterInformation", "default"],
] as const;
const REFUSAL = /denied the request: .*To delete it anyway, first run: kubectl (annotate .*)/;

for (const [used, unused] of [
  [CALICO_V3, CALICO_CRD_V1],
  [CALICO_CRD_V1, CALICO_V3],
] as const)
  describe(`deletions in ${used}`, { skip: skipWithoutKube() }, () => {
    let kube: KubeServer;
    let typha: TyphaProcess;
    let webhook: Webhook;
    const groupOf = (apiVersion: string): string => apiVersion.split("/")[0] ?? "";
    const idOf = (kind: string, name: string, apiVersion: string = used): string =>
      `${kind}.${groupOf(apiVersion)}/${name}`;
    const tier = { apiVersion: used, kind: "Tier", metadata: { name: "security" }, spec: { order: 100 } };
    const policy = {
      apiVersion: used,
      kind: "GlobalNetworkPolicy",
      metadata: { name: "security.deny" },
      spec: { tier: "security", types: ["Ingress"], ingress: [{ action: "Deny" }] },
    };

    async function kubectl(...args: string[]): Promise<string> {
      const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
      return (await execa(await kubectlBinary(), args, { env })).stdout;
    }

    async function ctl(args: string[], apiGroup: string = used): Promise<void> {
      const { code, err } = await runCli(args, "", { KUBECONFIG: kube.kubeconfig, CALICO_API_GROUP: apiGroup });
      assert.equal(code, 0, err);
    }

    async function status(): Promise<string> {
      const { out, err } = await runCli(["status", "--admin", `http://127.0.0.1:${typha.adminPort}`]);
      return out + err;
    }

    /** Creates what is missing, and waits until Typha has it. */
    async function repair(): Promise<void> {
      await ctl(["initialize"]);
      for (const object of [tier, policy]) await kube.admin.apply(object);
      await typha.until("Typha has every object", async () => {
        assert.doesNotMatch(await status(), /does not exist/);
        assert.ok(typha.state.keys().some((path) => path.includes("security.deny")));
      });
    }

    before(async () => {
      kube = await KubeServer.start();
      await kube.admin.installCrds(join(CRDS, groupOf(used)));
      await ctl(["initialize"]);
      const [port = 0, managerPort] = await freePorts(2);
      webhook = await prepareWebhook(port, managerPort);
      // As in the chart, Typha cannot create a missing object.
      const env = { ...webhook.env, TYPHA_INITIALIZEDATASTORE: "never" };
      typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfig, env });
      await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
      await repair();
    });
    after(async () => {
      await typha.stop();
      await kube.stop();
    });

    for (const [kind, name] of GUARDED)
      test(`without the webhook, status names the deleted ${kind} ${name}`, async () => {
        await kubectl("delete", idOf(kind, name));
        await typha.until("status names it", async () =>
          assert.match(await status(), new RegExp(`${kind} ${name} does not exist`)),
        );
        await repair();
      });

    test("the webhook refuses each deletion until the annotation that it names is set", async () => {
      await kube.admin.apply(webhook.registration);
      const dryRun = (): Promise<string> => kubectl("delete", idOf("Tier", "default"), "--dry-run=server");
      await typha.until("the webhook is called", () => assert.rejects(dryRun(), REFUSAL));
      for (const [kind, name] of GUARDED) {
        const refusal = await kubectl("delete", idOf(kind, name)).catch(String);
        const [, remedy = ""] = REFUSAL.exec(refusal) ?? assert.fail(refusal);
        await kubectl(...remedy.split(" "));
        await kubectl("delete", idOf(kind, name));
      }
      await repair();
      await assert.rejects(kubectl("delete", "--raw", `/apis/${used}/tiers`), REFUSAL);
    });

    test("bulrushctl deletes each only with --force", async () => {
      for (const [kind, name] of GUARDED) {
        await assert.rejects(ctl(["delete", kind, name]), /--force deletes it anyway/);
        await ctl(["delete", kind, name, "--force"]);
      }
      await repair();
    });

    test("--force deletes an invalid tier, and leaves no annotation if the user may not delete", async () => {
      const role = ["clusterrole", "editor", "--verb=get,list,patch", `--resource=tiers.${groupOf(used)}`];
      await kubectl("create", ...role);
      await kubectl("create", "serviceaccount", "editor");
      await kubectl(
        "create",
        "clusterrolebinding",
        "editor",
        "--clusterrole=editor",
        "--serviceaccount=default:editor",
      );
      const KUBECONFIG = kube.kubeconfigFor("editor", await kube.admin.createToken("default", "editor"));
      await typha.until("only the deletion is forbidden", async () => {
        const { err } = await runCli(["delete", "tier", "security", "--force"], "", {
          KUBECONFIG,
          CALICO_API_GROUP: used,
        });
        assert.match(err, /cannot delete/);
      });
      await assert.rejects(kubectl("delete", idOf("Tier", "security")), REFUSAL);

      // The webhook does not check Calico's components.
      const calico = ["--as=system:serviceaccount:kube-system:calico-node", "--as-group=system:masters"];
      await kubectl("patch", idOf("Tier", "security"), "--type=merge", '--patch={"spec":{"typo":1}}', ...calico);
      await ctl(["delete", "tier", "security", "--force"]);
      await repair();
    });

    test("a tier can be deleted after its policies", async () => {
      await kubectl("delete", idOf(policy.kind, "security.deny"));
      await typha.until("the tier is deleted", () => kubectl("delete", idOf("Tier", "security")));
      await repair();
    });

    test("the objects of the unused group, and those of a locked one, can be deleted", async () => {
      await kube.admin.installCrds(join(CRDS, groupOf(unused)));
      await kube.admin.create({
        apiVersion: unused,
        kind: "ClusterInformation",
        metadata: { name: "default" },
        spec: { datastoreReady: true },
      });
      await kubectl("delete", idOf("ClusterInformation", "default", unused));

      const lock = (datastoreReady: boolean): Promise<string> =>
        kubectl(
          "patch",
          idOf("ClusterInformation", "default"),
          "--type=merge",
          `--patch=${JSON.stringify({ spec: { datastoreReady } })}`,
        );
      await lock(false);
      await typha.until("Typha has seen the lock", () => typha.state.get("/calico/v1/Ready") === false);
      for (const [kind, name] of GUARDED) await kubectl("delete", idOf(kind, name), "--dry-run=server");
      await lock(true);
    });

    test("the CRDs can be deleted", async () => {
      await typha.until("Typha has seen the unlock", () => typha.state.get("/calico/v1/Ready") === true);
      await kubectl("delete", "crd", `tiers.${groupOf(used)}`, `clusterinformations.${groupOf(used)}`);
    });
  });
