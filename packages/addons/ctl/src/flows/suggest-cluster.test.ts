import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const WEB = { ...testPeer("shop/web"), address: "10.244.1.5", labels: { app: "web" } };
const DB = { ...testPeer("data/db"), address: "10.244.1.6", labels: { app: "db" } };
const UNTIL = ["--until", "2020-01-01T00:00:00Z"];
const DENIAL = { verdict: "deny", tier: "default", policy: "", rule: null, by: "" } as const;

const both = (port: number, fields: Partial<RecordedFlow> = {}) =>
  (["egress", "ingress"] as const).map((direction) => testFlow(WEB, DB, { port, direction, ...fields }));
const calico = (kind: string, name: string, spec: object) => ({
  apiVersion: "projectcalico.org/v3",
  kind,
  metadata: { name },
  spec,
});
const podOf = ({ name, namespace, labels, address }: FlowPeer) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace, labels },
  spec: { nodeName: "a", containers: [{ name: "main" }] },
  status: { phase: "Running", podIP: address },
});
const DEFAULT_DENY = calico("GlobalNetworkPolicy", "default-deny", { types: ["Ingress", "Egress"] });

async function suggest(
  policies: object[],
  flows: RecordedFlow[],
  options: string[],
  directory = tempDirectory(),
  pods: FlowPeer[] = [WEB, DB],
) {
  const state = join(tempDirectory(), "state.yaml");
  writeFileSync(state, [...pods.map(podOf), ...policies].map((each) => JSON.stringify(each)).join("\n---\n"));
  const argv = ["suggest", "-A", "--output-dir", directory, "-f", state, "--flows", "-", ...options];
  const result = await runCli(argv, JSON.stringify(testRecord(flows)));
  const files = readdirSync(directory).sort();
  const yaml = files.map((name) => readFileSync(join(directory, name), "utf8")).join("");
  const verdict = async (port: number, to = "data/db", protocol = "tcp") => {
    const flow = ["--from", "shop/web", "--to", to, "--port", String(port), "--protocol", protocol];
    const { out } = await runCli(["explain", "-f", state, "-f", directory, ...flow]);
    return out.split(" ")[0];
  };
  return { ...result, files, yaml, verdict };
}

test("suggest -A writes one file for each namespace", async () => {
  const { code, err, files, verdict } = await suggest([], both(5432), []);
  assert.equal(code, 0, err);
  assert.deepEqual(files, ["data.yaml", "shop.yaml"]);
  assert.deepEqual([await verdict(5432), await verdict(5433)], ["allow", "deny"]);
});

test("suggest -A writes no file if one exists", async () => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "shop.yaml"), "# edited\n");
  const { code, err, yaml } = await suggest([], both(5432), [], directory);
  assert.equal(code, 1);
  assert.match(err, /does not overwrite .*shop.yaml/);
  assert.equal(yaml, "# edited\n");
});

test("suggest -A makes no file name of a recorded namespace that is a path", async () => {
  const forged = testFlow(
    { ...WEB, namespace: "../escape" },
    { kind: "external", name: "192.0.2.1", address: "192.0.2.1" },
  );
  const { out } = await suggest([], [...both(5432), forged], []);
  assert.match(out, /shop.yaml/);
  assert.doesNotMatch(out, /escape/);
});

test("suggest repairs what a default deny broke only with --until, and not what was denied then", async () => {
  const datagrams = { protocol: "udp", port: 514, count: 9, answered: 0 };
  const flows = [
    ...both(5432),
    ...both(22, { decision: DENIAL, answered: 0 }),
    testFlow(WEB, DB, datagrams),
    testFlow(WEB, DB, { ...datagrams, direction: "ingress", decision: DENIAL }),
  ];
  const plain = await suggest([DEFAULT_DENY], flows, []);
  assert.deepEqual(plain.files, []);
  assert.match(plain.err, /data: No rule for 1 connection that the current policies deny.*--until/);
  const { err, yaml, verdict } = await suggest([DEFAULT_DENY], flows, UNTIL);
  assert.match(err, /warning: shop: New rules allow 1 connection .*: shop\/web -> data\/db TCP 5432$/m);
  assert.match(err, /shop: No rule for 2 connections recorded as denied/);
  assert.doesNotMatch(yaml, /port: (?:22|514)\b/);
  assert.equal(await verdict(5432), "allow");
});

for (const direction of ["ingress", "egress"])
  for (const [place, tier, order] of [
    ["an earlier tier", "other", 10],
    ["the default tier", "default", 10],
    ["a later tier", "other", 2_000_000],
  ] as const)
    test(`suggest --until drafts neither end of a connection that an ${direction} Deny rule in ${place} matches`, async () => {
      const rule = { action: "Deny", protocol: "TCP", destination: { ports: [22] } };
      const policies = [
        DEFAULT_DENY,
        calico("Tier", "other", { order, defaultAction: "Pass" }),
        calico("GlobalNetworkPolicy", "no-ssh", { tier, order: 5000, [direction]: [rule] }),
      ];
      const { err, yaml, verdict } = await suggest(policies, [...both(5432), ...both(22)], UNTIL);
      assert.doesNotMatch(yaml, /port: 22\b/);
      assert.match(err, /No rule for 1 connection that a Deny rule.*TCP 22$/m);
      assert.equal(await verdict(5432), "allow");
    });

test("suggest --until drafts nothing that the default deny of an earlier tier denies", async () => {
  const policies = [
    calico("Tier", "first", { order: 10 }),
    calico("GlobalNetworkPolicy", "closed", { tier: "first", types: ["Ingress"] }),
  ];
  const { code, files } = await suggest(policies, both(5432), UNTIL);
  assert.deepEqual([code, files], [1, []]);
});

