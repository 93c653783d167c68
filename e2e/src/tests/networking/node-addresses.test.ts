/** Compares `nodes` peers and `explain` with real packets, at the addresses of a node that are not its InternalIP. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { Explainer } from "@bulrush/verdict";
import { formatAddress, parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { type ExpectedProbe, mismatches, waitForVerdicts } from "../../harness/lab/cells.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { FABRIC_MAC } from "../../harness/lab/network.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { ip, serveClientAddress, sourceSeenBy } from "./test-node.ts";
import { HOSTS, type VxlanFixtureOptions, vxlanResources } from "./vxlan-fixture.ts";

const [A, B] = HOSTS;
const MANIFESTS = join(WORK_DIR, "manifests");
const KUBELET_PORT = 10_250;
const OPTIONS = { timeout: 300_000 };
const ALWAYS: VxlanFixtureOptions = { vxlanMode: "Always", subnetBits: { 4: 24, 6: 64 } };

/** Addresses of host-a that no field of its Node names, by device. */
const UNLISTED = { docker0: ["172.17.0.1", "fd17::1"], nodelocaldns: ["169.254.20.10", "10.96.0.10"] };
const SERVICE_ADDRESS = "10.96.7.7";
/** The link-local address of the host's end of each pod's veth. */
const LINK_LOCAL = "fe80::ecee:eeff:feee:eeee%eth0";

const world = (options: VxlanFixtureOptions): Resource[] =>
  vxlanResources(options).filter(({ kind }) => kind !== "NetworkPolicy");

function admitNetworks(cidrs: readonly string[]): Resource {
  const spec = { podSelector: {}, ingress: [{ from: cidrs.map((cidr) => ({ ipBlock: { cidr } })) }] };
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "p", namespace: "world" },
    spec,
  };
}

function denyNodes(matchLabels: object): Resource {
  const egress = [{ action: "Deny", to: [{ nodes: { matchLabels } }] }];
  const spec = { tier: "Admin", priority: 1, subject: { namespaces: {} }, egress };
  return {
    apiVersion: "policy.networking.k8s.io/v1beta1",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "p" },
    spec,
  };
}

function withNodeLabels(name: string, labels: Record<string, string>): Resource[] {
  return world(ALWAYS).map((resource) =>
    resource.kind === "Node" && resource.metadata.name === name
      ? { ...resource, metadata: { ...resource.metadata, labels } }
      : resource,
  );
}

