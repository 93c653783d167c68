/**
 * A drafted policy must select a workload's future pods too, but many pod labels change with each rollout or run. This
 * module groups pods into workloads, and finds for each a stable selector that tells it from the others of its namespace.
 */
import { compareStrings, getOrInsert } from "@bulrush/base";
import { isFinishedPod } from "@bulrush/convert";
import { type PodResource, sameValue, type StringMap } from "@bulrush/model";
import { type FlowPeer, isIdentityLabel, isStableLabel, SERIAL } from "@bulrush/proto/flows";
import { podOwner } from "@bulrush/verdict";
import { listInField } from "../lint/policy-view.ts";
import { objectAt } from "../repository/object-at.ts";
import type { RepositoryResource } from "../repository/repository.ts";
import { conventionalLabels, findSeries, isJob, JOB_LABELS, type NamedPod } from "./series.ts";

/** Labels that the platform, a service mesh or a deployment tool adds to pods. They identify no application. */
const INJECTED =
  /(?:^|\.)(?:topology\.kubernetes\.io|istio\.io|linkerd\.io|eks\.amazonaws\.com|datadoghq\.com|skaffold\.dev)\/|managed-by$|^heritage$/;

const INSTANCE_LABEL = "app.kubernetes.io/instance";
const APP_NAME_LABEL = /^(?:app|k8s-app|app\.kubernetes\.io\/name)$/;
const COMPONENT_LABEL = /^(?:app\.kubernetes\.io\/)?component$/;

/** A term of a label selector. Without values, it tests whether the label exists. */
export interface Term {
  readonly key: string;
  readonly values?: readonly string[];
  readonly isNegated?: true;
}

export interface DraftWorkload {
  readonly namespace: string;
  readonly name: string;
  /** The controller's kind, or "Workload" if it is not known. */
  readonly kind: string;
  /** The lasting part of its own selector, or else its identifying labels. May be empty, or select other workloads too. */
  readonly identity: readonly Term[];
  /** Its controller's selector without version labels. Kubernetes does not let it change. */
  readonly declared?: readonly Term[];
  /** The label sets of its template and of its current and recorded pods, by their JSON. */
  readonly pods: Map<string, StringMap>;
  /** False if only the record has it. */
  readonly exists: boolean;
  /** The TCP ports of the probes in its template. */
  readonly probePorts?: readonly number[];
  /** Set if the identity is neither a controller's nor conventional, so that it may be that of one pod or run. */
  readonly isGuessed?: boolean;
  /** When its newest pod was created, in Unix milliseconds, if that is known. */
  startedMs?: number;
}

/** A Job's template, a running pod, or with `peer`, a recorded one. */
interface ObservedPod extends NamedPod {
  readonly kind?: string;
  readonly peer?: FlowPeer;
  readonly createdMs?: number;
}

/** The selector of a Service, and whether a recorded client called it. */
export interface ServiceSelector {
  readonly namespace: string;
  readonly terms: readonly Term[];
  readonly isCalled: boolean;
}

export function matchesTerms(terms: readonly Term[], labels: StringMap): boolean {
  return terms.every(({ key, values, isNegated = false }) => {
    const isPresent = Object.hasOwn(labels, key) && (values?.includes(labels[key] ?? "") ?? true);
    return isPresent !== isNegated;
  });
}

export function selectsAnyPod(terms: readonly Term[], { pods }: DraftWorkload): boolean {
  return pods.values().some((labels) => matchesTerms(terms, labels));
}

export function termsOf(labels: readonly (readonly [string, string])[] = []): Term[] {
  return labels.map(([key, value]) => ({ key, values: [value] })).sort((a, b) => compareStrings(a.key, b.key));
}

export class Workloads {
  readonly #byNamespace = new Map<string, DraftWorkload[]>();
  readonly #ofPeer = new Map<FlowPeer, DraftWorkload>();
  readonly #selectors = new Map<DraftWorkload, readonly Term[]>();

  readonly #services: ReadonlyMap<string, readonly ServiceSelector[]>;

