/**
 * Returns the default of `ProgramClusterRoutes` in a Calico version such as "v3.32.1", or undefined if the text does
 * not tell. Up to 3.32, BIRD programs the IPIP routes. The default changed during the development of 3.33.
 */
export function clusterRoutesDefault(version: string): "Disabled" | "EnabledIPIPOnly" | undefined {
  if (/^v?2\./.test(version)) return "Disabled";
  const [, minor, development] = /^(?:release-)?v?3\.(\d+)(?:\.\d+)?(-0\.dev)?\b/.exec(version) ?? [];
  if (minor === undefined || (minor === "33" && development !== undefined)) return undefined;
  return Number(minor) < 33 ? "Disabled" : "EnabledIPIPOnly";
}
