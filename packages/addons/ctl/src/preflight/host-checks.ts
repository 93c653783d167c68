/** Checks of the network namespace in which the command runs. */
import { release } from "node:os";
import { messageOf } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import {
  attachesToBridge,
  cniDirectory,
  dataplaneConfig,
  describeMissing,
  type HostFirewallReport,
  type HostReport,
  inspectHostFirewall,
  inspectKernel,
  type KernelInspection,
  readCniConfig,
  unreadyCondition,
} from "@bulrush/dataplane";
import { isObject } from "@bulrush/model";
import { queryAgent } from "../agent/agent-client.ts";
import { inputError } from "../errors.ts";
import { type Checks, fail, type PreflightFinding, notChecked, once, orPass, pass, warn } from "./finding.ts";
import { cniFinding, ebpfFinding, enforcerFinding, PRODUCTS } from "./products.ts";

const MIN_KERNEL = "5.10";
/** A filter chain that kube-proxy fills in iptables mode, and also in IPVS mode. */
const KUBE_PROXY_CHAIN = "KUBE-FORWARD";

/** Returns the checks of this node. `env` supplies the agent's settings, as it does in an agent pod. */
export function hostChecks(env: Readonly<Record<string, string | undefined>>): Checks {
  const settings = loadFelixConfig({ env }).values;
  const config = dataplaneConfig(settings);
  const chainNames = [KUBE_PROXY_CHAIN, ...PRODUCTS.flatMap(({ chains = [] }) => chains)];
  const kernel = asRoot(() => inspectKernel(config, chainNames));
  const firewall = asRoot(() => inspectHostFirewall(settings.InterfacePrefix));
  return {
    kernel: async () => checkKernel(await kernel(), settings),
    cni: async () => [...checkCni(cniDirectory(settings)), ...(await checkGate(settings))],
    "kube-proxy": async () => checkKubeProxy(await kernel()),
    "other-enforcers": async () => checkEnforcers(await kernel()),
    ebpf: async () => checkEbpf(await kernel()),
    "domain-names": () => checkDomainNames(settings),
    "iptables-legacy": async () => checkLegacy(await firewall()),
    "forward-chain": async () => checkForwarding(await firewall(), await kernel(), settings),
  };
}

/**
 * Only root may list the tables of iptables-legacy. To another user, even with CAP_NET_ADMIN, there seem to be none.
 */
function asRoot<T>(inspect: () => T): () => Promise<T> {
  return once(() => {
    if (process.platform !== "linux" || process.geteuid?.() !== 0) throw inputError("this needs root on Linux");
    return inspect();
  });
}

const isLegacy = ({ subject }: { readonly subject: string }): boolean => subject.endsWith("-legacy");

function checkLegacy({ leftovers }: HostFirewallReport): readonly PreflightFinding[] {
  const findings = leftovers.filter(isLegacy).map(({ message, remedy }) => fail(message, remedy));
  return orPass(findings, "iptables-legacy has no rules of Felix");
}

function checkForwarding(
  { leftovers, blocked, handled }: HostFirewallReport,
  { dropPolicies }: KernelInspection,
  { IptablesAcceptRules, NftablesFilterAllowAction }: FelixConfig,
): readonly PreflightFinding[] {
  const dependencies = IptablesAcceptRules === "Enabled" ? [] : leftovers.filter((problem) => !isLegacy(problem));
  const findings = [...dependencies, ...(blocked ?? [])].map(({ message, remedy }) => fail(message, remedy));
  for (const chain of handled) {
    const message = `Host firewall chain "${chain}" drops pod traffic without the accept rules of Felix or the agent`;
    findings.push(
      IptablesAcceptRules === "Disabled" || NftablesFilterAllowAction === "RETURN"
        ? fail(
            message,
            "Accept pod traffic in the host firewall, because the agent does not with IptablesAcceptRules=Disabled or a filter allow action of RETURN",
          )
        : warn(message, "Do not flush Felix's rules: the agent replaces them with its own accept rules"),
    );
  }
  if (blocked !== undefined) return orPass(findings, "No forward chain drops pod traffic");
  const policies = dropPolicies.map(
    ({ family, table, name }) => `; chain "${family} ${table} ${name}" has a drop policy`,
  );
  return [
    ...findings,
    ...notChecked(
      `no pod has a route through an interface with the prefix in FELIX_INTERFACEPREFIX${policies.join("")}`,
      "Run the command again while a pod is on this node, and make sure that the host firewall accepts pod traffic",
    ),
  ];
}