labTests(import.meta.filename, () => {
  let lab: Lab;
  const host = (name: string): NetNamespace => must(lab.network.host(name), name).namespace;
  const pod = (name: string): NetNamespace => must(lab.network.pod(name), name).namespace;

  async function apply(resources: readonly Resource[]): Promise<void> {
    writeManifest(join(MANIFESTS, "world.json"), resources);
    assert.deepEqual((await lab.refresh()).problems, []);
  }

  function probes(addresses: readonly string[], protocol: ExpectedProbe["protocol"], port: number, connects: boolean) {
    return addresses.map((address): ExpectedProbe => {
      const [from, to] = [pod("world/client-host-a"), must(parseAddress(address), address)];
      return { from, to, protocol, port, connects, description: `${protocol} ${address} port ${port}` };
    });
  }

  function addDevice(name: string, addresses: readonly string[]): void {
    const assignments = addresses.map(
      (address) => `addr add ${address} dev ${name}${address.includes(":") ? " nodad" : ""}`,
    );
    host(A.name).run(() => ip(`link add ${name} up type bridge`, ...assignments));
  }

  before(async () => {
    writeManifest(join(MANIFESTS, "world.json"), world(ALWAYS));
    const agentEnv = { FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT" };
    lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS, agentEnv });
    await lab.refresh();
    for (const [name, addresses] of Object.entries({ ...UNLISTED, "kube-ipvs0": [SERVICE_ADDRESS] }))
      addDevice(name, addresses);
    for (const { name } of HOSTS) for (const port of [53, KUBELET_PORT]) lab.prober.serve(host(name), "TCP", port);
    for (const { namespace } of lab.network.pods) namespace.run(serveClientAddress);
  });
  after(() => lab.stop());

  test("the example policy closes the kubelet's port at every address of a node", OPTIONS, async (t) => {
    const addresses = [
      ...HOSTS.flatMap(({ ip: v4, ip6, tunnel, tunnel6 }) => [v4, ip6, tunnel, tunnel6]),
      ...Object.values(UNLISTED).flat(),
    ];
    await waitForVerdicts("all addresses answer", lab.prober, probes(addresses, "TCP", KUBELET_PORT, true));
    const example = join(MANIFESTS, "example.yaml");
    const text = readFileSync(join(REPOSITORY, "deploy/examples/node-peers.yaml"), "utf8");
    writeFileSync(example, text.replace("name: lab", "name: world"));
    t.after(() => rmSync(example));
    await apply(world(ALWAYS));
    const expected = [...probes(addresses, "TCP", KUBELET_PORT, false), ...probes(addresses, "TCP", 53, true)];
    assert.deepEqual(await mismatches(lab.prober, expected), []);

    addDevice("eth1", ["198.51.100.1"]);
    const added = [
      ...probes(["198.51.100.1"], "TCP", KUBELET_PORT, false),
      ...probes(["198.51.100.1"], "TCP", 53, true),
    ];
    await waitForVerdicts("a new address is covered", lab.prober, added);
  });

  test(
    "a nodes peer covers local addresses only while it selects the node, except DNS and Services",
    OPTIONS,
    async () => {
      const unlisted = Object.values(UNLISTED).flat();
      for (const selected of [B, A, B]) {
        await apply([...withNodeLabels(selected.name, { closed: "yes" }), denyNodes({ closed: "yes" })]);
        const isOpen = selected !== A;
        const expected = [
          ...probes(unlisted, "TCP", KUBELET_PORT, isOpen),
          ...probes(unlisted, "ICMP", 0, isOpen),
          ...probes(unlisted, "TCP", 53, true),
          ...probes([A.ip, A.tunnel], "TCP", 53, isOpen),
          ...probes([SERVICE_ADDRESS], "TCP", KUBELET_PORT, true),
        ];
        assert.deepEqual(await mismatches(lab.prober, expected), [], selected.name);
        const linkLocal = pod("world/client-host-a").run(() =>
          execa("bash", ["--norc", "-c", `: </dev/tcp/${LINK_LOCAL}/${KUBELET_PORT}`], {
            timeout: isOpen ? 60_000 : 3000,
          }),
        );
        await (isOpen ? linkLocal : assert.rejects(linkLocal, { timedOut: true }));
      }
    },
  );

  for (const [title, options] of [
    ["VXLAN", ALWAYS],
    ["CrossSubnet within the subnet", { ...ALWAYS, vxlanMode: "CrossSubnet" }],
    ["CrossSubnet between subnets", { vxlanMode: "CrossSubnet", subnetBits: { 4: 32, 6: 128 } }],
  ] as const)
    test(`explain gives the source address and verdict of a node's packets with ${title}`, OPTIONS, async () => {
      // The hosts are linked by a router, which stands in for the other host when a route names it as the next hop.
      for (const [from, to] of [HOSTS, [B, A]] as const)
        host(from.name).run(() =>
          ip(...[to.ip, to.ip6].map((next) => `neigh replace ${next} lladdr ${FABRIC_MAC} dev eth0`)),
        );
      const targets = HOSTS.flatMap(({ name }) => must(lab.network.pod(`world/server-${name}`), name).plan.addresses);
      const explain = (resources: readonly Resource[], address: string) => {
        const explainer = new Explainer();
        explainer.update(convertResources(resources).updates);
        return explainer.explain({ source: { host: B.name }, destination: { address }, protocol: "tcp", port: 80 });
      };
      await apply(world(options));
      for (const address of targets.map(formatAddress)) {
        const { sourceNode } = explain(world(options), address);
        await waitFor(async () =>
          assert.equal(await sourceSeenBy(address, host(B.name)), sourceNode?.address, address),
        );
      }
      for (const cidrs of [
        ["192.0.2.0/24", "2001:db8::/64"],
        ["10.65.0.0/16", "fd65::/16"],
      ]) {
        const resources = [...world(options), admitNetworks(cidrs)];
        await apply(resources);
        const expected = targets.map((to): ExpectedProbe => {
          const description = formatAddress(to);
          const connects = explain(resources, description).verdict === "allow";
          return { from: host(B.name), to, protocol: "TCP", port: 80, connects, description };
        });
        assert.deepEqual(await mismatches(lab.prober, expected), [], cidrs.join());
      }
    });
});
