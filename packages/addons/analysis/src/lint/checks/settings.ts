import { spellingHint } from "@bulrush/base";
import { FELIX_FIELDS, felixParametersOf, requestsUnsupported } from "@bulrush/config";
import type { ManifestResource } from "@bulrush/convert";
import { isObject } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import type { Warning } from "../warning.ts";

/** Warns about unknown FelixConfiguration fields and settings that enable unsupported features. */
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
      const hint = spellingHint(name, FELIX_FIELDS.keys());
      const message = `Unknown setting is ignored, and the chart's admission policy rejects it${hint}`;
      yield { code: "unknown-setting", entry, path, message };
      continue;
    }
    const own = texts.get(setting.name);
    const twin = texts.get(setting.standsInFor ?? "");
    if (own !== undefined && twin !== undefined && own.toLowerCase() !== twin.toLowerCase()) {
      const message = `This setting has no effect in Bulrush: ${setting.standsInFor} is also set and takes precedence`;
      yield { code: "setting-without-effect", entry, path, message };
    }
    if (!requestsUnsupported(setting, own ?? "")) continue;
    const message = `This setting has no effect in Bulrush: ${setting.noEffect}`;
    yield { code: "setting-without-effect", entry, path, message };
  }
}
