import { memoize } from "@bulrush/base";
import {
  type CalicoPolicySpec,
  type EntityRule,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  namespaceTerm,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
} from "@bulrush/model";
import {
  hasLabel,
  labelInSet,
  mapSelector,
  notNode,
  Op,
  prefixLabels,
  tryParseSelectorCached,
  Selector,
  type SelectorNode,
} from "@bulrush/selector";

/** Replaces `all()` and `global()` in a selector's syntax tree. Text replacement would also change string literals. */
function replaceConstants(selector: Selector, all: SelectorNode, global?: SelectorNode): Selector {
  return mapSelector(selector, (node) => (node.op === Op.all ? all : node.op === Op.global ? (global ?? node) : node));
}

/**
 * Parses a selector and prefixes its label names to match labels inherited from a profile. Throws on a syntax error.
 */
function profileSelector(text: string, prefix: string): Selector {
  const result = tryParseSelectorCached(text);
  if (!result.ok) throw result.error;
  return prefixLabels(result.selector, prefix);
}

function isBlank(text: string | undefined | null): boolean {
  return text === undefined || text === null || text.trim() === "";
}

export type AppliesTo = Pick<CalicoPolicySpec, "selector" | "serviceAccountSelector" | "namespaceSelector">;

/**
 * Combines a policy's validated endpoint, namespace and service account selectors into one v1 selector.
 * @param namespace The policy's namespace. Empty for global policies.
 */
export function appliesToSelector(spec: AppliesTo, namespace: string): string {
  let text = isBlank(spec.selector) ? "" : (spec.selector as string);
  if (namespace !== "") text = text === "" ? namespaceTerm(namespace) : `(${text}) && ${namespaceTerm(namespace)}`;
  const add = (extra: string | undefined, prefix: string, label: string): void => {
    if (isBlank(extra)) return;
    let selector = profileSelector(extra as string, prefix);
    // In a global policy's namespace or service account selector, all() must match only endpoints that have a namespace
    // or service account, respectively.
    if (namespace === "") selector = replaceConstants(selector, hasLabel(label));
    text = text === "" ? selector.text : `(${text}) && ${selector.text}`;
  };
  if (namespace === "") add(spec.namespaceSelector, NAMESPACE_LABEL_PREFIX, NAMESPACE_LABEL);
  add(spec.serviceAccountSelector, SERVICE_ACCOUNT_LABEL_PREFIX, SERVICE_ACCOUNT_LABEL);
  return text;
}

/** Selectors longer than this many characters are not cached, to bound the cache's memory. */
const MAX_CACHED_LENGTH = 512;

const IN_NAMESPACE = hasLabel(NAMESPACE_LABEL);
const IN_NO_NAMESPACE = notNode(IN_NAMESPACE);

/** Converts a rule's namespace selector to a selector over the labels that endpoints inherit from their namespace. */
function ruleNamespaceSelector(text: string): string {
  return text.length <= MAX_CACHED_LENGTH ? cachedNamespaceSelector(text) : convertNamespaceSelector(text);
}

function convertNamespaceSelector(text: string): string {
  return replaceConstants(profileSelector(text, NAMESPACE_LABEL_PREFIX), IN_NAMESPACE, IN_NO_NAMESPACE).text;
}

const cachedNamespaceSelector = memoize(1024, convertNamespaceSelector);

/** Converts a rule's service account match to a selector. Returns "" if the match is absent or empty. */
function serviceAccountSelector(match: EntityRule["serviceAccounts"]): string {
  if (match === undefined || match === null) return "";
  const names = match.names ?? [];
  const byName = names.length === 0 ? "" : new Selector(labelInSet(Op.in, SERVICE_ACCOUNT_LABEL, names)).text;
  if (isBlank(match.selector)) return byName;
  const byLabel = profileSelector(match.selector as string, SERVICE_ACCOUNT_LABEL_PREFIX).text;
  return byName === "" ? byLabel : `(${byLabel}) && (${byName})`;
}

/**
 * Combines the endpoint, namespace and service account selectors of a rule's source or destination. Returns "" if they
 * impose no condition. `notSelector` is converted separately.
 * @param namespace The policy's namespace. Empty for global policies.
 */
export function entitySelector(side: EntityRule, namespace: string): string {
  const hasNamespaceSelector = !isBlank(side.namespaceSelector);
  let scope = "";
  if (hasNamespaceSelector) scope = ruleNamespaceSelector(side.namespaceSelector as string);
  else if (namespace !== "") scope = namespaceTerm(namespace);
  const accounts = serviceAccountSelector(side.serviceAccounts);
  const endpointSelector = isBlank(side.selector) ? "" : (side.selector as string);
  const parts =
    accounts === "" || endpointSelector === "" ? accounts + endpointSelector : `(${accounts}) && (${endpointSelector})`;
  if (scope !== "" && (parts !== "" || !isBlank(side.notSelector) || hasNamespaceSelector))
    return parts === "" ? scope : `(${scope}) && (${parts})`;
  return parts;
}
