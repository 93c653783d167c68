/** Groups pods into workloads, and finds for each a selector that tells it from the others of its namespace. */
import { compareStrings } from "@bulrush/base";
import { isFinishedPod } from "@bulrush/convert";
import type { PodResource, StringMap } from "@bulrush/model";
import type { FlowPeer } from "@bulrush/proto/flows";
import { labelChoices, podOwner } from "@bulrush/verdict";
import type { RepositoryResource } from "../repository/repository.ts";

/** A term of a label selector. Without a value, it tests whether the label exists. */
export interface Term {
  readonly key: string;
  readonly value?: string;
  readonly isNegated?: true;
}

export interface Workload {
  readonly namespace: string;
  readonly name: string;
  /** The controller's kind, or "Workload" if it is not known. */
  readonly kind: string;
  /** Its own selector, or else its identifying labels. May be empty, or select other workloads too. */
  readonly identity: readonly Term[];
  /** The label sets of its template and of its current and recorded pods, by their JSON. */
  readonly pods: Map<string, StringMap>;
  /** False if only the record has it. */
  readonly exists: boolean;
  /** The TCP ports of the probes in its template. */
  readonly probePorts?: readonly number[];
}

/** Every pod of a Job has these labels, with a value that changes with each run. */
const JOB_LABELS = ["job-name", "batch.kubernetes.io/job-name"];

export function selects(terms: readonly Term[], labels: StringMap): boolean {
  return terms.every(({ key, value, isNegated = false }) => {
    const isPresent = Object.hasOwn(labels, key) && (value === undefined || labels[key] === value);
    return isPresent !== isNegated;
  });
}

export function selectsAnyPod(terms: readonly Term[], { pods }: Workload): boolean {
  return pods.values().some((labels) => selects(terms, labels));
}

export function termsOf(labels: readonly (readonly [string, string])[] = []): Term[] {
  return labels.map(([key, value]) => ({ key, value })).sort((a, b) => compareStrings(a.key, b.key));
}

export class Workloads {
  /** By `namespace/name`. A Deployment and a CronJob can have the same name. */
  readonly #byName = new Map<string, Workload[]>();
  readonly #byNamespace: ReadonlyMap<string, readonly Workload[]>;
  readonly #ofPeer = new Map<FlowPeer, Workload>();
  readonly #selectors = new Map<Workload, readonly Term[]>();

  /** @param resources Its Pods and the stand-ins of its controllers are the workloads that exist. */
  constructor(resources: readonly RepositoryResource[], peers: readonly FlowPeer[]) {
    const pods = resources.filter(
      ({ resource }) => resource.kind === "Pod" && (resource as PodResource).spec?.hostNetwork !== true,
    );
    for (const { resource, workload } of pods) {
      if (workload === undefined || /^(?:CronJob|Deployment)\//.test(workload.owner ?? "")) continue;
      const { namespace = "default", labels = {} } = resource.metadata;
      const { kind, name, selector, probePorts = [] } = workload;
      // A Job's selector is the UID of one run.
      const own = kind === "Job" ? [] : termsOf(Object.entries(selector));
      this.#add({ namespace, name, kind, exists: true, probePorts }, labels, own);
    }
    for (const { resource, workload } of pods) {
      if (workload !== undefined || isFinishedPod(resource as PodResource)) continue;
      const { namespace = "default", name, generateName, labels = {} } = resource.metadata;
      const owner = podOwner(name, generateName, new Map(Object.entries(labels)));
      this.#add({ namespace, name: owner, kind: "Workload", exists: true }, labels);
    }
    for (const peer of peers) {
      const { kind, namespace, name, labels = {} } = peer;
      if (kind === "workload" && namespace !== undefined)
        this.#ofPeer.set(peer, this.#add({ namespace, name, kind: "Workload", exists: false }, labels));
    }
    const order = ({ name, exists, identity }: Workload): string => JSON.stringify([!exists, name, identity]);
    const all = [...this.#byName.values()].flat().sort((a, b) => compareStrings(order(a), order(b)));
    this.#byNamespace = Map.groupBy(all, ({ namespace }) => namespace);
  }

  /** Returns the workload of a peer that was passed to the constructor, if it is a pod. */
  of(peer: FlowPeer): Workload | undefined {
    return this.#ofPeer.get(peer);
  }

  /** Returns the workloads of a namespace by name, those that exist first. */
  in(namespace: string): readonly Workload[] {
    return this.#byNamespace.get(namespace) ?? [];
  }

  /** Returns whether only the record has a workload, although the pods of its namespace could be read. */
  isGone({ exists, namespace }: Workload): boolean {
    return !exists && this.in(namespace)[0]?.exists === true;
  }

  /** Returns the workload's identity, and terms that exclude the other workloads as far as their labels allow. */
  selector(workload: Workload): readonly Term[] {
    const known = this.#selectors.get(workload);
    if (known !== undefined) return known;
    const traits = traitsOf(workload);
    const terms = [...(workload.identity.length > 0 ? workload.identity : traits)];
    for (const other of this.in(workload.namespace)) {
      if (other === workload || !selectsAnyPod(terms, other)) continue;
      const exclusions = traitsOf(other).flatMap((trait): Term[] => [{ key: trait.key }, trait]);
      const added = traits.find((trait) => !selectsAnyPod([trait], other));
      const excluded = exclusions.find((trait) => !selectsAnyPod([trait], workload));
      if (added !== undefined) terms.push(added);
      else if (excluded !== undefined) terms.push({ ...excluded, isNegated: true });
    }
    this.#selectors.set(workload, terms);
    return terms;
  }

  /** @param own Set for a controller: its selector, if it has a lasting one. */
  #add(fields: Omit<Workload, "identity" | "pods">, labels: StringMap, own?: readonly Term[]): Workload {
    const key = `${fields.namespace}/${fields.name}`;
    const namesakes = this.#byName.get(key) ?? [];
    const identity = own?.length ? own : termsOf(labelChoices(Object.entries(labels))[0]);
    const isJob = JOB_LABELS.some((name) => name in labels);
    const owns = (other: Workload): boolean =>
      other.exists
        ? selects(other.identity, labels) && (other.kind === "Workload" || other.kind.endsWith("Job") === isJob)
        : JSON.stringify(other.identity) === JSON.stringify(identity);
    let workload = own === undefined ? namesakes.find(owns) : undefined;
    if (workload === undefined) {
      workload = { ...fields, identity, pods: new Map() };
      this.#byName.set(key, [...namesakes, workload]);
    }
    workload.pods.set(JSON.stringify(labels), labels);
    return workload;
  }
}

/** Returns the terms that hold for every pod of a workload, also after a rollout. The most telling come first. */
function traitsOf({ identity, pods }: Workload): Term[] {
  const all = [...pods.values()];
  const holds = (term: Term): boolean => all.every((labels) => selects([term], labels));
  const labels = labelChoices(Object.entries(all[0] ?? {})).flatMap((choice) => termsOf(choice));
  const job = JOB_LABELS.map((key) => ({ key })).find(holds);
  return [...identity, ...labels.filter(holds), ...(job ? [job] : [])];
}
