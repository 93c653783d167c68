import { join } from "node:path";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { LabSession } from "../../harness/lab/session.ts";
import { Traffic, type TrafficFlow, type TrafficKind } from "../../harness/lab/traffic.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { guardResources } from "../../harness/random/guard.ts";
import { guardedResources, WORK_DIR } from "../../harness/lab/guarded-fixture.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
const FILE = join(MANIFESTS, "world.json");
/**
 * Maximum number of random policy and network set pairs. They lengthen each apply but do not affect the test traffic.
 */
const CHURN_POLICIES = 40;
/** Startup timeout, long enough for a heavily loaded machine. */
const START_TIMEOUT_MS = 180_000;
const KINDS: readonly TrafficKind[] = ["established", "connects", "datagrams"];
const SERVER = "10.65.1.10";
const VAULT = "10.65.9.2";

/**
 * Returns the scenario's resources: a server pod protected by label selectors, a vault pod protected by CIDRs, and
 * random unrelated policies.
 */
export function chaosResources(choices: Choices): Resource[] {
  return [...guardedResources(), ...guardResources(choices), ...churnResources(choices)];
}

function churnResources(choices: Choices): Resource[] {
  return Array.from({ length: CHURN_POLICIES }, (_, i): Resource[] => {
    const name = `churn-${i}`;
    const nets = Array.from({ length: choices.between(1, 20) }, () => {
      const bits = choices.pick([24, 28, 32]);
      return `10.99.${choices.below(256)}.${bits === 32 ? choices.below(256) : 0}/${bits}`;
    });
    return [
      {
        apiVersion: "projectcalico.org/v3",
        kind: "GlobalNetworkSet",
        metadata: { name, labels: { churn: name } },
        spec: { nets: [...new Set(nets)] },
      },
      {
        apiVersion: "projectcalico.org/v3",
        kind: "GlobalNetworkPolicy",
        metadata: { name },
        spec: {
          order: 1000 + i,
          selector: "has(role) || has(guard)",
          types: ["Ingress"],
          ingress: [
            {
              action: "Allow",
              protocol: "TCP",
              source: { selector: `churn == '${name}'` },
              destination: { ports: [9000 + i] },
            },
          ],
        },
      },
    ];
  })
    .filter(() => choices.chance(0.7))
    .flat();
}

/** Writes the resources to the manifest file that Typha watches. */
export function writeResources(resources: readonly Resource[]): void {
  writeManifest(FILE, resources);
}

export async function startChaosSession(resources: readonly Resource[]): Promise<LabSession> {
  writeResources(resources);
  const session = await LabSession.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
  await session.refresh(START_TIMEOUT_MS);
  return session;
}

/** Returns the path of the admin socket of a host's agent. */
export function adminSocket(host: string): string {
  return join(WORK_DIR, `state-${host}`, "agent.sock");
}

/**
 * Starts continuous traffic from every client pod. A flow's name starts with `allowed` or `denied`, its expected
 * verdict. Denied clients keep using any connection that they open while the ruleset is damaged.
 */
export async function startChaosTraffic(session: LabSession): Promise<Traffic> {
  const namespace = (name: string): TrafficFlow["from"] => must(session.cluster.network.pod(name), name).namespace;
  const flow = (
    name: string,
    kind: TrafficKind,
    from: string,
    to: string,
    address: string,
    port: number,
  ): TrafficFlow => ({
    name: `${name} ${from} ${kind} ${port}`,
    kind,
    from: namespace(from),
    to: namespace(to),
    address: must(parseAddress(address), "an address"),
    port,
  });
  const locations = ["near", "far"];
  const flows = [
    ...locations.flatMap((location, i) =>
      KINDS.flatMap((kind, j) => {
        const port = 7001 + j * 100 + i * 10;
        const allowed = flow("allowed", kind, `world/friend-${location}`, "world/server", SERVER, port);
        if (kind === "established")
          return [
            allowed,
            flow("denied", "persistent", `world/stranger-${location}`, "world/server", SERVER, port + 1),
          ];
        return [allowed, flow("denied", kind, `world/stranger-${location}`, "world/server", SERVER, port + 1)];
      }),
    ),
    ...locations.flatMap((location, i) => [
      flow("allowed", "datagrams", `guard/friend-${location}`, "guard/vault", VAULT, 7150 + i),
      ...[7100, 7200, 7300].map((port) =>
        flow("denied", "datagrams", `guard/spy-${location}`, "guard/vault", VAULT, port + i),
      ),
    ]),
  ];
  const traffic = new Traffic(flows);
  await traffic.start(
    flows.filter(({ name }) => name.startsWith("allowed")).map(({ name }) => name),
    START_TIMEOUT_MS,
  );
  traffic.reset();
  return traffic;
}
