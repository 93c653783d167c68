import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { formatKey, type Key, MIRROR_ANNOTATION, UNCONFIRMED_ADDRESSES_ANNOTATION, type Update } from "@bulrush/model";
import { type FlowQuery, type FlowRecord, peerName, type UploadedFlow } from "@bulrush/proto/flows";
import { ManualClock } from "@bulrush/testkit";
import { sql } from "kysely";
import { ClusterStore } from "../cluster-state.ts";
import { ClusterWatch } from "../record/naming/cluster-watch.ts";
import { type DatabaseLocation, openDatabase } from "../record/storage/database.ts";
import { readRecord } from "../record/read/read-record.ts";
import type { Receipt, Upload } from "../record/write/store-uploads.ts";
import { type Committed, Writer } from "../record/write/writer.ts";

export const DAY_SECS = 86_400;
/** A whole hour, and later than any file's creation. */
const ORIGIN_MS = 3_600_000_000_000;

/** Converts the seconds of a test to Unix milliseconds. */
export const ms = (seconds: number): number => ORIGIN_MS + Math.round(seconds * 1000);

type End = UploadedFlow["source"];

export function update(key: Key, value: unknown): Update {
  return { key, path: formatKey(key), value: value as Update["value"], revision: "", type: "unknown" };
}

export function resource(kind: "Node" | "KubernetesService" | "Profile", id: string, body: object): Update {
  const [name = "", namespace = ""] = id.split("/").reverse();
  return update({ type: "Resource", kind, namespace, name }, { kind, metadata: { namespace, name }, ...body });
}

/** A Namespace that was created at a second of the test, as the real conversion streams it. */
export function createdNamespace(name: string, created: number): Update {
  const metadata = { name, creationTimestamp: new Date(ms(created)).toISOString() };
  const { updates } = convertResources([{ apiVersion: "v1", kind: "Namespace", metadata }]);
  return must(
    updates.find(({ key }) => key.type === "Resource" && key.name === `kns.${name}`),
    "the namespace's profile",
  );
}

interface PodOptions {
  readonly node?: string;
  readonly created?: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly isMirror?: boolean;
  readonly unconfirmed?: string;
}

/** A pod `NAMESPACE/APP-SUFFIX`, with the end that its own agent uploads, and the end that any other does. */
export function pod(id: string, address: string | undefined, options: PodOptions = {}) {
  const { node = "a", created = -DAY_SECS, isMirror, unconfirmed = address ? "" : "true" } = options;
  const [namespace = "", name = ""] = id.split("/");
  const app = name.replace(/-\w+$/, "");
  const labels = { app, ...options.labels };
  const key = {
    type: "WorkloadEndpoint",
    hostname: node,
    orchestrator: "k8s",
    workload: id,
    endpoint: "eth0",
  } as const;
  const annotations = new Map(unconfirmed ? [[UNCONFIRMED_ADDRESSES_ANNOTATION, unconfirmed]] : []);
  if (isMirror) annotations.set(MIRROR_ANNOTATION, "");
  const nets = { ipv4_nets: address ? [`${address}/32`] : [], ipv6_nets: [] };
  const value = { ...nets, generate_name: `${app}-`, labels: new Map(Object.entries(labels)), annotations };
  const far: End = { address: address ?? "" };
  const own: End = {
    ...far,
    peer: { kind: "workload", namespace, name: app, pod: name, labels, address: far.address },
  };
  return { update: { ...update(key, value), createdAtMs: ms(created) }, deleted: update(key, undefined), own, far };
}

/** One answered connection at a second of the test. It is ingress if only the destination is the agent's own. */
export function flow(source: End, destination: End, second: number, fields: Partial<UploadedFlow> = {}): UploadedFlow {
  const decision = { verdict: "allow", tier: "", policy: "", rule: null, by: "" } as const;
  const totals = { count: 1, answered: 1, firstMs: ms(second), lastMs: ms(second) };
  const direction = source.peer ? "egress" : "ingress";
  return { direction, source, destination, ipVersion: 4, protocol: "tcp", port: 80, decision, ...totals, ...fields };
}

