import assert from "node:assert/strict";
import { loadFelixConfig } from "@bulrush/config";
import { type DataplaneConfig, dataplaneConfig } from "../config/dataplane-config.ts";

/** Parses valid settings as the agent does. By default, the dataplane writes no files and records no flows. */
export function testConfig(settings: Readonly<Record<string, string>> = {}): DataplaneConfig {
  const noFiles = { StateDir: "none", MTUFile: "none", EndpointStatusPathPrefix: "none" };
  const texts = Object.entries({ ...noFiles, FlowLogsLocalReporter: "Disabled", ...settings });
  const env = Object.fromEntries(texts.map(([name, text]) => [`FELIX_${name.toUpperCase()}`, text]));
  const { values, rejected } = loadFelixConfig({ env });
  assert.deepEqual([...rejected], []);
  return dataplaneConfig(values);
}
