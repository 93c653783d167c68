/** Checks of the DaemonSets in a cluster. They recognize a product by the name of its container. */
import { docsLink } from "@bulrush/base/docs";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { isObject } from "@bulrush/model";
import type { V1Node } from "@kubernetes/client-node";
import { distributionEnforcers } from "./distributions.ts";
import { type PreflightFinding, notChecked, orPass, pass, warn } from "./finding.ts";
import { cniFinding, enforcerFinding, PRODUCTS } from "./products.ts";
import type { NodeContainer } from "./read-cluster.ts";

const ON_A_NODE = "Run `bulrushctl preflight --host` on a node";

function named(containers: readonly NodeContainer[], names: readonly string[] = []): NodeContainer[] {
  return containers.filter(({ container }) => names.includes(container.name));
}

/** Reports how calico-node is managed, which decides how its Felix can be disabled. */
export function checkCalicoNode(containers: readonly NodeContainer[]): readonly PreflightFinding[] {
  const findings = named(containers, ["calico-node"]).map(({ owner, daemonSet }) =>
    daemonSet.metadata?.ownerReferences?.some(({ apiVersion }) => apiVersion.startsWith("operator.tigera.io/"))
      ? warn(
          `The Tigera operator manages ${owner} and reverts edits to it, which would start Felix beside the agent`,
          `Follow the steps for operator installations in ${docsLink("how-to/migrate-from-calico.md")}`,
        )
      : pass(`${owner} is not managed by the Tigera operator`),
  );
  return orPass(findings, "No DaemonSet runs calico-node");
}

export function checkCni(containers: readonly NodeContainer[]): readonly PreflightFinding[] {
  // In a policy-only installation, calico-node does not install a CNI plugin.
  const calico = named(containers, ["calico-node"]).filter(({ daemonSet }) =>
    daemonSet.spec?.template.spec?.initContainers?.some(({ name }) => name === "install-cni"),
  );
  const findings = [
    ...calico.map(({ owner }) =>
      pass(`Calico CNI is supported. Keep ${owner}, which installs it and renews its token`),
    ),
    ...PRODUCTS.filter(({ cni }) => cni !== undefined).flatMap((product) =>
      named(containers, product.containers).map(({ owner }) => cniFinding(product, owner)),
    ),
  ];
  return findings.length > 0 ? findings : notChecked("no DaemonSet runs a known CNI plugin", ON_A_NODE);
}

export function checkEnforcers(
  nodes: readonly V1Node[],
  containers: readonly NodeContainer[],
): readonly PreflightFinding[] {
  const findings = PRODUCTS.flatMap((product) =>
    named(containers, product.containers)
      .filter(({ commandLine }) => product.enforces === true || product.enforces?.test(commandLine))
      .map(({ owner }) => enforcerFinding(product, owner)),
  );
  return orPass(
    [...findings, ...distributionEnforcers(nodes, containers)],
    "The cluster runs no known policy enforcer other than Calico",
  );
}

export async function checkKubeProxy(containers: readonly NodeContainer[]): Promise<readonly PreflightFinding[]> {
  const findings: PreflightFinding[] = [];
  for (const proxy of named(containers, ["kube-proxy"])) {
    if (proxy.daemonSet.spec?.template.spec?.os?.name === "windows") continue;
    const mode = await proxyMode(proxy);
    if (mode === undefined)
      findings.push(warn(`Not checked: the configuration of ${proxy.owner} was not found`, ON_A_NODE));
    else if (["iptables", "nftables", "ipvs"].includes(mode)) findings.push(pass(`${proxy.owner} uses ${mode} mode`));
    else findings.push(warn(`${proxy.owner} uses the untested mode "${mode}"`, "Use iptables, nftables or ipvs mode"));
  }
  return findings.length > 0 ? findings : notChecked("no DaemonSet runs kube-proxy", ON_A_NODE);
}

/**
 * Returns kube-proxy's mode, or undefined if its configuration file is not in a ConfigMap. The file overrides flags.
 */
async function proxyMode(proxy: NodeContainer): Promise<string | undefined> {
  if (!/--config[= ]/.test(proxy.commandLine))
    return /--proxy-mode[= ](\w+)/.exec(proxy.commandLine)?.[1] ?? "iptables";
  for (const { configMap } of proxy.daemonSet.spec?.template.spec?.volumes ?? []) {
    for (const text of Object.values(configMap?.name ? await proxy.configMap(configMap.name) : {})) {
      const document = readYamlDocument(text);
      const config = "value" in document ? document.value : undefined;
      if (isObject(config) && config["kind"] === "KubeProxyConfiguration")
        return typeof config["mode"] === "string" && config["mode"] !== "" ? config["mode"] : "iptables";
    }
  }
  return undefined;
}
