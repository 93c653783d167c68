/** Checks that the agent leaves to BIRD the IPIP routes that Felix leaves to it. */
import { clusterRoutesDefault, loadFelixConfig } from "@bulrush/config";
import { isObject } from "@bulrush/model";
import { fail, type PreflightFinding, pass, warn } from "./finding.ts";
import type { ContainerEnv, NodeContainer, PolicyInput } from "./read-cluster.ts";
import { defaultLayers } from "./settings.ts";

const setTo = (value: string): string =>
  `Add {name: FELIX_PROGRAMCLUSTERROUTES, value: ${value}} to the chart value agent.extraEnv`;

/** Takes Calico's version from ClusterInformation, which the agent reads too, or else from calico-node's image tag. */
export function checkClusterRoutes(
  input: PolicyInput,
  containers: readonly NodeContainer[],
  calicoEnvs: readonly ContainerEnv[],
  agentEnvs: readonly ContainerEnv[],
): readonly PreflightFinding[] {
  const fields = (kind: string, field: string): string[] =>
    input.resources.flatMap(({ resource: { kind: other, spec } }) =>
      other === kind && isObject(spec) && typeof spec[field] === "string" ? [spec[field]] : [],
    );
  const [recorded = ""] = fields("ClusterInformation", "calicoVersion");
  const tags = containers.flatMap(({ container: { name, image = "" } }) =>
    name === "calico-node" ? (/^[^@]*:([^:/@]+)(?:@|$)/.exec(image)?.[1] ?? []) : [],
  );
  const version = [recorded, ...tags].find(clusterRoutesDefault);
  const calico = version === undefined ? "Calico's version is unknown" : `Calico is ${version}`;
  const layers = defaultLayers(input);
  const settingOf = ([env]: readonly ContainerEnv[]) =>
    loadFelixConfig({ env: env?.values ?? {}, layers }).values.ProgramClusterRoutes;

  const fallback = clusterRoutesDefault(version ?? "");
  const configured = settingOf(calicoEnvs);
  // Up to 3.32, Felix knows only Enabled and Disabled.
  const felix = fallback === "Disabled" && configured?.endsWith("Only") ? fallback : (configured ?? fallback);
  const agent = settingOf(agentEnvs) ?? clusterRoutesDefault(recorded);
  const uses = felix === undefined ? calico : `${calico}, and Felix uses programClusterRoutes=${felix}`;
  if (fields("IPPool", "ipipMode").every((mode) => mode === "Never")) return [pass(`${uses}; no IPPool uses IPIP`)];
  if (felix === undefined) {
    const remedy = `${setTo("Disabled")} for Calico 3.32 or older, or the same with EnabledIPIPOnly for a later version`;
    return [
      agent ? pass(`${uses}; the agent uses ${agent}`) : warn(`${uses}, and so is who programs IPIP routes`, remedy),
    ];
  }
  if (agent === undefined) return [warn(`${uses}, but ClusterInformation does not tell the agent so`, setTo(felix))];
  const programsIpip = (mode: string): boolean => mode === "Enabled" || mode === "EnabledIPIPOnly";
  if (programsIpip(agent) === programsIpip(felix)) return [pass(`${uses}; the agent uses ${agent}`)];
  const effect = programsIpip(agent) ? "compete with BIRD for the IPIP routes" : "program no IPIP routes";
  return [fail(`${uses}, but the agent would use ${agent} and ${effect}`, setTo(felix))];
}