const DNS = { ...testPeer("kube-system/coredns"), address: "10.244.1.9", labels: { "k8s-app": "kube-dns" } };
const QUARANTINED = { ...WEB, labels: { app: "web", quarantine: "true" } };
const QUARANTINE = calico("GlobalNetworkPolicy", "quarantine", {
  selector: "has(quarantine)",
  egress: [{ action: "Deny" }],
});
const external = (address: string): FlowPeer => ({ kind: "external", name: address, address });
const denyEgress = (rule: object, ...rest: object[]) =>
  calico("GlobalNetworkPolicy", "closed", { egress: [{ action: "Deny", ...rule }, ...rest] });

for (const [mode, options, defaults, rest] of [
  ["suggest", [], [], [{ action: "Allow" }]],
  ["suggest --until", UNTIL, [DEFAULT_DENY], []],
] as const) {
  const run = (policy: object, flows: RecordedFlow[], pods?: FlowPeer[]) =>
    suggest([...defaults, policy], flows, [...options], tempDirectory(), pods);

  test(`${mode} does not lift a quarantine that began after the period`, async () => {
    const flows = [...both(5432), testFlow(DB, external("192.0.2.1"))];
    const { code, err, yaml, verdict } = await run(QUARANTINE, flows, [QUARANTINED, DB]);
    assert.equal(code, 0, err);
    assert.match(err, /shop: No rule for 1 connection that a Deny rule.*TCP 5432$/m);
    assert.doesNotMatch(yaml, /port: 5432/);
    assert.equal(await verdict(5432), "deny");
  });

  test(`${mode} leaves a denied address out of a network, only for the denied port`, async () => {
    const policy = denyEgress({ protocol: "TCP", destination: { nets: ["93.184.216.7/32"], ports: [443] } }, ...rest);
    const hosts = Array.from({ length: 59 }, (_, i) => external(`93.184.216.${i + 1}`));
    const flows = hosts.flatMap((host) => [80, 443].map((port) => testFlow(WEB, host, { port })));
    const { code, err, verdict } = await run(policy, flows);
    assert.equal(code, 0, err);
    assert.equal(await verdict(443, "93.184.216.7"), "deny");
    assert.equal(await verdict(443, "93.184.216.8"), "allow");
    assert.equal(await verdict(80, "93.184.216.7"), "allow");
  });

  test(`${mode} allows DNS only over UDP if a Deny rule matches TCP`, async () => {
    const policy = denyEgress({ protocol: "TCP", destination: { ports: [53] } }, ...rest);
    const servers = [DNS, external("192.0.2.53")];
    const flows = ["udp", "tcp"].flatMap((protocol) => [
      ...servers.map((server) => testFlow(WEB, server, { protocol, port: 53 })),
      testFlow(WEB, DNS, { protocol, port: 53, direction: "ingress" }),
    ]);
    const { code, err, verdict } = await run(policy, flows, [WEB, DNS]);
    assert.equal(code, 0, err);
    for (const server of ["kube-system/coredns", "192.0.2.53"])
      assert.deepEqual([await verdict(53, server, "udp"), await verdict(53, server)], ["allow", "deny"]);
  });

  test(`${mode} leaves a denied port out of a range`, async () => {
    const policy = denyEgress({ protocol: "TCP", destination: { ports: [50_020] } }, ...rest);
    const flows = [50_003, 50_017, 50_020, 50_042, 50_058].flatMap((port) => both(port, { count: 1, answered: 1 }));
    const { code, err, verdict } = await run(policy, flows);
    assert.equal(code, 0, err);
    assert.deepEqual([await verdict(50_019), await verdict(50_020), await verdict(50_021)], ["allow", "deny", "allow"]);
  });
}

test("suggest drafts under a catch-all Deny rule, and what it denied stays denied", async () => {
  const rules = [{ action: "Allow", protocol: "TCP", destination: { ports: [5432] } }, { action: "Deny" }];
  const policy = calico("GlobalNetworkPolicy", "catch-all", { order: 5000, ingress: rules, egress: rules });
  const flows = [...both(5432), ...both(22, { decision: DENIAL, answered: 0 }), ...both(23)];
  for (const options of [[], UNTIL]) {
    const { code, err, files, verdict } = await suggest([policy], flows, options);
    assert.equal(code, 0, err);
    assert.deepEqual(files, ["data.yaml", "shop.yaml"]);
    assert.deepEqual([await verdict(5432), await verdict(22), await verdict(23)], ["allow", "deny", "deny"]);
  }
});

test("suggest refuses a draft that would release one quarantined replica, unless the Deny rule comes first", async () => {
  const replicas = [WEB, QUARANTINED].map((peer, i) => {
    const pod = podOf({ ...peer, name: `web-${i}`, address: `10.244.2.${i + 1}` });
    const labels = { ...peer.labels, "statefulset.kubernetes.io/pod-name": `web-${i}` };
    return { ...pod, metadata: { ...pod.metadata, labels, generateName: "web-" } };
  });
  const run = (policy: object) => suggest([...replicas, policy], both(5432), [], tempDirectory(), [DB]);
  const { code, err, files } = await run(QUARANTINE);
  assert.deepEqual([code, files], [1, []]);
  assert.match(err, /override a Deny rule for shop\/web -> data\/db TCP 5432 \(egress denied by .*quarantine/);
  const ordered = await run({ ...QUARANTINE, spec: { ...QUARANTINE.spec, order: 10 } });
  assert.equal(ordered.code, 0, ordered.err);
});
