import { isBlocking, type Issue } from "../issue.ts";
import type { Schema } from "../schema/builders.ts";
import { validate } from "../schema/validate.ts";
import type { Key } from "../v1/key.ts";
import { TUNNEL_CONFIG_SCHEMAS, V1_VALUE_SCHEMAS } from "../v1/value.ts";
import { KIND_BY_KEY } from "../v3/kind.ts";
import { MAX_RESOURCE_NESTING, plainDataIssue } from "./plain-data.ts";

/**
 * Validates a value received from a peer and returns its blocking issues. If there are none, every selector, network
 * and port in the value parses. A resource is checked against the schema of the kind in its key.
 */
export function validateV1(key: Key, value: unknown): readonly Issue[] {
  const issue = key.type === "Resource" ? plainDataIssue(value, MAX_RESOURCE_NESTING) : undefined;
  return issue ? [issue] : validate(schemaOf(key), value).filter(isBlocking);
}

function schemaOf(key: Key): Schema {
  if (key.type === "Resource") return KIND_BY_KEY[key.kind].schema;
  if (key.type === "HostConfig") return TUNNEL_CONFIG_SCHEMAS.get(key.name) ?? V1_VALUE_SCHEMAS.HostConfig;
  return V1_VALUE_SCHEMAS[key.type];
}
