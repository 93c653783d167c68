import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { parseManifest } from "@bulrush/datastore/manifests";
import { runCli } from "../testing/run-cli.ts";
import { explainerFor } from "./explain-input.ts";
import { whyUnresolvable } from "./name-resolution.ts";

/** Returns a client that may reach the port 5432, and has one more egress rule. */
function manifests(rule: string): string {
  const pod = (name: string, address: string): string =>
    `{apiVersion: v1, kind: Pod, metadata: {name: ${name}, namespace: shop, labels: {app: ${name}}}, spec: {nodeName: a}, status: {podIP: ${address}}}`;
  return [
    "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}",
    pod("web", "10.0.0.1"),
    pod("db", "10.0.0.2"),
    "{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {clusterIP: None, selector: {app: db}}}",
    `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web, namespace: shop},
      spec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], egress: [{ports: [{port: 5432}]}, ${rule}]}}`,
  ].join("\n---\n");
}

const UDP = "ports: [{port: 53, protocol: UDP}]";
const CAN_RESOLVE = {
  "{ports: [{port: 53}]}": false,
  [`{${UDP}, to: [{podSelector: {}}]}`]: false,
  [`{${UDP}}`]: true,
  [`{${UDP}, to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}`]: true,
  [`{${UDP}, to: [{ipBlock: {cidr: 169.254.20.10/32}}]}`]: true,
};

for (const [rule, canResolve] of Object.entries(CAN_RESOLVE)) {
  test(`explain tells whether a name can be resolved under the rule ${rule}`, async () => {
    const isName = { "db.shop.svc.cluster.local": true, "example.com": true, "shop/db": false, "10.0.0.2": false };
    for (const [to, needsLookup] of Object.entries(isName)) {
      const command = ["explain", "-f", "-", "--from", "shop/web", "--to", to, "--port", "5432"];
      const { out, err } = await runCli(command, manifests(rule));
      assert.match(out, /^allow/, err);
      assert.equal(/cannot resolve.*NetworkPolicy shop\/web/.test(out), needsLookup && !canResolve, out);
    }
  });

  test(`a user who may not read cluster DNS gets the same answer under the rule ${rule}`, () => {
    const { updates } = convertResources(parseManifest(manifests(rule), "test").resources);
    const explainer = explainerFor({ updates, resources: [], unread: { kinds: [], outside: ["shop"] } });
    const flow = { source: { workload: "shop/web" }, destination: { workload: "shop/db" }, protocol: "tcp" };
    assert.equal(whyUnresolvable(flow, "db.shop", "shop/db", explainer) === undefined, canResolve);
  });
}
