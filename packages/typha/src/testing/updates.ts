import type { Update, Value } from "@bulrush/model";

/**
 * Parses test shorthand into a GlobalConfig update: `name=value@revision` sets a key, and `-name@revision` deletes it.
 */
export function settingUpdate(text: string): Update {
  const match = /^(-?)([\w/]+)(?:=(\w*))?@(\w+)$/.exec(text);
  if (match === null) throw new Error(`Expected name=value@revision or -name@revision, got "${text}"`);
  const [, minus, name = "", value = "", revision = ""] = match;
  const key = { type: "GlobalConfig", name } as const;
  const deleted = minus === "-";
  return {
    key,
    path: name,
    revision,
    value: deleted ? undefined : (value as Value),
    type: deleted ? "deleted" : "new",
  };
}
