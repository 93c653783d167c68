import type { Policy, Rule, Update, WorkloadEndpoint } from "@bulrush/model";
import { copyString, ipv4Address, newUpdate } from "./workload.ts";

const PODS = "projectcalico.org/orchestrator == 'k8s'";
/** The application that each of a namespace's four pods belongs to. */
const APPLICATIONS = [1, 1, 2, 2] as const;
const NODES = 1000;

function profile(namespace: string): Update[] {
  const name = copyString(`kns.${namespace}`);
  const labelsToApply = {
    "pcns.app": namespace,
    "pcns.kubernetes.io/metadata.name": namespace,
    "pcns.projectcalico.org/name": namespace,
  };
  const resource = { apiVersion: "projectcalico.org/v3", kind: "Profile", metadata: { name }, spec: { labelsToApply } };
  const allow = [{ action: "allow" as const }];
  return [
    newUpdate({ type: "ProfileRules", name }, { inbound_rules: allow, outbound_rules: allow }),
    newUpdate({ type: "Resource", kind: "Profile", namespace: "", name }, resource),
  ];
}

/** Returns a Kubernetes NetworkPolicy in the form that the syncer emits. */
function policy(namespace: string, name: string, pods: string, inbound: readonly Rule[]): Update {
  const value: Policy = {
    namespace,
    tier: "default",
    order: 1000,
    selector: copyString(`(${pods}) && projectcalico.org/namespace == '${namespace}'`),
    types: ["ingress", "egress"],
    inbound_rules: inbound,
    outbound_rules: [],
  };
  return newUpdate({ type: "Policy", kind: "KubernetesNetworkPolicy", namespace, name: copyString(name) }, value);
}

function applicationPolicy(namespace: string, application: number): Update {
  const pods = `${PODS} && app-${application} == 'scale-${application}'`;
  const rule: Rule = {
    action: "allow",
    src_selector: copyString(`(projectcalico.org/namespace == '${namespace}') && (${pods})`),
    orig_src_selector: copyString(pods),
  };
  return policy(namespace, `np-${application}`, pods, [rule]);
}

function pod(namespace: string, i: number, application: number): Update {
  const value: WorkloadEndpoint = {
    state: "active",
    name: copyString(`cali${i}`),
    profile_ids: [copyString(`kns.${namespace}`)],
    ipv4_nets: [copyString(`${ipv4Address(i + 1)}/32`)],
    ipv6_nets: [],
    labels: new Map([
      [copyString(`app-${application}`), copyString(`scale-${application}`)],
      [copyString("projectcalico.org/namespace"), copyString(namespace)],
      [copyString("projectcalico.org/orchestrator"), copyString("k8s")],
    ]),
  };
  const hostname = copyString(`node-${i % NODES}`);
  const workload = copyString(`${namespace}/pod-${i}`);
  return newUpdate({ type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload, endpoint: "eth0" }, value);
}

/** Yields many small namespaces, each with a default-deny policy and one ingress policy per application. */
export function* kubernetesUpdates(namespaces: number): Generator<Update> {
  const name = (n: number): string => copyString(`namespace-${n}`);
  for (let n = 0; n < namespaces; n++) yield* profile(name(n));
  for (let n = 0; n < namespaces; n++) {
    yield policy(name(n), "default-deny", PODS, []);
    yield applicationPolicy(name(n), 1);
    yield applicationPolicy(name(n), 2);
  }
  for (let n = 0; n < namespaces; n++)
    for (const [index, application] of APPLICATIONS.entries())
      yield pod(name(n), n * APPLICATIONS.length + index, application);
}
