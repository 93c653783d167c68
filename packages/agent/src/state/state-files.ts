import { readdir, rename, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { hasCode, pushAll, tryParseJson } from "@bulrush/base";
import { temporaryPath } from "@bulrush/base/files";
import { decodeServerMessage, encodeMessage, type KindPosition, type KV } from "@bulrush/proto";
import { isObject, readKV, type Update, type Value } from "@bulrush/model";
import { AgentError } from "../errors.ts";
import { encodeRecord, readRecords } from "./record.ts";

/**
 * Format version of the state directory, which holds a base snapshot and journals of later changes.
 *
 * ```
 *  base        header | snapshot, ... | snapshot-end   full state at generation g; renamed into place when complete
 *  journal.g   header | delta, ...                     changes after the base; the last record may be truncated
 *  journal.g+1 header | delta, ...                     continues after the last complete record of journal.g
 * ```
 *
 * Headers are JSON; the other records are sync protocol frames (docs/design/protocol.md). Generations order the files. Deltas
 * are numbered consecutively across journals, so that a gap is detected. If a batch of updates needs several records,
 * only the last one advances the sequence number, and the batch is restored only if that record is complete.
 *
 * Position records, in the base or a journal, precede the end of the snapshot or the delta that they cover. A restored
 * position is therefore never older than the restored updates.
 *
 * An agent restores only its own version: one that skipped what it does not know could enforce a wider policy.
 */
const STATE_VERSION = 3;
const MAGIC = "bulrush agent state";
export const BASE_FILE = "base";
export const TEMPORARY_FILE = "base.tmp";
/** A marker file that the agent creates before starting from its saved state, and removes once that start succeeds. */
export const STARTING_FILE = "starting";
/** Name of the file that stores the node's `WorkloadScope` as JSON. */
export const SCOPE_FILE = "workloads.json";
/** A marker file that exists while Typha's last word was that the cluster has no policy. */
export const NO_POLICY_FILE = "no-policy";
/** The marker files of the node's pause switch. See pause/pause-switch.ts. */
export const PAUSED_FILE = "paused";
export const RESUMED_FILE = "resumed";
/** A marker file that exists while the next boot should find the CNI gate. */
export const GATE_PLACED_FILE = "gate-placed";
/** Name of the file that stores the addresses of the agent's servers as JSON. */
export const SERVERS_FILE = "servers.json";
/** Name of the directory in which the file datastore saves the last good version of each manifest. */
export const MANIFESTS_DIRECTORY = "manifests";
/** Holds the flow spool. */
export const FLOWS_DIRECTORY = "flows";
const SET_ASIDE_PREFIX = "rejected.";
/** Updates in one record of a state file. A larger batch is split into several records. */
export const MAX_RECORD_UPDATES = 500;
/** Compression has a fixed cost per record, which the small deltas of pod churn do not repay. */
const COMPRESS_FROM_BYTES = 4096;

export type UpdateHandler = (updates: readonly Update[]) => void | Promise<void>;

/** The position in the state files at which writing continues. */
export interface FilePosition {
  /** The highest generation number among the state files. */
  readonly generation: number;
  /** Sequence number of the last saved delta. */
  readonly sequence: number;
  readonly baseBytes: number;
}

interface JournalsEnd extends StateHeader {
  /** Names of the journal files that follow a gap in the delta sequence numbers. */
  readonly gaps: readonly string[];
}

interface StateHeader {
  readonly hostname: string;
  /** Generation number of the base or journal file that has this header. */
  readonly generation: number;
  /**
   * In a journal file, the sequence number of the last delta before the journal. In a base snapshot, the sequence
   * number of the last delta that it includes.
   */
  readonly sequence: number;
  /** Unix time in milliseconds at which the agent began writing this state file. */
  readonly atMs: number;
}

export function journalName(generation: number): string {
  return `journal.${generation}`;
}

export function headerRecord(header: StateHeader): Buffer {
  return encodeRecord(Buffer.from(JSON.stringify({ magic: MAGIC, version: STATE_VERSION, ...header }), "utf8"));
}

export function snapshotRecord(updates: readonly Update[]): Buffer {
  const frame = encodeMessage({ type: "snapshot", kvs: updates.map(toKV) }, { compressFromBytes: COMPRESS_FROM_BYTES });
  return encodeRecord(frame);
}

export function positionRecord(position: KindPosition): Buffer {
  return encodeRecord(encodeMessage({ type: "position", position }));
}

export function endRecord(count: number): Buffer {
  return encodeRecord(encodeMessage({ type: "snapshot-end", sequence: 0, count }));
}

/** Encodes a batch of updates as journal records. Sequence numbers start at 1. Throws if one update is too large. */
export function deltaRecords(sequence: number, updates: readonly Update[], atMs: number): Buffer[] {
  const fromSequence = sequence - 1;
  let remaining = updates.length;
  return recordsOf(updates, (part) => {
    const reached = part.length === remaining ? sequence : fromSequence;
    const message = { type: "delta", fromSequence, sequence: reached, kvs: part.map(toKV), seenAtMs: atMs } as const;
    const record = encodeRecord(encodeMessage(message, { compressFromBytes: COMPRESS_FROM_BYTES }));
    // Count the part only after encoding succeeds, because an oversized part is split and retried.
    remaining -= part.length;
    return record;
  });
}

/** Returns the generation numbers of the journals in `directory`, in ascending order. */
export async function listJournals(directory: string): Promise<readonly number[]> {
  const names = await readdir(directory);
  return names
    .flatMap((name) => /^journal\.([0-9]{1,15})$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

/** Returns the paths that a store may have written; some may not exist. Throws if `directory` cannot be listed. */
export async function listStateFiles(directory: string): Promise<string[]> {
  const journals = (await listJournals(directory)).map(journalName);
  const names = [
    BASE_FILE,
    TEMPORARY_FILE,
    STARTING_FILE,
    NO_POLICY_FILE,
    PAUSED_FILE,
    RESUMED_FILE,
    GATE_PLACED_FILE,
    ...[SCOPE_FILE, SERVERS_FILE].flatMap((name) => [name, temporaryPath(name)]),
    ...journals,
    ...(await listSetAside(directory)),
  ];
  return names.map((name) => join(directory, name));
}

/**
 * Renames the agent's saved state files to `rejected.*` for diagnosis, replacing any earlier rejected files. Throws
 * ENOENT if the base snapshot file does not exist.
 */
export async function setStateAside(directory: string): Promise<void> {
  await stat(join(directory, BASE_FILE));
  for (const name of await listSetAside(directory)) await unlink(join(directory, name));
  for (const name of [BASE_FILE, ...(await listJournals(directory)).map(journalName)])
    await rename(join(directory, name), join(directory, SET_ASIDE_PREFIX + name));
}

async function listSetAside(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.startsWith(SET_ASIDE_PREFIX));
}

/**
 * Encodes updates as state file records, in order. A list that is too large for one record is split in half repeatedly.
 * Throws if a single update is too large.
 */
export function recordsOf(updates: readonly Update[], encode: (part: readonly Update[]) => Buffer): Buffer[] {
  try {
    if (updates.length <= MAX_RECORD_UPDATES) return updates.length === 0 ? [] : [encode(updates)];
  } catch (error) {
    if (updates.length < 2 || !hasCode(error, "PROTO_TOO_BIG")) throw error;
  }
  const half = updates.length >> 1;
  return [...recordsOf(updates.slice(0, half), encode), ...recordsOf(updates.slice(half), encode)];
}

/**
 * Passes the updates of the base snapshot and then of the journals to `onUpdates`.
 *
 * @throws AgentError AGENT_STATE_INCOMPATIBLE or AGENT_STATE_CORRUPT; ENOENT if there is no base.
 */
export async function readState(
  directory: string,
  hostname: string,
  onUpdates: UpdateHandler,
): Promise<FilePosition & JournalsEnd & { readonly position: readonly KindPosition[] }> {
  const position = new Map<string, KindPosition>();
  const base = await readBase(directory, hostname, onUpdates, position);
  const end = await readJournals(directory, base, onUpdates, position);
  return { ...end, position: [...position.values()], baseBytes: (await stat(join(directory, BASE_FILE))).size };
}

/** Returns the header of the base snapshot. Throws like {@link readState}. */
export async function readHeader(directory: string, hostname: string): Promise<StateHeader> {
  for await (const body of readRecords(join(directory, BASE_FILE))) return baseHeader(body, hostname);
  throw damagedBase();
}

/** Passes the base snapshot's contents to `onUpdates` and returns its header. Throws like {@link readState}. */
export async function readBase(
  directory: string,
  hostname: string,
  onUpdates: UpdateHandler,
  position?: Map<string, KindPosition>,
): Promise<StateHeader> {
  let header: StateHeader | undefined;
  let count = 0;
  for await (const body of readRecords(join(directory, BASE_FILE))) {
    if (header === undefined) {
      header = baseHeader(body, hostname);
      continue;
    }
    const message = tryDecode(body);
    if (message?.type === "snapshot-end" && message.count === count) return header;
    if (message?.type === "position") {
      position?.set(message.position.kind, message.position);
      continue;
    }
    if (message?.type !== "snapshot") break;
    count += message.kvs.length;
    await onUpdates(message.kvs.flatMap(toUpdate));
  }
  throw damagedBase();
}

/**
 * Reads the journal files and passes the deltas that follow the `base` snapshot to `onUpdates`. After a crash, a
 * journal can be truncated or a generation number can be missing. Neither counts as lost data as long as the deltas'
 * sequence numbers are consecutive.
 */
export async function readJournals(
  directory: string,
  base: StateHeader,
  onUpdates: UpdateHandler,
  position?: Map<string, KindPosition>,
): Promise<JournalsEnd> {
  const end = { ...base, gaps: [] as string[] };
  for (const generation of await listJournals(directory)) {
    if (generation < base.generation) continue;
    end.generation = generation;
    let header: StateHeader | undefined;
    const batch: Update[] = [];
    for await (const body of readRecords(join(directory, journalName(generation)))) {
      if (header === undefined) {
        header = parseHeader(body);
        if (header?.generation === generation && header.sequence === end.sequence) continue;
      }
      const message = header && tryDecode(body);
      if (message?.type === "position") {
        position?.set(message.position.kind, message.position);
        continue;
      }
      if (message?.type !== "delta" || message.fromSequence !== end.sequence) {
        end.gaps.push(journalName(generation));
        break;
      }
      pushAll(batch, message.kvs.flatMap(toUpdate));
      if (message.sequence === end.sequence) continue;
      end.sequence = message.sequence;
      end.atMs = message.seenAtMs;
      await onUpdates(batch.splice(0));
    }
  }
  return end;
}

function baseHeader(body: Buffer, hostname: string): StateHeader {
  const header = parseHeader(body);
  if (header?.hostname === hostname) return header;
  const origin =
    header === undefined ? `another version, in a format other than ${STATE_VERSION}` : `host ${header.hostname}`;
  throw new AgentError("AGENT_STATE_INCOMPATIBLE", `The agent's state on disk was saved by ${origin}`);
}

function damagedBase(): AgentError {
  return new AgentError("AGENT_STATE_CORRUPT", "The base file of the agent's saved state is damaged");
}

function parseHeader(body: Buffer): StateHeader | undefined {
  const header = tryParseJson(body.toString("utf8"));
  if (!isObject(header)) return undefined;
  const { magic, version, hostname, generation, sequence, atMs } = header;
  if (magic !== MAGIC || version !== STATE_VERSION || typeof hostname !== "string") return undefined;
  if (typeof generation !== "number" || typeof sequence !== "number" || typeof atMs !== "number") return undefined;
  return { hostname, generation, sequence, atMs };
}

function tryDecode(body: Buffer): ReturnType<typeof decodeServerMessage> | undefined {
  try {
    return decodeServerMessage(body);
  } catch {
    return undefined;
  }
}

/** Saves an invalid value as it was received, so that reading the state rejects it again, unless the agent now accepts it. */
function toKV({ path, value, rejectedValue, revision, type }: Update): KV {
  return { path, value: rejectedValue ?? value, revision, updateType: type };
}

/** Converts a saved key-value pair to an update. Skips a path that this version does not recognize. */
function toUpdate({ path, value, revision, updateType }: KV): readonly Update[] {
  const parsed = readKV(path, value);
  if (parsed === undefined) return [];
  return [{ key: parsed.key, path: parsed.path, value: parsed.value as Value | undefined, revision, type: updateType }];
}
