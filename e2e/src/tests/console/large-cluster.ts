/** The namespaces of the large cluster, in addition to those of the demo. */
const TEAMS = 300;
const APPS = ["web", "api", "db", "cache", "worker"];
const REPLICAS = 5;

/** Returns the name of a simulated agent's node. The load generator names its clients this way. */
export function simulatedNode(index: number): string {
  return `node-light-${index}`;
}

/**
 * Returns `nodes` Nodes, and namespaces that each have five Deployments' pods. Two of three namespaces allow ingress
 * only from themselves and to `api` from the next namespace. The others have no policy.
 */
export function largeCluster(nodes: number): readonly object[] {
  const objects: object[] = [];
  for (let i = 0; i < nodes; i++)
    objects.push({ apiVersion: "v1", kind: "Node", metadata: { name: simulatedNode(i) } });
  const nameOf = (team: number): string => `team-${String(team % TEAMS).padStart(3, "0")}`;
  let pods = 0;
  for (let team = 0; team < TEAMS; team++) {
    const namespace = nameOf(team);
    objects.push({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace, labels: { team: namespace } } });
    for (const app of APPS)
      for (let replica = 0; replica < REPLICAS; replica++, pods++) {
        const generateName = `${app}-7d9f8b6c54-`;
        const labels = { app, "pod-template-hash": "7d9f8b6c54" };
        objects.push({
          apiVersion: "v1",
          kind: "Pod",
          metadata: { name: `${generateName}${replica}`, generateName, namespace, labels },
          spec: { nodeName: simulatedNode(pods % nodes), containers: [{ name: app }] },
          status: { phase: "Running", podIPs: [{ ip: `10.80.${pods >> 7}.${1 + (pods & 127)}` }] },
        });
      }
    if (team % 3 === 2) continue;
    const policy = (name: string, podSelector: object, rule: object): object => ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name, namespace },
      spec: { podSelector, ingress: [rule] },
    });
    const from = [{ namespaceSelector: { matchLabels: { team: nameOf(team + 1) } } }];
    objects.push(
      policy("same-namespace", {}, { from: [{ podSelector: {} }] }),
      policy("api", { matchLabels: { app: "api" } }, { from, ports: [{ port: 8443 }] }),
    );
  }
  return objects;
}