  /** @param resources Its Pods and the stand-ins of its controllers are the workloads that exist. */
  constructor(resources: readonly RepositoryResource[], peers: readonly FlowPeer[], services: ServiceSelector[]) {
    this.#services = Map.groupBy(services, ({ namespace }) => namespace);
    const pods = resources.filter(
      ({ resource }) => resource.kind === "Pod" && (resource as PodResource).spec?.hostNetwork !== true,
    );
    const observedPods: ObservedPod[] = [];
    for (const { resource, workload } of pods) {
      const { namespace = "default", labels = {}, generateName, creationTimestamp } = resource.metadata;
      if (isFinishedPod(resource as PodResource)) continue;
      // A CronJob stands for its Jobs, and a Deployment for its ReplicaSets.
      if (/^(?:CronJob|Deployment)\//.test(workload?.owner ?? "")) continue;
      if (workload === undefined) {
        const name = podOwner(resource.metadata.name, generateName, new Map(Object.entries(labels)));
        observedPods.push({ namespace, name, labels, createdMs: Date.parse(creationTimestamp ?? "") });
        continue;
      }
      const { kind, name, selector, expressions = [], probePorts = [] } = workload;
      // A Job's selector is the UID of one run, so the Job is identified by its labels, as a pod is.
      if (kind === "Job") {
        observedPods.unshift({ namespace, name, labels, kind });
        continue;
      }
      const own = [...termsOf(Object.entries(selector)), ...expressions.map(expressionTerm)];
      const candidates = [this.#lasting(own, namespace, labels), identityOf({ name, labels }), own];
      const identity = candidates.find((terms) => terms.length > 0) ?? [];
      const declared = own.filter(isStableTerm);
      this.#create({ namespace, name, kind, identity, declared, exists: true, probePorts }, labels);
    }
    for (const peer of peers) {
      const { kind, namespace, name, labels = {} } = peer;
      if (kind === "workload" && namespace !== undefined) observedPods.push({ namespace, name, labels, peer });
    }
    const series = findSeries(observedPods.filter((pod) => this.#find(pod, pod) === undefined));
    for (const pod of observedPods) this.#add(pod, series.get(pod) ?? pod);
    const order = ({ name, exists, identity }: DraftWorkload): string => JSON.stringify([!exists, name, identity]);
    for (const all of this.#byNamespace.values()) all.sort((a, b) => compareStrings(order(a), order(b)));
  }

  /** Returns the workload of a peer that was passed to the constructor, if it is a pod. */
  of(peer: FlowPeer): DraftWorkload | undefined {
    return this.#ofPeer.get(peer);
  }

  /** Returns the workloads of a namespace by name, those that exist first. */
  in(namespace: string): readonly DraftWorkload[] {
    return this.#byNamespace.get(namespace) ?? [];
  }

  /**
   * Returns whether only the record has a workload, although the pods of its namespace could be read. A Job, such as a
   * Helm hook, is deleted after each run, so it is not gone if its next run can be selected.
   */
  isGone(workload: DraftWorkload): boolean {
    const { exists, namespace, identity } = workload;
    if (exists) return false;
    const isNamespaceReadable = this.in(namespace)[0]?.exists === true;
    if (!isNamespaceReadable) return false;
    const isSelectableJob = runsJobs(workload) && identity.length > 0;
    return !isSelectableJob;
  }

  /** Returns the workload's identity, and terms that exclude the other workloads as far as their labels allow. */
  selector(workload: DraftWorkload): readonly Term[] {
    const known = this.#selectors.get(workload);
    if (known !== undefined) return known;
    const terms = workload.identity.length > 0 ? [...workload.identity] : identifyingTerms(workload);
    // A Job has no selector of its own, so its labels may also be those of a future Deployment.
    const jobTerm = jobTermOf(workload);
    if (jobTerm !== undefined && terms.every(({ key }) => key === INSTANCE_LABEL)) terms.push(jobTerm);
    for (const other of this.in(workload.namespace)) {
      if (other === workload || !selectsAnyPod(terms, other) || this.#areVersions(workload, other)) continue;
      // Any other label is the last resort, because a rollout can change it. Without it, the two would share all rules.
      const term = separatingTerm(workload, other, identifyingTerms) ?? separatingTerm(workload, other, commonTerms);
      if (term !== undefined) terms.push(term);
    }
    this.#selectors.set(workload, terms);
    return terms;
  }

  /** Returns the terms of a controller's selector that its next version will also match. */
  #lasting(own: readonly Term[], namespace: string, labels: StringMap): Term[] {
    const stable = own.filter(isStableTerm);
    // A Service that names the application states which labels its next version must have.
    const services = this.#services.get(namespace)?.filter(({ terms }) => matchesTerms(terms, labels)) ?? [];
    const used = new Set(services.flatMap(({ terms }) => terms.map(({ key }) => key)));
    const selectsByAppName = stable.some(({ key }) => used.has(key) && APP_NAME_LABEL.test(key));
    if (!selectsByAppName) return stable;
    return stable.filter(({ key }) => used.has(key) || COMPONENT_LABEL.test(key));
  }

  /** Returns whether two workloads have one identity and serve the same clients, as a canary and its original do. */
  #areVersions(a: DraftWorkload, b: DraftWorkload): boolean {
    const isShared = ({ terms, isCalled }: ServiceSelector): boolean =>
      isCalled && [a, b].every((each) => selectsAnyPod(terms, each) && !runsJobs(each));
    // Pods without a known controller, such as an operator's, may differ in their roles and not in their versions.
    const haveSameKnownKind = a.kind === b.kind && a.kind !== "Workload";
    if (a.exists && b.exists && !haveSameKnownKind) return false;
    if (!sameValue(a.identity, b.identity)) return false;
    return this.#services.get(a.namespace)?.some(isShared) === true;
  }

  /** @param shared The name and the labels of the pod's series, or else the pod itself. */
  #add(pod: ObservedPod, shared: NamedPod): void {
    const { namespace, labels, kind = "Workload", peer, createdMs } = pod;
    let workload = this.#find(pod, shared);
    if (workload === undefined) {
      const identity = identityOf(shared);
      const isGuessed = identity.length > 0 && conventionalLabels(labels).length === 0;
      workload = this.#create({ namespace, name: shared.name, kind, identity, isGuessed, exists: !peer }, labels);
    }
    workload.pods.set(JSON.stringify(labels), labels);
    if (createdMs) workload.startedMs = Math.max(workload.startedMs ?? 0, createdMs);
    if (peer !== undefined) this.#ofPeer.set(peer, workload);
  }

  #find({ namespace, labels }: NamedPod, shared: NamedPod): DraftWorkload | undefined {
    // A Deployment and a CronJob can have the same name.
    const sameName = this.in(namespace).find(({ name, exists, identity, kind }) => {
      if (name !== shared.name) return false;
      if (!exists) return sameValue(identity, identityOf(shared));
      return matchesTerms(identity, labels) && (kind === "Workload" || kind.endsWith("Job") === isJob(labels));
    });
    if (sameName !== undefined || !isJob(labels)) return sameName;
    // A Job from "kubectl create job --from=cronjob/NAME" has a name of its own.
    return this.in(namespace).find(
      (each) =>
        each.kind === "CronJob" &&
        each.identity.length > 0 &&
        sameValue(each.identity, identityOf({ name: each.name, labels })),
    );
  }

  #create(fields: Omit<DraftWorkload, "pods">, labels: StringMap): DraftWorkload {
    const workload = { ...fields, pods: new Map([[JSON.stringify(labels), labels]]) };
    getOrInsert(this.#byNamespace, fields.namespace, () => []).push(workload);
    return workload;
  }
}

export function isStableTerm({ key, isNegated }: Term): boolean {
  return isNegated === true || isStableLabel(key);
}

function runsJobs({ pods }: DraftWorkload): boolean {
  return pods.values().every(isJob);
}

/**
 * Returns the identity of pods that have no controller's selector: their conventional labels, else those that repeat the
 * workload's name, such as `run: web`, and else all that their author set.
 */
function identityOf({ name, labels }: Pick<NamedPod, "name" | "labels">): Term[] {
  const authored = authoredLabels(labels);
  const conventional = authored.filter(([key]) => isIdentityLabel(key));
  const naming = authored.filter(([, value]) => value === name.replace(SERIAL, ""));
  // The instance label alone names a whole release, including its future workloads.
  if (conventional.some(([key]) => key !== INSTANCE_LABEL)) return termsOf(conventional);
  const specific = naming.filter(([key]) => key !== INSTANCE_LABEL);
  return termsOf(specific.length > 0 ? [...conventional, ...specific] : authored);
}

function authoredLabels(labels: StringMap): [string, string][] {
  return Object.entries(labels).filter(([key]) => isStableLabel(key) && !INJECTED.test(key));
}

function expressionTerm(expression: unknown): Term {
  const { key, operator } = objectAt(expression);
  const values = listInField(objectAt(expression), "values").map(String);
  return {
    key: String(key),
    ...(values.length > 0 && { values }),
    ...((operator === "NotIn" || operator === "DoesNotExist") && { isNegated: true }),
  };
}

/** Returns a term that selects `workload` but not `other`: one of its own candidates, or else a negated one of `other`. */
function separatingTerm(
  workload: DraftWorkload,
  other: DraftWorkload,
  candidatesOf: (each: DraftWorkload) => Term[],
): Term | undefined {
  const own = candidatesOf(workload).find((term) => !selectsAnyPod([term], other));
  if (own !== undefined) return own;
  const foreign = candidatesOf(other)
    .filter(({ isNegated }) => !isNegated)
    .flatMap((term): Term[] => [{ key: term.key }, term])
    .find((term) => !selectsAnyPod([term], workload));
  return foreign && { ...foreign, isNegated: true };
}

/** Returns the terms that a workload's controller or a convention guarantees for its next pods too. */
function identifyingTerms(workload: DraftWorkload): Term[] {
  const conventional = commonTerms(workload).filter(({ key }) => isIdentityLabel(key));
  const job = jobTermOf(workload);
  return [...workload.identity, ...(workload.declared ?? []), ...conventional, ...(job ? [job] : [])];
}

function jobTermOf(workload: DraftWorkload): Term | undefined {
  return JOB_LABELS.map((key) => ({ key })).find((term) => selectsEveryPod(term, workload));
}

/** Returns a term for each label that the author gave to all known pods of a workload. */
function commonTerms(workload: DraftWorkload): Term[] {
  const [labels = {}] = workload.pods.values();
  return termsOf(authoredLabels(labels)).filter((term) => selectsEveryPod(term, workload));
}

function selectsEveryPod(term: Term, { pods }: DraftWorkload): boolean {
  return pods.values().every((labels) => matchesTerms([term], labels));
}
