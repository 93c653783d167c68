import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { parseAllDocuments } from "yaml";
import type { Cell } from "../lab/cells.ts";
import { REPOSITORY } from "../paths.ts";
import { resourcesOf } from "./network-policy-fixture.ts";

const FILE = join(REPOSITORY, "e2e/testdata/cluster-network-policies.yaml");
const NAMESPACES = ["x", "y", "z"] as const;
const PODS = ["a", "b", "c"] as const;
const SERVICES = (["TCP", "UDP", "SCTP"] as const).flatMap((protocol) =>
  ([80, 81] as const).map((port) => ({ protocol, port })),
);
const PATTERN = /^(?<from>\S+) -> (?<to>\S+)(?: (?<ports>\S+))?$/;

/** A ClusterNetworkPolicy test case: the objects to add to `gridResources()`, and the flows that must be denied. */
export interface ClusterPolicyCase {
  readonly name: string;
  readonly objects: readonly Resource[];
  /**
   * Denied flows as `FROM -> TO [PORTS]`, such as `x/a -> y/b TCP/80`. Commas separate alternatives; `*` is a wildcard.
   */
  readonly denied: readonly string[];
}

/** Returns the cluster that the cases assume: namespaces x, y and z, each with pods a, b and c. */
export function gridResources(): Resource[] {
  const ports = SERVICES.map((service) => ({ ...service, name: `${service.protocol.toLowerCase()}-${service.port}` }));
  return resourcesOf({
    namespaces: Object.fromEntries(NAMESPACES.map((name) => [name, { ns: name }])),
    pods: NAMESPACES.flatMap((namespace, i) =>
      PODS.map((name, j) => ({ namespace, name, labels: { pod: name }, ip: `10.65.${i + 1}.${10 + 30 * j}`, ports })),
    ),
    policies: [],
  });
}

export function loadClusterPolicyCases(): ClusterPolicyCase[] {
  const documents = parseAllDocuments(readFileSync(FILE, "utf8"));
  if (!Array.isArray(documents)) throw new Error(`${FILE} is empty`);
  return documents.map((document) => {
    const [error] = document.errors;
    if (error !== undefined) throw error;
    return document.toJS() as ClusterPolicyCase;
  });
}

/** Returns a case's expected reachability matrix. Throws if a `denied` pattern matches no flow. */
export function cellsOfCase({ name, denied }: ClusterPolicyCase): Cell[] {
  const pods = NAMESPACES.flatMap((namespace) => PODS.map((pod) => `${namespace}/${pod}`));
  const patterns = denied.map((text) => ({ text, ...parsePattern(text), isUsed: false }));
  const cells: Cell[] = [];
  for (const from of pods) {
    for (const to of pods) {
      if (from === to) continue;
      for (const { protocol, port } of SERVICES) {
        const found = patterns.filter(
          (pattern) => pattern.from(from) && pattern.to(to) && pattern.service(`${protocol}/${port}`),
        );
        for (const pattern of found) pattern.isUsed = true;
        cells.push({ from, to, protocol, port, connects: found.length === 0 });
      }
    }
  }
  const unused = patterns.find(({ isUsed }) => !isUsed);
  if (unused !== undefined) throw new Error(`${name}: pattern '${unused.text}' matches no flow`);
  return cells;
}

type Matcher = (text: string) => boolean;

function parsePattern(text: string): { readonly from: Matcher; readonly to: Matcher; readonly service: Matcher } {
  const { from, to, ports } = PATTERN.exec(text)?.groups ?? {};
  if (from === undefined || to === undefined) throw new Error(`Invalid pattern '${text}': expected FROM -> TO [PORTS]`);
  return { from: anyOf(from), to: anyOf(to), service: ports === undefined ? () => true : anyOf(ports) };
}

function anyOf(list: string): Matcher {
  const patterns = list.split(",").map((glob) => new RegExp(`^${glob.replaceAll("*", "[^/]+")}$`));
  return (text) => patterns.some((pattern) => pattern.test(text));
}
