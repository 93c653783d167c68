/** Checks of Felix's settings. They use the agent's settings loader, and so follow its table. */
import { docsLink } from "@bulrush/base/docs";
import {
  type ConfigLayer,
  FELIX_TABLE,
  type FelixConfig,
  felixParametersOf,
  type LoadedConfig,
  loadFelixConfig,
  type Setting,
} from "@bulrush/config";
import { sameValue } from "@bulrush/model";
import type { ManifestInput } from "../input/manifests.ts";
import { fail, type PreflightFinding, orPass, warn } from "./finding.ts";
import { ebpfFinding } from "./products.ts";
import type { ContainerEnv } from "./read-cluster.ts";

/** Settings that describe Felix's own process and connections. The chart sets the agent's. */
const OWN_SETTINGS = /^(Typha|Health|Etcd|DatastoreType$|FelixHostname$|LogFilePath$)/i;

/** The chart's default variables that affect traffic (templates/agent/_agent.tpl). */
export const CHART_ENV = { FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT" };

/** Returns one settings layer for each FelixConfiguration. */
function configurations({ resources }: ManifestInput): ConfigLayer[] {
  return resources
    .filter(({ resource }) => resource.kind === "FelixConfiguration")
    .map(({ resource }) => ({
      name: `FelixConfiguration ${resource.metadata.name}`,
      values: felixParametersOf(resource),
    }));
}

/** Returns the layer of the default FelixConfiguration, if there is one. */
export function defaultLayers(input: ManifestInput): ConfigLayer[] {
  return configurations(input).filter(({ name }) => name === "FelixConfiguration default");
}

interface LoadedSource extends LoadedConfig<FelixConfig> {
  readonly source: string;
  readonly prefix: string;
}

/** Loads each FelixConfiguration and each calico-node environment alone. `prefix` completes the loader's messages. */
function loadEach(input: ManifestInput, envs: readonly ContainerEnv[]): LoadedSource[] {
  return [
    ...configurations(input).map((layer) => ({
      source: layer.name,
      prefix: "",
      ...loadFelixConfig({ layers: [layer] }),
    })),
    ...envs.map(({ owner, values }) => ({ source: owner, prefix: `${owner}: `, ...loadFelixConfig({ env: values }) })),
  ];
}

/** Returns the names of the FelixConfigurations and DaemonSets whose settings satisfy `test`. */
export function sourcesWhere(
  input: ManifestInput,
  envs: readonly ContainerEnv[],
  test: (settings: Readonly<Record<string, unknown>>) => boolean,
): string[] {
  return loadEach(input, envs).flatMap(({ source, values }) => (test(values) ? [source] : []));
}

/** Returns the lists of FelixConfigurations that could apply to one node, each with the highest priority first. */
function layerStacks(input: ManifestInput): ConfigLayer[][] {
  const global = defaultLayers(input);
  const others = configurations(input).filter(({ name }) => name !== global[0]?.name);
  const isPerNode = ({ name }: ConfigLayer): boolean => name.startsWith("FelixConfiguration node.");
  // A node uses the default FelixConfiguration, possibly below one that selects it and one that is named after it.
  const shared = [global, ...others.filter((layer) => !isPerNode(layer)).map((layer) => [layer, ...global])];
  return shared.flatMap((stack) => [stack, ...others.filter(isPerNode).map((layer) => [layer, ...stack])]);
}

/**
 * Returns the names of the FelixConfigurations and DaemonSets that turn on host encryption for a node that has
 * WireGuard. The two settings often have different sources: Calico's operator sets the first on some clouds in any case.
 */
export function hostEncryptionSources(input: ManifestInput, envs: readonly ContainerEnv[]): string[] {
  const sources = new Set<string>();
  for (const layers of layerStacks(input))
    for (const { owner, values: env } of envs.length > 0 ? envs : [{ owner: "", values: {} }]) {
      const { origins, values } = loadFelixConfig({ env, layers });
      const settings: Readonly<Record<string, unknown>> = values;
      const source = origins.get("WireguardHostEncryptionEnabled")?.source ?? "";
      if (settings["WireguardHostEncryptionEnabled"] === true && (values.WireguardEnabled || values.WireguardEnabledV6))
        sources.add(source === "environment" ? owner : source);
    }
  return [...sources];
}

export function checkEbpf(input: ManifestInput, envs: readonly ContainerEnv[]): readonly PreflightFinding[] {
  const sources = sourcesWhere(input, envs, (settings) => settings["BPFEnabled"] === true);
  return orPass(sources.map(ebpfFinding), `No ${scopeOf(envs)} enables the eBPF dataplane`);
}

function scopeOf(envs: readonly ContainerEnv[]): string {
  return envs.length > 0 ? "FelixConfiguration or calico-node variable" : "FelixConfiguration";
}

/** Reports settings that are without effect, unknown or invalid. */
export function checkSettings(input: ManifestInput, envs: readonly ContainerEnv[]): readonly PreflightFinding[] {
  // Rules between settings do not hold for one source alone.
  const single = (problems: LoadedConfig<FelixConfig>["errors"]) => problems.filter(({ source }) => source !== "rules");
  const findings = loadEach(input, envs).flatMap(({ prefix, errors, warnings }) => [
    ...single(errors).map(({ message }) =>
      fail(prefix + message, "Correct the value: an agent does not start with an invalid critical setting"),
    ),
    ...single(warnings).map(({ message }) =>
      warn(
        prefix + message,
        `Confirm that nothing depends on the setting; see ${docsLink("reference/configuration.md")}`,
      ),
    ),
  ]);
  return orPass(findings, `No ${scopeOf(envs)} has a setting that Bulrush ignores`);
}

type Variables = Readonly<Record<string, string>>;

/** Calico selects etcd if the type is unset and there are endpoints. */
function usesEtcd(env: Variables): boolean {
  return env["DATASTORE_TYPE"] ? env["DATASTORE_TYPE"].startsWith("etcd") : Boolean(env["ETCD_ENDPOINTS"]);
}

function usesPodCidr(env: Variables): boolean {
  return /^(1|t|true)$/i.test(env["USE_POD_CIDR"] ?? "");
}

/**
 * Compares the datastore variables, which have no FELIX_ prefix and decide which policies and routes the agent sees.
 */
function* datastoreFindings({ owner, values }: ContainerEnv, agentEnv: Variables): Iterable<PreflightFinding> {
  if (usesEtcd(values) && !usesEtcd(agentEnv))
    yield fail(
      `${owner} uses the etcd datastore, but the chart reads the Kubernetes API, so the agent would see none of Calico's policies and pools`,
      "Move Calico to the Kubernetes datastore before you migrate",
    );
  if (usesPodCidr(values) && !usesPodCidr(agentEnv))
    yield warn(
      `${owner} sets USE_POD_CIDR=true. Without it, the agent does not take tunnel addresses and routes from the nodes' pod CIDRs`,
      'Add {name: USE_POD_CIDR, value: "true"} to the chart values typha.extraEnv and agent.extraEnv',
    );
}

/**
 * Reports settings whose value would change, because the agent does not see calico-node's environment and has its own.
 * Without an installed agent, compares with the chart's defaults.
 */
export function checkEnvironment(
  input: ManifestInput,
  calicoEnvs: readonly ContainerEnv[],
  agentEnvs: readonly ContainerEnv[],
): readonly PreflightFinding[] {
  const stacks = layerStacks(input);
  const findings = new Map<string, PreflightFinding>();
  const report = (message: string, remedy: string): void => void findings.set(message, warn(message, remedy));
  for (const calicoEnv of calicoEnvs) {
    const { owner, values: env, unresolved, secrets } = calicoEnv;
    for (const agentEnv of agentEnvs.length > 0 ? agentEnvs.map(({ values }) => values) : [CHART_ENV]) {
      for (const finding of datastoreFindings(calicoEnv, agentEnv)) findings.set(finding.message, finding);
      for (const stack of stacks) {
        const felix = loadFelixConfig({ env, layers: stack });
        const agent = loadFelixConfig({ env: agentEnv, layers: stack });
        for (const [name, setting] of Object.entries(FELIX_TABLE) as [keyof FelixConfig, Setting][]) {
          const variable = `FELIX_${name.toUpperCase()}`;
          if ((setting.noEffect !== undefined && !setting.supported) || OWN_SETTINGS.test(name)) continue;
          if (
            unresolved.some((other) => other.toUpperCase() === variable) &&
            !agentEnvs.some((a) => a.unresolved.includes(variable))
          )
            report(
              `${owner} takes ${variable} from a Secret or pod field`,
              "Copy the variable to the chart value agent.extraEnv",
            );
          // The value of a stand-in appears under the name of its twin.
          const key = (setting.standsInFor ?? name) as keyof FelixConfig;
          const origin = felix.origins.get(key);
          const isFromEnv =
            origin?.source === "environment" &&
            Object.entries(env).some(
              ([other, text]) => other.toUpperCase() === variable && text?.trim() === origin.text,
            );
          if ((!isFromEnv && !(variable in CHART_ENV)) || sameValue(felix.values[key], agent.values[key])) continue;
          const text = origin?.text ?? String(setting.default);
          report(
            isFromEnv
              ? `${owner} sets ${variable}=${text}, which the agent does not see`
              : `Felix uses ${name}=${text}, but the chart sets ${variable}=${agent.origins.get(name)?.text}`,
            `Add {name: ${variable}, value: ${JSON.stringify(text)}} to the chart value agent.extraEnv`,
          );
        }
      }
    }
    for (const secret of secrets)
      report(
        `Not checked: ${owner} takes variables from Secret ${secret}`,
        "Copy its FELIX_* variables to the chart value agent.extraEnv",
      );
  }
  return orPass([...findings.values()], "No calico-node variable needs to be copied to the agent");
}
