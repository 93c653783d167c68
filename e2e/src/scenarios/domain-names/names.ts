/** Checks which replies and which rules open an address. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { decode } from "dns-packet";
import { execaSync } from "execa";
import { ALLOWED_PORT, DNS_SERVICE, type DnsLab, dnsQuery } from "../../harness/lab/dns-lab.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { addressesIn, ALLOWED, CLIENT, type LabChecks, resolveAll, resolveOverTcp } from "./lab-checks.ts";

const MANY = Array.from({ length: 150 }, (_, i) => `198.19.1.${i + 1}`);

export const NAMES: LabChecks = {
  records: [
    "allowed A 198.19.0.1",
    "a.b.allowed A 198.19.0.2",
    "notallowed A 198.19.0.3",
    "alias.allowed CNAME middle.unlisted",
    "middle.unlisted CNAME cdn.unlisted",
    "cdn.unlisted A 198.19.0.4",
    "alias.unlisted CNAME target.allowed",
    "target.allowed A 198.19.0.5",
    "first.unlisted CNAME second.allowed",
    "second.allowed CNAME third.unlisted",
    "third.unlisted A 198.19.0.6",
    "closed.unlisted CNAME end.unlisted",
    "end.unlisted A 198.19.0.7",
    "searched.allowed A 198.19.0.8",
    "searched.unlisted A 198.19.0.9",
    "payments.shop.svc.cluster.local. CNAME payments.allowed",
    "payments.allowed A 198.19.0.10",
    "six.allowed AAAA 2001:db8:19::1",
    "six2.allowed AAAA 2001:db8:19::2",
    "hints.allowed HTTPS 1 . alpn=h2 ipv4hint=198.19.0.11,198.19.0.12 ipv6hint=2001:db8:19::3",
    "_api.hints.allowed SVCB 1 pool.unlisted.test. port=443 ipv4hint=198.19.0.13",
    "hints.unlisted HTTPS 1 . ipv4hint=198.19.0.14",
    "exact A 198.19.0.15",
    "www.exact A 198.19.0.16",
    "www.edited A 198.19.0.17",
    "www.edited AAAA 2001:db8:19::4",
    "api.edited A 198.19.0.18",
    "www.rule A 198.19.0.19",
    "api.eu.infix A 198.19.0.20",
    "www.eu.infix A 198.19.0.21",
    "www.set A 198.19.0.22",
    ...MANY.map((address) => `many.allowed A ${address}`),
  ],
  checks: {
    async "opens a reply if any name of its chain is allowed"(dns) {
      const allowed = ["a.b.allowed.test", "ALIAS.Allowed.test", "alias.unlisted.test", "first.unlisted.test"];
      await dns.expect(CLIENT, await resolveAll(dns, ...allowed), true);
      await dns.expect(CLIENT, await resolveAll(dns, "allowed.test", "notallowed.test", "closed.unlisted.test"), false);
    },
    async "opens an address only for the pod that resolved it, and only on the rule's port"(dns) {
      await Promise.all([
        dns.expect("shop/neighbor", ["198.19.0.2"], false),
        dns.expect(CLIENT, ["198.19.0.2"], false, 80),
      ]);
    },
    async "follows the CNAME of autopath and of an ExternalName Service"(dns) {
      const searched = (name: string): Promise<string[]> => dns.resolve(CLIENT, `${name}.shop.svc.cluster.local`);
      await dns.expect(CLIENT, await searched("searched.allowed.test"), true);
      await dns.expect(CLIENT, await searched("payments"), true);
      await dns.expect(CLIENT, await searched("searched.unlisted.test"), false);
    },
    async "opens AAAA records that arrive over IPv4 or IPv6"(dns) {
      await dns.expect(CLIENT, ["2001:db8:19::1", "2001:db8:19::2"], false);
      await dns.expect(CLIENT, await dns.resolve(CLIENT, "six.allowed.test", "AAAA"), true);
      await dns.expect(CLIENT, await dns.resolve(CLIENT, "six2.allowed.test", "AAAA", DNS_SERVICE[6]), true);
    },
    async "opens the address hints of HTTPS and SVCB records"(dns) {
      for (const [name, type, hints, opens] of [
        ["hints.allowed.test", 65, ["198.19.0.11", "198.19.0.12", "2001:db8:19::3"], true],
        ["_api.hints.allowed.test", 64, ["198.19.0.13"], true],
        ["hints.unlisted.test", 65, ["198.19.0.14"], false],
      ] as const) {
        assert.equal(decode(await dns.exchange(CLIENT, dnsQuery(name, 1, `UNKNOWN_${type}`))).answers?.length, 1);
        await dns.expect(CLIENT, hints, opens);
      }
    },
    async "opens the records of a truncated reply, and the rest after the TCP reply of several segments"(dns) {
      const reply = await dns.exchange(CLIENT, dnsQuery("many.allowed.test", 1));
      assert.ok(decode(reply).flag_tc);
      const received = addressesIn(reply);
      await dns.expect(CLIENT, received, true);
      await dns.expect(
        CLIENT,
        MANY.filter((address) => !received.includes(address)),
        false,
      );
      assert.deepEqual(resolveOverTcp(dns, "many.allowed.test").sort(), MANY.toSorted());
      await dns.expect(CLIENT, MANY, true);
    },
    async "opens a name that was resolved before a rule allowed it"(dns) {
      const [exact = "", below = ""] = await resolveAll(dns, "exact.test", "www.exact.test");
      await dns.apply([...ALLOWED, "Exact.test."]);
      await dns.eventually(CLIENT, [exact], true);
      await dns.expect(CLIENT, [below], false);
    },
    async "drops no SYN while the patterns are edited, and closes the names that they no longer match"(dns) {
      await dns.apply([...ALLOWED, "www.edited.test"]);
      const kept = [
        ...(await resolveAll(dns, "www.edited.test")),
        ...(await dns.resolve(CLIENT, "www.edited.test", "AAAA")),
      ];
      const sibling = await resolveAll(dns, "api.edited.test");
      for (const [patterns, opensSibling] of [
        [["*.edited.test"], true],
        [["api.edited.test", "www.edited.test"], true],
        [["www.edited.test"], false],
      ] as const) {
        const edit = async (): Promise<void> => {
          await dns.apply([...patterns, ...ALLOWED]);
          await dns.eventually(CLIENT, sibling, opensSibling);
        };
        await whileConnecting(dns, kept, edit());
      }
    },
    async "opens the domains of a Calico policy and of a network set"(dns) {
      const app = "team/app";
      const lookUp = (name: string): Promise<string[]> => dns.resolve(app, name);
      await dns.apply(ALLOWED, { extra: calicoResources(["www.set.test"]) });
      for (const name of ["www.rule.test", "api.eu.infix.test", "www.set.test"])
        await dns.expect(app, await lookUp(name), true);
      await dns.expect(app, ["198.19.0.23"], true);
      await Promise.all([
        dns.expect(app, [...(await lookUp("www.eu.infix.test")), ...(await lookUp("a.b.allowed.test"))], false),
        dns.expect(app, ["198.19.0.19", "198.19.0.22"], false, 80),
        dns.expect(CLIENT, await resolveAll(dns, "www.rule.test", "www.set.test"), false),
      ]);
      await dns.apply(ALLOWED, { extra: calicoResources(["www.eu.infix.test"]) });
      await dns.eventually(app, ["198.19.0.21", "198.19.0.23"], true);
      await dns.eventually(app, ["198.19.0.22"], false);
    },
    async "agrees with bulrushctl debug dns and explain"(dns) {
      const rows = JSON.parse(ctl(dns, "debug", "dns", "-o", "json", "--socket", dns.lab.agentSocket())) as {
        readonly address: string;
      }[];
      const row = rows.find(({ address }) => address === "198.19.0.4");
      assert.match(JSON.stringify(row), /shop\/client.*alias\.allowed\.test/);
      for (const [name, verdict] of [
        ["a.b.allowed.test", "allow"],
        ["allowed.test", "deny"],
      ] as const) {
        const flow = ["--from", CLIENT, "--to", name, "--port", "443", "-o", "json"];
        assert.partialDeepStrictEqual(JSON.parse(ctl(dns, "explain", "-f", dns.lab.manifestDir, ...flow)), { verdict });
      }
    },
  },
};

/** Connects to the addresses again and again until `change` settles. Every first SYN must succeed. */
async function whileConnecting(dns: DnsLab, addresses: readonly string[], change: Promise<void>): Promise<void> {
  const state = { isDone: false };
  const connect = async (): Promise<void> => {
    while (!state.isDone) await dns.expect(CLIENT, addresses, true);
  };
  await Promise.all([connect(), change.finally(() => (state.isDone = true))]);
}