function checkKernel({ optional, required }: KernelInspection, settings: FelixConfig): readonly PreflightFinding[] {
  const findings: PreflightFinding[] = [];
  if (required.length === 0) findings.push(pass(`Linux ${release()} has every feature that the agent requires`));
  else {
    const { message, remedy } = describeMissing(required);
    findings.push(fail(message, remedy));
  }
  if (release().localeCompare(MIN_KERNEL, "en", { numeric: true }) < 0)
    findings.push(warn(`Linux ${release()} is not supported`, `Upgrade to Linux ${MIN_KERNEL} or later`));
  for (const row of optional) {
    const { message, remedy } = describeMissing([row]);
    const condition = unreadyCondition(row, settings);
    const text = condition === undefined ? message : `${message}. The agent is unready on a node ${condition.where}`;
    const isNeeded =
      row.probe.family === "bridge" && attachesToBridge(readCniConfig(cniDirectory(settings))?.plugins[0]);
    findings.push(isNeeded ? fail(text, remedy) : warn(text, remedy));
  }
  return findings;
}

function checkCni(directory: string): readonly PreflightFinding[] {
  const config = readCniConfig(directory);
  if (config === undefined)
    return notChecked(
      `${directory} has no CNI configuration`,
      "Set FELIX_CNICONFDIR to the container runtime's directory",
    );
  const { path, plugins } = config;
  const types = plugins.map((plugin) => (isObject(plugin) ? String(plugin["type"]) : ""));
  // A chained plugin, such as Cilium, can also take the traffic away from nftables.
  const findings = types.flatMap((type, i) =>
    PRODUCTS.filter(({ cni, cniTypes }) => cniTypes?.includes(type) && (i === 0 || cni !== "supported")),
  );
  if (findings.length > 0) return findings.map((product) => cniFinding(product, path));
  return notChecked(
    `${path} does not start with a known plugin`,
    `Compare the plugin with ${docsLink("reference/cni.md")}`,
  );
}

/** Repeats the agent's verdict on the CNI gate, because only the agent has observed the container runtime over time. */
async function checkGate(settings: FelixConfig): Promise<readonly PreflightFinding[]> {
  if (settings.ShadowMode || !(settings.CNIGateEnabled || settings.NetworkingEnabled)) return [];
  try {
    const { components } = await queryAgent<{ components: { name: string; ready?: boolean; detail: string }[] }>(
      { get: () => settings.AdminSocketPath },
      "/api/v1/health",
    );
    const cni = components.find(({ name }) => name === "CNI");
    if (cni === undefined) throw new Error("the agent does not manage the CNI gate");
    const remedy = `See ${docsLink("how-to/troubleshooting.md#cni-problems")}`;
    if (cni.ready !== true) return [fail(cni.detail, remedy)];
    return [cni.detail.startsWith("Gate is inactive") ? warn(cni.detail, remedy) : pass(cni.detail)];
  } catch (error) {
    return notChecked(messageOf(error), "Run the command in the pod of a running agent to check the CNI gate");
  }
}

/** Only the agent knows whether a domain name rule selects a pod on this node, and which resolver that pod uses. */
async function checkDomainNames(settings: FelixConfig): Promise<readonly PreflightFinding[]> {
  const report = queryAgent<HostReport>({ get: () => settings.AdminSocketPath }, "/api/v1/endpoints");
  const { problems = [], notices = [] } = await report.catch((): Partial<HostReport> => ({}));
  return [...problems, ...notices]
    .filter(({ kind }) => kind.startsWith("DomainNames"))
    .map(({ message, remedy }) => fail(message, remedy));
}

function checkKubeProxy({ devices, tables, filterChains }: KernelInspection): readonly PreflightFinding[] {
  if (devices.has("kube-ipvs0")) return [pass("kube-proxy uses ipvs mode")];
  if (tables.some(({ name }) => name === "kube-proxy")) return [pass("kube-proxy uses nftables mode")];
  if (filterChains.has(KUBE_PROXY_CHAIN)) return [pass("kube-proxy uses iptables mode")];
  return [
    warn(
      "This node has no rules of kube-proxy",
      "On a Kubernetes node, run kube-proxy: Bulrush does not implement Services",
    ),
  ];
}

function checkEnforcers(kernel: KernelInspection): readonly PreflightFinding[] {
  const findings = PRODUCTS.flatMap((product) => {
    const { devices = [], tables = [], chains = [] } = product;
    const [evidence] = [
      ...devices.filter((name) => kernel.devices.has(name)).map((name) => `device ${name}`),
      ...kernel.tables.filter(({ name }) => tables.includes(name)).map(({ family, name }) => `table ${family} ${name}`),
      ...chains.filter((name) => kernel.filterChains.has(name)).map((name) => `iptables chain ${name}`),
    ];
    return evidence === undefined ? [] : [enforcerFinding(product, evidence)];
  });
  return orPass(findings, "This node has no rules or devices of a known policy enforcer other than Calico");
}

/** Felix's eBPF dataplane creates the veth pair bpfin.cali and bpfout.cali for the host's Service traffic. */
function checkEbpf({ devices }: KernelInspection): readonly PreflightFinding[] {
  const findings = devices.has("bpfin.cali") ? [ebpfFinding("device bpfin.cali")] : [];
  return orPass(findings, "This node has no devices of Felix's eBPF dataplane");
}
