import type { Random } from "@bulrush/base";
import type { Resource } from "@bulrush/model";

const NAMESPACES = ["x", "y", "z"] as const;
const PORTS = [80, 81] as const;
/** Maximum number of generated objects of each kind, in addition to the base fixture. */
const MAX_OBJECTS = { pods: 18, policies: 12, clusterPolicies: 6, sets: 6 } as const;

type Kind = keyof typeof MAX_OBJECTS;

/**
 * Creates, updates and deletes random objects, a few at a time. Pod addresses are reused, as in a real cluster.
 *
 * Invariant: `#objects` has at most {@link MAX_OBJECTS} objects of each kind.
 */
export class SoakChurn {
  readonly #random: Random;
  readonly #nodes: readonly string[];
  readonly #objects: Readonly<Record<Kind, Map<number, Resource>>> = {
    pods: new Map(),
    policies: new Map(),
    clusterPolicies: new Map(),
    sets: new Map(),
  };
  #changes = 0;

  constructor(random: Random, nodes: readonly string[]) {
    this.#random = random;
    this.#nodes = nodes;
  }

  /** Number of writes and deletions so far. */
  get changes(): number {
    return this.#changes;
  }

  /** Makes four random changes and returns all generated objects that now exist. */
  step(): Resource[] {
    for (let i = 0; i < 4; i++) {
      const kind = this.#pick(["pods", "pods", "policies", "policies", "clusterPolicies", "sets"] as const);
      const slot = Math.floor(this.#random() * MAX_OBJECTS[kind]);
      const objects = this.#objects[kind];
      this.#changes++;
      if (objects.has(slot) && this.#random() < 0.5) objects.delete(slot);
      else objects.set(slot, this.#generate(kind, slot));
    }
    return Object.values(this.#objects).flatMap((objects) => [...objects.values()]);
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  #generate(kind: Kind, slot: number): Resource {
    const namespace = this.#pick(NAMESPACES);
    const name = `churn-${slot}`;
    const port = this.#pick(PORTS);
    const peer = this.#pick(NAMESPACES);
    switch (kind) {
      case "pods": {
        // An existing pod keeps its name, namespace, node and address. Only its labels change.
        const podNamespace = NAMESPACES[slot % NAMESPACES.length] ?? "x";
        return {
          apiVersion: "v1",
          kind: "Pod",
          metadata: {
            name,
            namespace: podNamespace,
            labels: { pod: this.#pick(["a", "b", "c"]), turn: String(this.#changes) },
          },
          spec: {
            nodeName: this.#nodes[slot % this.#nodes.length],
            containers: [{ name: "main", ports: PORTS.map((containerPort) => ({ containerPort, protocol: "TCP" })) }],
          },
          status: { phase: "Running", podIPs: [{ ip: `10.65.9.${slot + 1}` }] },
        };
      }
      case "policies":
        return {
          apiVersion: "networking.k8s.io/v1",
          kind: "NetworkPolicy",
          metadata: { name, namespace: NAMESPACES[slot % NAMESPACES.length] ?? "x" },
          spec: {
            podSelector: { matchLabels: { pod: this.#pick(["a", "b", "c"]) } },
            policyTypes: ["Ingress"],
            ingress: [
              { from: [{ namespaceSelector: { matchLabels: { ns: peer } } }], ports: [{ port, protocol: "TCP" }] },
            ],
          },
        };
      case "clusterPolicies":
        return {
          apiVersion: "policy.networking.k8s.io/v1alpha2",
          kind: "ClusterNetworkPolicy",
          metadata: { name },
          spec: {
            tier: this.#pick(["Admin", "Baseline"]),
            priority: slot,
            subject: { namespaces: { matchLabels: { ns: namespace } } },
            ingress: [
              {
                name: "rule",
                action: this.#pick(["Accept", "Deny", "Pass"]),
                from: [{ namespaces: { matchLabels: { ns: peer } } }],
                protocols: [{ tcp: { destinationPort: { number: port } } }],
              },
            ],
          },
        };
      case "sets":
        return {
          apiVersion: "projectcalico.org/v3",
          kind: "GlobalNetworkSet",
          metadata: { name, labels: { set: name } },
          spec: { nets: Array.from({ length: 20 }, (_, i) => `198.51.${(this.#changes + i) % 250}.0/24`) },
        };
    }
  }
}
