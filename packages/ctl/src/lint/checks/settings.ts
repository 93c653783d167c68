import { nearestName } from "@bulrush/base";
import { FELIX_FIELDS, felixParametersOf, requestsUnsupported } from "@bulrush/config";
import type { ManifestResource } from "@bulrush/convert";
import { isObject } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import type { Warning } from "../warning.ts";

/** Settings of agents that are misspelt, and those that ask for what is not there. */
export function* settingWarnings({ resources }: LintContext): Iterable<Warning> {
  for (const entry of resources) if (entry.resource.kind === "FelixConfiguration") yield* warningsOf(entry);
}

function* warningsOf(entry: ManifestResource): Iterable<Warning> {
  const { spec } = entry.resource;
  const texts = felixParametersOf({ spec });
  for (const name of Object.keys(isObject(spec) ? spec : {})) {
    if (name === "nodeSelector") continue;
    const path = ["spec", name];
    const setting = FELIX_FIELDS.get(name);
    if (setting === undefined) {
      const near = nearestName(name, FELIX_FIELDS.keys());
      const message = `There is no such setting, and it does nothing${near === undefined ? "" : `; is "${near}" meant?`}`;
      yield { code: "unknown-setting", entry, path, message };
      continue;
    }
    if (!requestsUnsupported(setting, texts.get(setting.name) ?? "")) continue;
    yield { code: "setting-without-effect", entry, path, message: `It has no effect here: ${setting.noEffect}` };
  }
}
