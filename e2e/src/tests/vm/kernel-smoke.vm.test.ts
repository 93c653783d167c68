/**
 * Checks the agent's core functions on the running kernel. Every guest in harness/vm/smoke-guests.ts runs this file.
 *
 *     node (agent) ─┬── a client and a server pod of the ptp plugin
 *                   └── a client and a server pod of the bridge plugin
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { type ExpectedProbe, mismatches } from "../../harness/lab/cells.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { calico } from "../../harness/resources.ts";
import { type Attachment, attachment, cidrsOf, NAMESPACE, type Peer, podResource, VmLab } from "./vm-lab.ts";

/** The options that this kernel lacks, separated by a comma and a space. */
const MISSING_OPTIONS = process.env["BULRUSH_MISSING_OPTIONS"] ?? "";

const NODE: Peer = { name: "node", addresses: { 4: "192.0.2.1", 6: "2001:db8::1" } };
const PTP = attachment("ptp", 1);
const BRIDGE = attachment("bridge", 2);
const ATTACHMENTS = [PTP, BRIDGE];
const otherThan = (own: Attachment): Attachment => (own === PTP ? BRIDGE : PTP);

const PROTOCOLS = ["TCP", "UDP"] as const;
/** Policy allows one of these ports at a time. */
const FIRST_PORT = 8080;
const SECOND_PORT = 8081;
const PORTS = [FIRST_PORT, SECOND_PORT];
/** Policy always allows this port, which is for long-lived connections. */
const STREAM_PORT = 9000;

interface AgentReport {
  readonly problems: readonly unknown[];
  readonly notices?: readonly { readonly kind: string; readonly message: string }[];
}

function defineTests(): void {
  let lab: VmLab;

  /** Writes the pods, and a policy that lets only the clients reach `port` of the servers. */
  function allowPort(port: number): void {
    const pods = ATTACHMENTS.flatMap(({ client, server }) => [
      podResource(client, NODE.name, "client"),
      podResource(server, NODE.name, "server"),
    ]);
    const ingress = PROTOCOLS.map((protocol) => ({
      action: "Allow",
      protocol,
      source: { selector: "role == 'client'" },
      destination: { ports: [port, STREAM_PORT] },
    }));
    lab.write([
      NAMESPACE,
      ...pods,
      calico("GlobalNetworkPolicy", "servers", { selector: "role == 'server'", ingress }),
    ]);
  }

  /** Returns probes of each server from all other pods, with the verdicts that follow {@link allowPort}. */
  function policyProbes(allowedPort: number): ExpectedProbe[] {
    return ATTACHMENTS.flatMap((own) =>
      PORTS.flatMap((port) => [
        ...lab.probes(PTP.client, own.server, port, port === allowedPort, PROTOCOLS),
        ...lab.probes(BRIDGE.client, own.server, port, port === allowedPort, PROTOCOLS),
        ...lab.probes(otherThan(own).server, own.server, port, false, PROTOCOLS),
      ]),
    );
  }

  /**
   * Returns datagrams that each client sends from its own address, and from that of the other client. Policy allows both
   * addresses, so only the source check can drop one.
   */
  function sourceProbes(): ExpectedProbe[] {
    return ATTACHMENTS.flatMap((own) =>
      [own.client, otherThan(own).client].flatMap((owner) =>
        lab.probes(own.client, own.server, FIRST_PORT, owner === own.client, ["UDP"]).map((probe) => ({
          ...probe,
          description: `${probe.description} from the address of ${owner.name}`,
          source: parseAddress(owner.addresses[probe.to.family]),
          oneWay: true,
        })),
      ),
    );
  }

  async function assertVerdicts(probes: readonly ExpectedProbe[]): Promise<void> {
    assert.deepEqual(await mismatches(lab.prober, probes), []);
  }

  before(() => {
    // Polling is expensive to emulate, and these probes wait for no other process.
    lab = new VmLab([NODE], {}, { dropTimeoutMs: 300 });
    // The kernel's own reverse path filter would hide a missing source check.
    lab.shell(
      NODE,
      `[ -d /proc/sys/net/bridge ] || modprobe br_netfilter
      sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0`,
    );
    for (const own of ATTACHMENTS) {
      lab.attach(NODE, own);
      lab.serve(own.server, PORTS, PROTOCOLS);
      const commands = cidrsOf(otherThan(own).client).map((cidr) => `address add ${cidr} dev lo\n`);
      // arp_announce keeps the forged address out of ARP requests.
      const script = "sysctl -qw net.ipv4.conf.all.arp_announce=2; ip -batch -";
      lab.shell(own.client, script, `link set lo up\n${commands.join("")}`);
    }
    allowPort(FIRST_PORT);
  });
  after(() => lab.stop());

  test("delivers every probe, also from a forged source, before the agent starts", async () => {
    const probes = [...policyProbes(FIRST_PORT), ...sourceProbes()];
    await assertVerdicts(probes.map((probe) => ({ ...probe, connects: true })));
  });

  test("becomes ready, and reports exactly the options that the kernel lacks", async () => {
    await lab.startAgents(NODE);
    const { notices = [], problems } = await lab.query<AgentReport>("/api/v1/endpoints");
    assert.deepEqual(problems, []);
    const missing = notices.filter(({ kind }) => kind === "MissingKernelFeature");
    const firstSentences = missing.map(({ message }) => message.split(". ")[0]);
    assert.deepEqual(firstSentences, MISSING_OPTIONS === "" ? [] : [`The kernel lacks ${MISSING_OPTIONS}`]);
  });

  test("allows and denies connections of ptp and bridge pods, on IPv4 and IPv6", async () => {
    await assertVerdicts(policyProbes(FIRST_PORT));
  });

  test("drops a datagram only if its source is forged", async () => {
    await assertVerdicts(sourceProbes());
  });

  test("reads its rules back without finding drift", async () => {
    const { differences, ready, repairs } = await lab.query<Record<string, unknown>>("/api/v1/drift");
    assert.deepEqual({ differences, ready, repairs }, { differences: [], ready: true, repairs: [] });
  });

  test("restores the tables that another process deleted", async () => {
    lab.shell(NODE, "nft flush ruleset");
    await lab.waitForVerdicts("the tables are restored", [...policyProbes(FIRST_PORT), ...sourceProbes()]);
  });

  test("keeps enforcing during a restart, keeps a connection, and applies the change that it missed", async () => {
    const { server } = BRIDGE;
    using stream = await lab.connect({ from: PTP.client, server, address: server.addresses[4], port: STREAM_PORT });
    await lab.agent().stop("SIGKILL");
    allowPort(SECOND_PORT);
    await assertVerdicts(policyProbes(FIRST_PORT));
    await lab.startAgents(NODE);
    await assertVerdicts(policyProbes(SECOND_PORT));
    stream.exchange();
  });
}

labTests(import.meta.filename, defineTests, { keepRoot: true, mountProc: true });