/** Returns "SOURCE > DESTINATION:PORT ANSWERED/COUNT" for each flow, sorted. */
export function lines({ flows }: Pick<FlowRecord, "flows">): string[] {
  return flows
    .map(({ source, destination, port, answered, count, decision, unverified }) => {
      const [from, to] = [source, destination].map((peer) => (peer.kind === "unknown" ? "?" : peerName(peer)));
      const notes = `${decision.verdict === "deny" ? " denied" : ""}${unverified ? " unverified" : ""}`;
      return `${from} > ${to}:${port} ${answered}/${count}${notes}`;
    })
    .sort();
}

/** One replica's record on a real database, without threads and under the test's clock. It has the nodes a and b. */
export class RecordRig {
  readonly writer: Writer;
  /** While this is set, a commit returns its flows, and issues no tickets. */
  isExported = false;
  readonly #location: DatabaseLocation;
  readonly #state = new ClusterStore();
  readonly #watch: ClusterWatch;
  #second: number;
  static #sequence = 0;

  constructor(location: DatabaseLocation, second: number, updates: readonly Update[]) {
    this.#location = location;
    this.#second = second;
    this.writer = new Writer(location);
    this.#watch = new ClusterWatch(this.#state, Object.assign(new ManualClock(), { nowMs: () => ms(this.#second) }));
    const nodes = ["a", "b"].map((name, i) =>
      resource("Node", name, {
        spec: { bgp: { ipv4Address: `192.168.0.${i + 1}/24` } },
        status: { podCIDRs: [`10.0.${i + 1}.0/24`] },
      }),
    );
    this.#state.onUpdates([...nodes, ...updates]);
    this.#state.onStatusUpdated("in-sync");
  }

  /** Lets time pass while the manager runs, and then applies updates. */
  at(second: number, ...updates: Update[]): this {
    for (; this.#second < second; this.#watch.tick()) this.#second = Math.min(second, this.#second + 9);
    this.#state.onUpdates(updates);
    return this;
  }

  refresh(): this {
    this.#watch.refresh();
    return this;
  }

  /** Jumps to a time, as if the process had been frozen. */
  thaw(second: number): this {
    this.#second = second;
    return this;
  }

  /** Commits an upload that covers the time until now, and returns it with its receipt. */
  async upload(node: string, flows: readonly UploadedFlow[], fields: Partial<Upload> = {}): Promise<Upload & Receipt> {
    const identity = { node, stream: "", sequence: ++RecordRig.#sequence, isAuthenticated: true };
    const times = { sentMs: 0, fromMs: ms(0), toMs: ms(this.#second), completeMs: ms(this.#second) };
    const upload = { ...identity, ...times, trustedResolvers: [], flows, repeats: [], gaps: [], ...fields };
    const { receipts } = await this.commit(upload);
    return { ...upload, staleRepeats: [], tickets: [], ...receipts[0] };
  }

  async commit(...uploads: Upload[]): Promise<Committed> {
    const batch = {
      ...this.#watch.take(),
      nowMs: ms(this.#second),
      uploads,
      isDamaged: false,
      isExported: this.isExported,
    };
    return this.writer.commit(batch).catch((error: unknown) => {
      this.#watch.repair(batch);
      throw error;
    });
  }

  async query(query: FlowQuery = {}, readable?: ReadonlySet<string>, selectors?: string[]): Promise<FlowRecord> {
    const db = await openDatabase(this.#location, "reader");
    const request = { query, readable, selectors, nowMs: ms(this.#second) };
    const { record } = await readRecord(db, request).finally(() => db.destroy());
    return record;
  }

  /** Runs a statement as an operator would. */
  async sql<Row>(statement: string): Promise<Row[]> {
    const db = await openDatabase(this.#location, "writer");
    const { rows } = await sql
      .raw<Row>(statement)
      .execute(db)
      .finally(() => db.destroy());
    return rows;
  }

  async cleanUp(): Promise<void> {
    for (let isComplete = false; !isComplete; ) isComplete = await this.writer.cleanUpStep(ms(this.#second));
  }

  /** Waits until no flow can wait for a name any longer, and returns the {@link lines} of the record. */
  async settle(query?: FlowQuery): Promise<string[]> {
    await this.at(this.#second + 61).commit();
    return lines(await this.query(query));
  }

  /** Returns the observed and the running seconds of a namespace. */
  async coverage(namespace: string, query: FlowQuery = {}): Promise<number[]> {
    const { coverage } = await this.query({ ...query, namespaces: [namespace] });
    return coverage.flatMap(({ observedMs, runningMs }) => [observedMs / 1000, runningMs / 1000]);
  }
}