/** Returns a policy of the namespace `team`, and the network set that it selects. */
function calicoResources(allowedEgressDomains: readonly string[]): Resource[] {
  const inTeam = (kind: string, spec: object): Resource => ({
    apiVersion: CALICO_V3,
    kind,
    metadata: { name: "partners", namespace: "team", labels: { role: "partner" } },
    spec,
  });
  const allow = (peer: object): object => ({
    action: "Allow",
    protocol: "TCP",
    destination: { ...peer, ports: [ALLOWED_PORT] },
  });
  const egress = [
    { action: "Allow", protocol: "UDP", destination: { ports: [53] } },
    allow({ domains: ["*.rule.test", "api.*.infix.test"] }),
    allow({ selector: "role == 'partner'" }),
  ];
  return [
    inTeam("NetworkSet", { nets: ["198.19.0.23/32"], allowedEgressDomains }),
    inTeam("NetworkPolicy", { selector: "all()", types: ["Egress"], egress }),
  ];
}

function ctl(dns: DnsLab, ...args: readonly string[]): string {
  const command = ["--conditions=bulrush-source", join(REPOSITORY, "packages/addons/ctl/bin/bulrushctl.ts"), ...args];
  const { stdout, stderr, exitCode } = dns.node.run(() => execaSync(process.execPath, command, { reject: false }));
  // `explain` exits with 1 for a denied flow.
  assert.ok(exitCode === 0 || stdout !== "", stderr);
  return stdout;
}
