/**
 * Follows docs/how-to/default-deny.md with three namespaces, an API server, a manager and two agents. After each step,
 * real packets check the applications, cluster DNS, the exempt namespace and a host endpoint.
 */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { fetchFlows } from "../harness/endpoints.ts";
import { type Cell, mismatches, probesFor } from "../harness/lab/cells.ts";
import { Lab } from "../harness/lab/lab.ts";
import { ADMIN_URL, WORK_DIR } from "../harness/lab/layout.ts";
import { KubernetesStore } from "../harness/lab/kubernetes-store.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { MANAGER_PORT } from "../harness/manager.ts";
import { USE_CTL } from "../harness/real-cluster/guide.ts";
import { calico, runningPod } from "../harness/resources.ts";
import { expectOutput, readStep } from "../harness/shell-blocks.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NODES = { oak: "192.0.2.1", elm: "192.0.2.2" } as const;
const PORT = 8080;
const WAIT = { timeoutMs: 60_000, intervalMs: 500 };
/** The lab's Typha and manager are not pods, so the commands that ask them need an address. */
const WITH_ADMIN = `bulrushctl() {
  case $1 in flows | suggest | diff | wait) set -- "$@" --admin ${ADMIN_URL} ;; esac
  command bulrushctl "$@"
}`;

type Call = Omit<Cell, "connects">;
const call = (from: string, to: string): Call => ({ from, to, protocol: "TCP", port: PORT });
const lookup = (from: string, protocol: "TCP" | "UDP"): Call => ({ from, to: "kube-system/dns", protocol, port: 53 });

const QUERY = call("shop/web", "data/db");
const RECORDED = [call("edge/gateway", "shop/web"), QUERY, lookup("shop/web", "UDP")];
/** These are first made under the default deny, so no draft has a rule for them. */
const EXEMPT = [lookup("shop/idle", "UDP"), lookup("shop/idle", "TCP"), call("kube-system/dns", "kube-system/addon")];
const UNWANTED = [
  call("edge/gateway", "data/db"),
  call("kube-system/addon", "shop/idle"),
  call("shop/idle", "kube-system/addon"),
];

function pod(id: string, node: keyof typeof NODES, ip: string, label = "app"): Resource {
  const [namespace = "", name = ""] = id.split("/");
  const dnsPorts = ["TCP", "UDP"].map((protocol) => ({ containerPort: 53, protocol }));
  const isDns = label === "k8s-app";
  const ports = isDns ? dnsPorts : [{ containerPort: PORT, protocol: "TCP" }];
  return runningPod({ namespace, name, labels: { [label]: isDns ? "kube-dns" : name }, node, ips: [ip], ports });
}

function resources(): Resource[] {
  const nodes = Object.entries(NODES).map(([name, address]) => {
    return {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      status: { addresses: [{ type: "InternalIP", address }] },
    };
  });
  return [
    ...nodes,
    // Only its profile allows this endpoint's traffic, so any policy that selects it cuts it off.
    calico("HostEndpoint", "oak", {
      node: "oak",
      interfaceName: "*",
      expectedIPs: [NODES.oak],
      profiles: ["projectcalico-default-allow"],
    }),
    pod("edge/gateway", "oak", "10.65.1.10"),
    pod("shop/web", "elm", "10.65.2.10"),
    pod("shop/idle", "elm", "10.65.2.11"),
    pod("data/db", "oak", "10.65.1.11"),
    pod("kube-system/dns", "oak", "10.65.1.53", "k8s-app"),
    pod("kube-system/addon", "elm", "10.65.2.12"),
  ];
}

async function runStep({ store }: Lab, step: string): Promise<string> {
  const outputs: string[] = [];
  for (const block of readStep(step)) {
    const command = ["--norc", "-euo", "pipefail", "-c", `${USE_CTL}\n${WITH_ADMIN}\n${block.script}`];
    const { all } = await execa("bash", command, { cwd: WORK_DIR, env: store.typhaEnv, all: true, stdin: "ignore" });
    expectOutput(block, all);
    outputs.push(all);
  }
  return outputs.join("\n");
}

