import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import type { CheckResult } from "./finding.ts";

const EXAMPLE = join(import.meta.dirname, "../../../../../deploy/examples/egress-by-name.yaml");
const v1 = (kind: string, id: string, spec: object, rest: object = {}) => {
  const [namespace, name] = id.split("/");
  return { apiVersion: "v1", kind, metadata: { namespace, name, labels: { "k8s-app": name } }, spec, ...rest };
};
const pod = (id: string, podIP: string, dns: object = {}) =>
  v1("Pod", id, { nodeName: "n", containers: [{ name: "c" }], ...dns }, { status: { phase: "Running", podIP } });
const SERVICE = v1("Service", "kube-system/kube-dns", {
  clusterIP: "10.96.0.10",
  selector: { "k8s-app": "kube-dns" },
  ports: [{ port: 53, protocol: "UDP" }],
});
const RESOLVER = [SERVICE, pod("kube-system/kube-dns", "10.0.0.2")];
const asks = (server: string) => ({ dnsPolicy: "None", dnsConfig: { nameservers: [server] } });

/** Returns the findings for a datastore with the example policy, which selects the namespace shop. */
async function check(objects: readonly object[], withRules = true, asManifests = false): Promise<string> {
  const directory = tempDirectory();
  const namespaces = ["shop", "kube-system"].map((name) => ({
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name },
  }));
  const items = [...namespaces, ...objects];
  writeFileSync(join(directory, "cluster.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  if (withRules) copyFileSync(EXAMPLE, join(directory, "policy.yaml"));
  const argv = ["preflight", "-o", "json", ...(asManifests ? ["-f", directory] : [])];
  const { code, out } = await runCli(argv, "", { BULRUSH_DATASTORE_DIR: directory });
  const results = (JSON.parse(out) as CheckResult[]).filter((result) => result.check === "domain-names");
  assert.equal(code, Number(results.some(({ status }) => status === "fail")));
  return results.map(({ status, message }) => `${status} ${message}`).join("\n");
}

test("preflight fails without the resolver's Service or endpoints, if a rule has domain names", async () => {
  assert.match(await check(RESOLVER), /^pass /);
  assert.match(await check([]), /^fail Service kube-system\/kube-dns is missing/);
  assert.match(await check([SERVICE]), /^fail Service kube-system\/kube-dns has no endpoints/);
  assert.match(await check([], true, true), /^warn Not checked: /);
  assert.equal(await check([], false), "");
});

test("preflight names the pods with domain name rules that ask an untrusted resolver", async () => {
  const pods = [
    pod("shop/public", "10.0.1.1", asks("192.0.2.53")),
    pod("shop/inherited", "10.0.1.2", { dnsPolicy: "Default" }),
    pod("shop/explicit", "10.0.1.3", asks("10.96.0.10")),
    pod("shop/ordinary", "10.0.1.4"),
    pod("kube-system/unselected", "10.0.1.5", asks("192.0.2.53")),
  ];
  assert.match(await check([...RESOLVER, ...pods]), /^fail .* untrusted resolver: shop\/inherited, shop\/public$/);
});

test("preflight names the pods with domain name rules whose policy denies their queries", async () => {
  const client = pod("shop/web", "10.0.1.1");
  assert.match(await check([...RESOLVER, client]), /^pass /);
  // The example allows only the label k8s-app=kube-dns.
  const service = { ...SERVICE, spec: { ...SERVICE.spec, selector: { "k8s-app": "coredns" } } };
  const resolver = [service, pod("kube-system/coredns", "10.0.0.2")];
  assert.match(await check([...resolver, client]), /^fail .* may not query the cluster's resolver: shop\/web$/);
});
