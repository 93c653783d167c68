import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { formatAddress, formatCidr, cidrOf, parseAddress } from "@bulrush/ip";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { openRouteConnection } from "@bulrush/netlink";
import type { ExpectedProbe } from "../harness/lab/cells.ts";
import { planLab } from "../harness/lab/plan.ts";
import { Lab } from "../harness/lab/lab.ts";
import type { Scenario } from "./scenario.ts";

/** Route protocol and neighbor state constants from linux/rtnetlink.h and linux/neighbour.h. */
const RTPROT_KERNEL = 2;
const NUD_PERMANENT = 0x80;
/** Pod interface prefixes of other CNI plugins: `eni` for the AWS VPC CNI, and the generic `veth`. */
const PREFIXES = ["eni", "veth"] as const;
const PORT = 8080;
const PODS = ["server", "client1", "client2"] as const;
type Pod = (typeof PODS)[number];
const ADDRESSES: Readonly<Record<Pod, string>> = { server: "10.9.0.10", client1: "10.9.0.11", client2: "10.9.0.12" };
const STEPS: readonly (Pod | undefined)[] = [undefined, "client1", "client2", undefined];
const QUICK_STEPS: readonly (Pod | undefined)[] = [undefined, "client1"];
/** A route that the other CNI plugin owns and that matches no workload. The agent must not delete it. */
const FOREIGN_ROUTE = "10.9.0.77/32";
/** Refresh interval, short enough that an unwanted write by a periodic resync would occur during the test. */
const REFRESH_SECONDS = "1";

/** Returns the test resources. They include a VXLAN pool and a remote node, which would normally produce routes. */
function buildResources(host: string, allowed: Pod | undefined): Resource[] {
  const pods = PODS.map(
    (name): Resource => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "world", labels: { name } },
      spec: { nodeName: host, containers: [{ name: "main", ports: [{ containerPort: PORT }] }] },
      status: { phase: "Running", podIPs: [{ ip: ADDRESSES[name] }] },
    }),
  );
  const remotePod: Resource = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "far", namespace: "world" },
    spec: { nodeName: "elsewhere", containers: [{ name: "main" }] },
    status: { phase: "Running", podIPs: [{ ip: "10.9.1.10" }] },
  };
  const nodes = [host, "elsewhere"].map(
    (name, i): Resource => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: {
        name,
        annotations: {
          "projectcalico.org/IPv4Address": `192.0.2.${i + 1}/24`,
          "projectcalico.org/IPv4VXLANTunnelAddr": `10.9.${i}.1`,
        },
      },
      status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
    }),
  );
  const policy: Resource = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "only", namespace: "world" },
    spec: {
      podSelector: { matchLabels: { name: "server" } },
      policyTypes: ["Ingress"],
      ingress: allowed === undefined ? [] : [{ from: [{ podSelector: { matchLabels: { name: allowed } } }] }],
    },
  };
  const pool: Resource = {
    apiVersion: CALICO_V3,
    kind: "IPPool",
    metadata: { name: "pool" },
    spec: { cidr: "10.9.0.0/16", vxlanMode: "Always", natOutgoing: false },
  };
  return [
    ...nodes,
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "world" } },
    ...pods,
    remotePod,
    pool,
    policy,
  ];
}

class OtherCni {
  readonly lab: Lab;
  readonly #host: string;
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
    this.#host = `host-${prefix}`;
    const address = must(parseAddress("192.0.2.1"), "an address");
    this.lab = new Lab({
      typhas: 0,
      hosts: [{ name: this.#host, addresses: [address] }],
      agentEnv: {
        FELIX_INTERFACEPREFIX: prefix,
        FELIX_ROUTESYNCDISABLED: "true",
        FELIX_ROUTEREFRESHINTERVAL: REFRESH_SECONDS,
        FELIX_INTERFACEREFRESHINTERVAL: REFRESH_SECONDS,
      },
    });
  }

  /** Creates the pods' interfaces and routes as another CNI plugin would. */
  addPods(): void {
    const { network, prober } = this.lab;
    const resources = buildResources(this.#host, undefined);
    const { updates } = convertResources(resources, { interfacePrefix: this.#prefix });
    const { pods } = planLab(resources, updates);
    const routes = this.#routes();
    for (const plan of pods.filter(({ host }) => host === this.#host)) {
      if (!plan.interfaceName.startsWith(this.#prefix))
        throw new Error(`Pod interface ${plan.interfaceName} lacks the prefix ${this.#prefix}`);
      const { namespace } = network.addPod(plan);
      prober.serve(namespace, "TCP", PORT);
      const device = must(routes.link(plan.interfaceName), plan.interfaceName).index;
      for (const address of plan.addresses)
        routes.write({ kind: "replace-route", route: { destination: formatCidr(cidrOf(address)), device } });
      if (plan.name === "world/server")
        routes.write({ kind: "replace-route", route: { destination: FOREIGN_ROUTE, device, protocol: 4 } });
    }
    routes.close();
  }

  #routes(): ReturnType<typeof openRouteConnection> {
    const { namespace } = must(this.lab.network.host(this.#host), this.#host);
    return namespace.run(() => openRouteConnection());
  }

  /** Returns the host's routes, permanent neighbors, routing rules and links as JSON, for comparison. */
  routingState(): string {
    const routes = this.#routes();
    try {
      return JSON.stringify({
        // Ignore routes that the kernel adds by itself when an interface comes up.
        routes: routes.routes({ table: "all" }).filter(({ protocol }) => protocol !== RTPROT_KERNEL),
        neighbors: routes.neighbors().filter(({ state }) => state === NUD_PERMANENT),
        rules: [routes.rules(4), routes.rules(6)],
        links: routes.links().map(({ name, kind }) => [name, kind]),
      });
    } finally {
      routes.close();
    }
  }

  async allowAndVerify(allowed: Pod | undefined): Promise<void> {
    this.lab.write(buildResources(this.#host, allowed));
    const expected = PODS.filter((pod) => pod !== "server").map((pod): ExpectedProbe => {
      const [from, to] = [pod, "server"].map((name) => must(this.lab.network.pod(`world/${name}`), name));
      const [source, target] = [must(from, pod), must(to, "server")];
      const address = must(target.plan.addresses[0], "an address");
      const description = `${pod} -> server (${formatAddress(address)})`;
      return {
        description,
        from: source.namespace,
        to: address,
        protocol: "TCP",
        port: PORT,
        connects: pod === allowed,
      };
    });
    await this.lab.waitForVerdicts(`${this.#prefix}: ${allowed ?? "no client"} is allowed`, expected);
  }
}

export const policyOnly: Scenario = {
  name: "policy-only",
  summary: "With another CNI plugin, the agent enforces policy and writes no routes, neighbors or tunnels",
  async run({ quick, progress }) {
    let changes = 0;
    for (const prefix of PREFIXES) {
      const cni = new OtherCni(prefix);
      try {
        cni.addPods();
        const before = cni.routingState();
        cni.lab.write([]);
        cni.lab.startAgent();
        for (let round = 1; round <= (quick ? 1 : 10); round++) {
          for (const allowed of quick ? QUICK_STEPS : STEPS) {
            await cni.allowAndVerify(allowed);
            changes++;
            if (cni.routingState() !== before)
              throw new Error(
                `${prefix}: the agent changed the host's routing state:\n${before}\n${cni.routingState()}`,
              );
          }
        }
        progress(`${prefix}*: policy enforced, routes unchanged`);
      } finally {
        await cni.lab.stop();
      }
    }
    return { prefixes: PREFIXES.length, changes, routesWritten: 0 };
  },
};