/** Probes each call once, and also the host endpoint, which must always be reachable. */
async function expectCalls({ network, prober }: Lab, open: Call[], closed: Call[] = []): Promise<void> {
  const cells = [...open, ...closed].map((each) => ({ ...each, connects: open.includes(each) }));
  const from = must(network.host("elm"), "elm").namespace;
  const to = must(parseAddress(NODES.oak), "oak's address");
  const toHost = { description: "elm -> oak", from, to, protocol: "TCP", port: PORT, connects: true } as const;
  assert.deepEqual(await mismatches(prober, [...probesFor(network, cells), toHost]), []);
}

async function run({ progress }: ScenarioOptions): Promise<ScenarioFigures> {
  const manifestDir = join(WORK_DIR, "manifests");
  writeManifest(join(manifestDir, "cluster.json"), resources());
  const lab = await Lab.start({
    workDir: WORK_DIR,
    manifestDir,
    openStore: () => KubernetesStore.start(),
    agentEnv: { FELIX_FLOWLOGSFLUSHINTERVAL: "1" },
  });
  const followGuide = (step: string): Promise<string> => {
    progress(`Guide: ${step}`);
    return runStep(lab, step);
  };
  try {
    const [{ problems }] = await Promise.all([lab.refresh(), lab.startManager()]);
    assert.deepEqual(problems, []);
    lab.prober.serve(must(lab.network.host("oak"), "oak").namespace, "TCP", PORT);

    await followGuide("default-deny-stage");
    await lab.refresh();
    await expectCalls(lab, RECORDED);
    const hasBothEnds = async (): Promise<void> => {
      const { flows } = await fetchFlows(MANAGER_PORT, {});
      const answered = flows.filter(({ source, answered }) => source.kind === "workload" && answered > 0);
      assert.equal(answered.length, 2 * RECORDED.length, JSON.stringify(flows));
    };
    await waitFor("the record has both ends of each call", hasBothEnds, WAIT);
    const preview = await followGuide("default-deny-preview");
    assert.match(preview, /shop\/web +data\/db +8080/);
    assert.doesNotMatch(preview, /kube-system/);

    assert.match(await followGuide("default-deny-draft"), /shop: Workloads without traffic.*idle/);
    assert.deepEqual(readdirSync(join(WORK_DIR, "drafts")).sort(), ["data.yaml", "edge.yaml", "shop.yaml"]);
    await followGuide("default-deny-check");

    // The mistake that the repair must correct: one namespace's draft is lost after the review.
    rmSync(join(WORK_DIR, "drafts", "data.yaml"));
    await followGuide("default-deny-enforce");
    const working = [...RECORDED.filter((each) => each !== QUERY), ...EXEMPT];
    await expectCalls(lab, working, [QUERY, ...UNWANTED]);
    const listsDenial = async (): Promise<void> =>
      assert.match(await followGuide("default-deny-denials"), /shop\/web +data\/db +8080/);
    await waitFor("the denial is listed", listsDenial, WAIT);

    await followGuide("default-deny-draft-repair");
    assert.deepEqual(readdirSync(join(WORK_DIR, "repairs")), ["data.yaml"]);
    await followGuide("default-deny-repair");
    await expectCalls(lab, [...working, QUERY], UNWANTED);
    await followGuide("default-deny-confirm");
    await lab.refresh();
    await expectCalls(lab, [...working, QUERY], UNWANTED);
    return { allowed: working.length + 1, denied: UNWANTED.length };
  } finally {
    await lab.stop();
  }
}

export const defaultDeny: Scenario = {
  name: "default-deny",
  summary:
    "The guide to default-deny with three namespaces: stage, draft, enforce and repair, without cutting DNS or hosts",
  needsKube: true,
  run,
};
