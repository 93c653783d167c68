/** Checks that the agent's reports agree with the packets. */
import assert from "node:assert/strict";
import { runCli } from "@bulrush/ctl/testing";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { ALLOWED_PORT, type DnsLab } from "../../harness/lab/dns-lab.ts";
import { ALLOWED, type LabChecks } from "./lab-checks.ts";

/** The settings that these checks need. */
export const REPORTS_ENV = { FELIX_FLOWLOGSLOCALREPORTER: "Enabled", FELIX_PROMETHEUSMETRICSENABLED: "true" };
const POD = "shop/neighbor";
const METRICS_PORT = 9091;

const CASES = [
  { name: "report.unlisted.test", address: "198.19.7.1", result: "opened", status: "open" },
  { name: "a.report.test", address: "198.19.7.2", result: "name-not-allowed", status: "no rule of the pod allows" },
  { name: "b.report.allowed.test", address: "169.254.9.1", result: "internal-address", status: "link-local" },
  {
    name: "c.report.allowed.test",
    address: "198.19.7.3",
    // The resolver's pod is trusted only behind its Service.
    server: "10.65.0.2",
    result: "untrusted-resolver",
    status: "DNSTrustedServers",
  },
];

export const REPORTS: LabChecks = {
  records: [
    "report.unlisted CNAME report.allowed",
    "report.allowed A 198.19.7.1",
    ...CASES.slice(1).map(({ address, name }) => `${name}. A ${address}`),
  ],
  checks: {
    async "says in metrics, debug dns, explain and flows why a resolved address is closed"(dns) {
      const before = await replies(dns);
      for (const { name, server } of CASES) await dns.resolve(POD, name, "A", server);
      await Promise.all(CASES.map((each) => checkReports(dns, each)));
      await waitFor("the untrusted resolver is logged", () =>
        dns.lab
          .agent()
          .log()
          .some(({ kind, subject }) => kind === "DomainNamesIgnored" && subject === POD),
      );
      // The counters reach the agent's main thread with the dataplane's next status.
      await dns.apply(ALLOWED);
      await waitFor("the replies are counted", async () => {
        for (const [i, count] of (await replies(dns)).entries()) assert.ok(count > Number(before[i]), CASES[i]?.result);
      });
    },
  },
};

async function checkReports(dns: DnsLab, { name, address, result, status }: (typeof CASES)[number]): Promise<void> {
  const isOpen = result === "opened";
  if (isOpen) await dns.eventually(POD, [address], true);
  const row = new RegExp(`^${POD} +${name} +${address} +\\d+s +.*${status}`, "m");
  await waitFor(`${name} is listed`, async () => assert.match(await ctl(dns, "debug", "dns", "-o", "wide"), row));
  const verdict = new RegExp(`^${isOpen ? "allow" : "deny"} .*${status}`, "s");
  for (const to of [name, address]) assert.match(await explain(dns, to, ALLOWED_PORT), verdict);
  if (isOpen) assert.match(await explain(dns, name, 80), /^deny .* -> report\.allowed\.test to /s);
  const reason = new RegExp(` ${name} +deny .*${isOpen ? "not on this port" : status}`);
  // The flow log samples packets, so one attempt may not be enough.
  await waitFor(`the denial of ${name} is logged`, async () => {
    await dns.expect(POD, [address], false, isOpen ? 80 : ALLOWED_PORT);
    const { out, err } = await runCli([
      "flows",
      "-o",
      "wide",
      "--to",
      address,
      "--verdict",
      "deny",
      "--admin",
      await managerOf(dns),
    ]);
    assert.match(out, reason, out + err);
  });
}

let manager: Promise<string> | undefined;

/** Starts the host's manager on first use, and returns the URL of its API. */
function managerOf(dns: DnsLab): Promise<string> {
  return (manager ??= dns.lab.startManager().then(() => dns.lab.managerUrl));
}

async function ctl(dns: DnsLab, ...args: readonly string[]): Promise<string> {
  const { code, out, err } = await runCli([...args, "--socket", dns.lab.agentSocket()]);
  assert.equal(code, 0, err);
  return out;
}

function explain(dns: DnsLab, to: string, port: number): Promise<string> {
  return ctl(dns, "explain", "--agent", "--from", POD, "--to", to, "--port", String(port));
}

/** Returns the metric's count for the result of each case. */
async function replies(dns: DnsLab): Promise<number[]> {
  const { text } = await getInside(dns.node, METRICS_PORT, "/metrics");
  const lineOf = (result: string) =>
    new RegExp(`^bulrush_agent_dns_replies_total\\{result="${result}"\\} (\\d+)$`, "m");
  return CASES.map(({ result }) => Number(lineOf(result).exec(text)?.[1]));
}
