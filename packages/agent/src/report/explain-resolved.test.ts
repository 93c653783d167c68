import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import type { Resolution } from "@bulrush/dataplane";
import { CALICO_V3 } from "@bulrush/model";
import { agentRig, readyFlag } from "../testing/agent-rig.ts";

const options = { timeout: 60_000 };
const [NAME, PUBLIC, FORBIDDEN, METADATA] = ["api.example.com", "203.0.113.1", "198.51.100.1", "169.254.169.254"];
const [GOOD_SERVICE, BAD_SERVICE] = ["10.96.0.1", "10.96.0.2"];

const pod = (name: string, podIP: string, nodeName: string) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { namespace: "shop", name, labels: { app: name } },
  spec: { nodeName, containers: [{ name: "c", image: "i" }] },
  status: { phase: "Running", podIP },
});
const service = (name: string, clusterIP: string) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { namespace: "shop", name },
  spec: { clusterIP, selector: { app: name }, ports: [{ port: 443, targetPort: 8443, protocol: "TCP" }] },
});
const RESOURCES = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
  pod("web", "10.0.0.1", "h"),
  pod("good", "10.0.1.1", "other"),
  pod("bad", "198.51.100.2", "other"),
  service("good", GOOD_SERVICE),
  service("bad", BAD_SERVICE),
  {
    apiVersion: CALICO_V3,
    kind: "NetworkPolicy",
    metadata: { namespace: "shop", name: "egress" },
    spec: {
      selector: "all()",
      types: ["Egress"],
      egress: [
        { action: "Deny", destination: { nets: ["198.51.100.0/24"] } },
        { action: "Allow", protocol: "TCP", destination: { domains: ["*.example.com"], ports: [443] } },
      ],
    },
  },
];

function resolved(address: string, closed?: Resolution["closed"], fields: Partial<Resolution> = {}): Resolution {
  const source = { pod: "shop/web", podAddress: "10.0.0.1" };
  return {
    ...source,
    names: [NAME],
    address,
    expiresInMs: closed === "expired" ? 0 : 30_000,
    ...(closed && { closed }),
    ...fields,
  };
}

const chain = { names: ["alias.test", NAME] };
const cases: readonly [title: string, to: string, resolutions: Resolution[], expected: RegExp, port?: number][] = [
  ["an open address", PUBLIC, [resolved(PUBLIC)], /^allow shop\/web resolved api.example.com to .* open for 30s$/],
  ["an open address on another port", PUBLIC, [resolved(PUBLIC)], /^deny .* open/, 80],
  ["an address that another pod resolved", PUBLIC, [resolved(PUBLIC, undefined, { pod: "shop/a" })], /^deny $/],
  ["an expired address", PUBLIC, [resolved(PUBLIC, "expired")], /^deny .*TTL has ended/],
  ["a name that was never resolved", NAME, [], /^allow .* assumes .* trusted resolver.* not internal/],
  ["a name from an untrusted resolver", NAME, [resolved(PUBLIC, "untrusted-resolver")], /^deny .*DNSTrustedServers/],
  ["a name of an internal address", NAME, [resolved(METADATA, "internal-address")], /^deny .* link-local/],
  ["a name of an address that an earlier rule denies", NAME, [resolved(FORBIDDEN)], /^deny /],
  ["a name with one usable address", NAME, [resolved(FORBIDDEN), resolved(PUBLIC)], /^allow /],
  ["a name that the next lookup renews", NAME, [resolved(PUBLIC, "expired")], /^allow .* assumes that a new lookup/],
  [
    "a name that has moved to a closed address",
    NAME,
    [resolved(PUBLIC, "expired"), resolved(METADATA, "internal-address")],
    /^deny /,
  ],
  [
    "a name that shares its address with an allowed name that has expired",
    "other.test",
    [resolved(PUBLIC, "expired"), resolved(PUBLIC, "name-not-allowed", { names: ["other.test"], expiresInMs: 0 })],
    /^deny /,
  ],
  [
    "the expired CNAME target of an allowed name",
    "cdn.test",
    [resolved(PUBLIC, "expired", { names: [NAME, "cdn.test"] })],
    /^deny /,
  ],
  ["an alias of an allowed name", "Alias.test.", [resolved(PUBLIC, undefined, chain)], /^allow .*alias.test -> api/],
  ["a name of a Service", NAME, [resolved(GOOD_SERVICE)], /^allow /],
  ["the open address of a Service", GOOD_SERVICE, [resolved(GOOD_SERVICE)], /^allow /],
  ["a Service whose backend an earlier rule denies", NAME, [resolved(BAD_SERVICE)], /^deny /],
  ["a name with an escape sequence", PUBLIC, [resolved(PUBLIC, "expired", { names: ["\x1b[2J"] })], / \\u001b\[2J /],
];

test("the agent explains a flow with the addresses that its source has resolved", options, async () => {
  const rig = agentRig();
  const { updates, problems } = convertResources(RESOURCES);
  assert.deepEqual(problems, []);
  await rig.sync([readyFlag(), ...updates]);
  await rig.clock.advance(1000);
  rig.dataplane.status("in-sync", "In sync");
  for (const [title, to, resolutions, expected, port = 443] of cases) {
    const result = rig.agent.explain({ from: "shop/web", to, protocol: "tcp", port }, resolutions) ?? assert.fail();
    const { verdict, notes = [] } = "problem" in result ? assert.fail(`${title}: ${result.problem}`) : result.verdict;
    assert.match(`${verdict} ${notes.join("; ")}`, expected, title);
  }
  const problem = { kind: "DomainNamesUnavailable", subject: "", message: "", remedy: "" } as const;
  rig.dataplane.status("in-sync", "In sync", {}, { workloads: 1, problems: [problem] });
  const verdicts = [[], [resolved(PUBLIC, "expired")], [resolved(PUBLIC)]].map((resolutions) => {
    const result = rig.agent.explain({ from: "shop/web", to: NAME, protocol: "tcp", port: 443 }, resolutions);
    return result && "verdict" in result && result.verdict.verdict;
  });
  assert.deepEqual(verdicts, ["deny", "deny", "allow"], "while lookups open nothing, only an open address is allowed");
  await rig.agent.stop();
});

test("the metric of DNS replies has every result before the first reply", options, async () => {
  const rig = agentRig();
  await rig.sync([readyFlag()]);
  rig.dataplane.status("in-sync", "In sync", { dnsReplies: { "untrusted-resolver": 2 } });
  const lines = (await rig.metrics.text()).matchAll(/^bulrush_agent_dns_replies_total\{result="(.*)"\} (\d+)$/gm);
  assert.deepEqual(Object.fromEntries(lines.map(([, result, count]) => [result, Number(count)])), {
    opened: 0,
    unsolicited: 0,
    late: 0,
    "no-address": 0,
    "name-not-allowed": 0,
    "untrusted-resolver": 2,
    "internal-address": 0,
    "service-without-pods": 0,
    "over-limit": 0,
    "write-failed": 0,
  });
  await rig.agent.stop();
});
