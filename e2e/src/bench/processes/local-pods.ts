/** Does the work of the kubelet and the container runtime on the measured nodes, which all run the same pods. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { podAddress } from "@bulrush/datastore/bench";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { deviceOf } from "../../harness/lab/network.ts";
import { HOST_MAC, POD_MAC, type Stack } from "./stack.ts";
import type { BenchTestbed } from "./testbed.ts";
import type { Pod, Write } from "./workload.ts";

/** `own` is each project's network. With `plugin`, another plugin adds the routes, as in the chart's default install. */
export type PodNetwork = "own" | "plugin";

/** The delays between the steps of a pod's life. */
const DELAY_MS = { sandbox: 100, status: 700, deletion: 700, firstConnection: 2000 } as const;
/** The unused addresses after those of the node's pods. */
const SPARE_ADDRESSES = 16;

interface PodObject {
  readonly metadata: { readonly uid: string };
}

/** A pod with its network namespace on each stack's node. */
export interface AttachedPod {
  readonly pod: Pod;
  readonly namespaces: ReadonlyMap<Stack, NetNamespace>;
  /** The monotonic time from which the pod opens connections. */
  readonly activeFromMs: number;
}

/** Returns the directory of the container runtime's CNI results on a stack's node. */
export function cniResultsOf({ name }: Stack): string {
  return `/run/cni-results-${name}`;
}

export class LocalPods {
  /** The running pods, oldest first. */
  readonly running: AttachedPod[];
  readonly #testbed: BenchTestbed;
  readonly #network: PodNetwork;
  /** Each stands for an unused address. Like `host-local`, this class hands out the one that has been free the longest. */
  readonly #free: Pod[];

  /** Gives each pod of the workload a network namespace, in place of its bare interface. */
  constructor(testbed: BenchTestbed, network: PodNetwork) {
    this.#testbed = testbed;
    this.#network = network;
    const pods = testbed.workload.pods.filter(({ node }) => node === 0);
    for (const stack of testbed.stacks) {
      mkdirSync(cniResultsOf(stack));
      stack.ip(pods.map((pod) => `link delete ${deviceOf(pod)}`));
    }
    this.running = pods.map((pod) => ({ pod, namespaces: this.#attach(pod), activeFromMs: 0 }));
    const last = must(pods.at(-1), "a local pod");
    this.#free = Array.from({ length: SPARE_ADDRESSES }, (_, i) => {
      const offset = last.offset + 1 + i;
      return { ...last, offset, address: podAddress(offset) };
    });
  }

  /** Deletes the oldest pod, and starts another of its app. */
  async replace(): Promise<void> {
    await this.start(await this.stop());
  }

  /** Deletes the oldest pod, and returns it. */
  async stop(): Promise<Pod> {
    const { pod, namespaces } = must(this.running.shift(), "a running pod");
    for (const [stack, namespace] of namespaces) {
      stack.ip([`link delete ${this.#deviceOf(stack, pod)}`]);
      rmSync(resultFile(stack, pod));
      namespace.close();
    }
    await sleep(DELAY_MS.deletion);
    await this.#write(this.#testbed.workload.toggle(pod));
    this.#free.push(pod);
    return pod;
  }

  /** Starts a pod of `sibling`'s app in the order of a kubelet: the object, the sandbox, and then the status. */
  async start(sibling: Pod): Promise<void> {
    const { workload } = this.#testbed;
    const pod = workload.addSuccessor(must(this.#free.shift(), "a free address"), sibling);
    const [[key, object], ...others] = workload.fullEvent(pod) as [Write, ...Write[]];
    const { metadata } = object as PodObject;
    const withoutAnnotations = { ...object, metadata: { ...metadata, annotations: {} } };
    await this.#testbed.write([[key, { ...withoutAnnotations, status: { phase: "Pending" } }]]);
    await sleep(DELAY_MS.sandbox);
    const namespaces = this.#attach(pod);
    await sleep(DELAY_MS.status);
    await this.#write([[key, this.#network === "own" ? object : withoutAnnotations], ...others]);
    this.running.push({ pod, namespaces, activeFromMs: performance.now() + DELAY_MS.firstConnection });
  }

  /** Writes a full event. Its last write is the IPAM block, which another plugin lacks. */
  #write(event: readonly Write[]): Promise<void> {
    return this.#testbed.write(this.#network === "own" ? event : event.slice(0, -1));
  }

  #attach(pod: Pod): Map<Stack, NetNamespace> {
    const namespaces = new Map<Stack, NetNamespace>();
    for (const stack of this.#testbed.stacks) {
      const device = this.#deviceOf(stack, pod);
      const routes = this.#network === "plugin" ? [`route replace ${pod.address}/32 dev ${device}`] : [];
      namespaces.set(stack, stack.addPod(pod, device, routes));
    }
    // All agents learn of the sandbox at once, or one would see the address that another has published first.
    for (const [stack, namespace] of namespaces) this.#writeResult(stack, pod, namespace);
    return namespaces;
  }

  #writeResult(stack: Stack, pod: Pod, namespace: NetNamespace): void {
    const [, object] = this.#testbed.workload.podWrite(pod);
    const { uid } = (object as PodObject).metadata;
    const identity = { K8S_POD_NAMESPACE: pod.namespace, K8S_POD_NAME: pod.name, K8S_POD_UID: uid };
    const interfaces = [
      { name: this.#deviceOf(stack, pod), mac: HOST_MAC },
      { name: "eth0", mac: POD_MAC, sandbox: namespace.path },
    ];
    const result = { cniVersion: "1.0.0", interfaces, ips: [{ interface: 1, address: `${pod.address}/25` }] };
    const record = {
      kind: "cniCacheV1",
      containerId: pod.name,
      ifName: "eth0",
      cniArgs: Object.entries(identity),
      result,
    };
    writeFileSync(resultFile(stack, pod), JSON.stringify(record));
  }

  /** Felix finds a pod only by the name that Calico's plugin gives its interface. */
  #deviceOf(stack: Stack, pod: Pod): string {
    const device = deviceOf(pod);
    return this.#network === "own" || stack.name === "calico" ? device : device.replace("cali", "veth");
  }
}

function resultFile(stack: Stack, { name }: Pod): string {
  return join(cniResultsOf(stack), `pods-${name}-eth0`);
}
