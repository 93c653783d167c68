/** Recognizes a Kubernetes distribution by its Nodes. The directories follow the chart's files in `values/`. */
import { docsLink } from "@bulrush/base/docs";
import type { V1Node } from "@kubernetes/client-node";
import { fail, type PreflightFinding, orPass, pass, warn } from "./finding.ts";
import { enforcerFinding } from "./products.ts";
import type { NodeContainer } from "./read-cluster.ts";

/** The container runtime's CNI directories, named as in the chart's values. */
type CniDirectories = Readonly<Record<"confDir" | "binDir", string>>;

interface Distribution {
  readonly name: string;
  matches(node: V1Node): boolean;
  /** Returns the node's directories, which for an empty Node are those of the values file. Absent if standard. */
  directories?(node: V1Node): CniDirectories;
  /** A policy enforcer that the distribution manages. `evidence` returns undefined if it is off. */
  readonly enforcer?: {
    readonly name: string;
    readonly disable: string;
    evidence(node: V1Node, containers: readonly NodeContainer[]): string | undefined;
  };
}

const STANDARD: CniDirectories = { confDir: "/etc/cni/net.d", binDir: "/opt/cni/bin" };
/** The agent's volume for each directory. It has `cni-bin` only if it installs the CNI gate. */
const VOLUMES = [
  ["confDir", "cni-conf"],
  ["binDir", "cni-bin"],
] as const;

const hasVersion =
  (marker: string) =>
  ({ status }: V1Node): boolean =>
    status?.nodeInfo?.kubeletVersion.includes(marker) === true;

const DISTRIBUTIONS: readonly Distribution[] = [
  {
    name: "k3s",
    matches: hasVersion("+k3s"),
    directories(node) {
      const root = k3sOption(node, "--data-dir") ?? k3sOption(node, "-d") ?? "/var/lib/rancher/k3s";
      // k3s uses its own directories only for its embedded flannel.
      if (k3sOption(node, "--flannel-backend") === "none") return STANDARD;
      return { confDir: `${root}/agent/etc/cni/net.d`, binDir: `${root}/data/cni` };
    },
    enforcer: {
      name: "The network policy controller of k3s",
      disable: "Restart every k3s server with --disable-network-policy, and reboot the nodes to remove its rules",
      evidence: (node) =>
        isK3sServer(node) && (k3sOption(node, "--disable-network-policy") ?? "false") === "false"
          ? `Node ${node.metadata?.name} runs without --disable-network-policy`
          : undefined,
    },
  },
  {
    name: "RKE2",
    matches: hasVersion("+rke2"),
    enforcer: {
      name: "RKE2's Canal or Calico",
      disable: `Create the cluster with cni: flannel, or follow ${docsLink("how-to/migrate-from-calico.md")}`,
      evidence: (_, containers) => containers.find(({ container }) => container.name === "calico-node")?.owner,
    },
  },
  { name: "kind", matches: ({ spec }) => spec?.providerID?.startsWith("kind://") === true },
  { name: "Talos", matches: ({ status }) => status?.nodeInfo?.osImage.startsWith("Talos") === true },
  { name: "EKS", matches: hasVersion("-eks-") },
  {
    name: "GKE",
    matches: hasVersion("-gke."),
    directories: () => ({ ...STANDARD, binDir: "/home/kubernetes/bin" }),
    enforcer: {
      name: "GKE's network policy add-on",
      disable: "Update the cluster with --no-enable-network-policy, then with --update-addons=NetworkPolicy=DISABLED",
      evidence: ({ metadata }) =>
        metadata?.labels?.["projectcalico.org/ds-ready"] === "true"
          ? `Node ${metadata.name} has the label projectcalico.org/ds-ready`
          : undefined,
    },
  },
];

/** k3s records its command line and configuration file in this annotation, as a JSON list with each value apart. */
function k3sArguments({ metadata }: V1Node): string[] {
  const text = metadata?.annotations?.["k3s.io/node-args"] ?? "";
  return [...text.matchAll(/"([^"]*)"/g)].map(([, argument = ""]) => argument);
}

const isK3sServer = (node: V1Node): boolean => k3sArguments(node)[0] === "server";

/** Returns the argument after an option, "" if there is none, or undefined without the option. */
function k3sOption(node: V1Node, name: string): string | undefined {
  const args = k3sArguments(node);
  return args.includes(name) ? (args[args.lastIndexOf(name) + 1] ?? "") : undefined;
}

/** Pairs each distribution in the cluster with its nodes. A k3s server comes first, because it has the cluster's options. */
function recognize(nodes: readonly V1Node[]): { distribution: Distribution; first: V1Node; own: V1Node[] }[] {
  return DISTRIBUTIONS.flatMap((distribution) => {
    const own = nodes.filter((node) => distribution.matches(node));
    const first = own.find(isK3sServer) ?? own[0];
    return first === undefined ? [] : { distribution, first, own };
  });
}

/** Names the distribution's values file, and compares the CNI directories of an installed agent with the runtime's. */
export function checkDistribution(
  nodes: readonly V1Node[],
  containers: readonly NodeContainer[],
): readonly PreflightFinding[] {
  const agent = containers.find(({ container }) => container.name === "bulrush-agent");
  const volumes = agent?.daemonSet.spec?.template.spec?.volumes ?? [];
  const binDir = agent?.container.env?.find(({ name }) => name === "FELIX_CNIBINDIR")?.value?.replace(/^\/host/, "");
  const pathOf = (volume: string): string | undefined => {
    const path = volumes.find(({ name }) => name === volume)?.hostPath?.path;
    // The chart mounts /opt instead of a plugin directory below it, which a node may be unable to create.
    return path === "/opt" ? binDir : path;
  };
  const findings = recognize(nodes).flatMap(({ distribution, first }) => {
    const { name } = distribution;
    const directories = distribution.directories?.(first) ?? STANDARD;
    const usual = distribution.directories?.({}) ?? STANDARD;
    const values = [
      `-f deploy/helm/bulrush/values/${name.toLowerCase()}.yaml`,
      ...VOLUMES.flatMap(([key]) => (directories[key] === usual[key] ? [] : `--set cni.${key}=${directories[key]}`)),
    ].join(" ");
    // Without the gate, the agent only reads the directory.
    const report = pathOf("cni-bin") === undefined ? warn : fail;
    const wrong = VOLUMES.flatMap(([key, volume]) => {
      const path = pathOf(volume);
      if (path === undefined || path.replace(/\/+$/, "") === directories[key]) return [];
      const message = `${agent?.owner} has cni.${key}=${path}, but ${name} uses ${directories[key]}`;
      return report(message, `Upgrade the release with ${values}`);
    });
    return [pass(`The cluster runs ${name}. Use the chart with ${values}`), ...wrong];
  });
  return orPass(findings, "No node runs a distribution that needs its own chart values");
}

/** Reports the enforcers that a distribution runs without a DaemonSet that other checks would recognize. */
export function distributionEnforcers(
  nodes: readonly V1Node[],
  containers: readonly NodeContainer[],
): PreflightFinding[] {
  return recognize(nodes).flatMap(({ distribution: { enforcer }, own }) => {
    const evidence = own.map((node) => enforcer?.evidence(node, containers)).find((text) => text !== undefined);
    return enforcer === undefined || evidence === undefined ? [] : enforcerFinding(enforcer, evidence);
  });
}
