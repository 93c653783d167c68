import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { hasCode } from "@bulrush/base";
import { decodeServerMessage, encodeMessage, type KV } from "@bulrush/proto";
import { readKV, type Update, type Value } from "@bulrush/model";
import { AgentError } from "../errors.ts";
import { encodeRecord, readRecords } from "./record.ts";

/**
 * What is in a state directory: one base, and the journals of what changed since.
 *
 * ```
 *  base        header | snapshot, ... | snapshot-end     everything at its generation g; renamed into place when whole
 *  journal.g   header | delta, ...                       what came after; g + 1, g + 2, ... go on where the one before
 *  journal.g+1 header | delta, ...                       ends, which may be at a record that is not whole
 * ```
 *
 * The bodies are frames of the sync protocol (proto/README.md): the agent's own past speaks to it as a Typha does. The
 * deltas are numbered through all journals, so that none is missed: the numbers join the files, the generations only order
 * them.
 */
const STATE_VERSION = 1;
const MAGIC = "bulrush agent state";
export const BASE_FILE = "base";
export const TEMPORARY_FILE = "base.tmp";
const MAX_RECORD_UPDATES = 500;
const COMPRESS_FROM_BYTES = 512;

export type TakeUpdates = (updates: readonly Update[]) => void | Promise<void>;

/** The end of a saved state. */
export interface StatePosition {
  /** The highest generation in use. */
  readonly generation: number;
  /** The number of the last delta. */
  readonly sequence: number;
  readonly baseBytes: number;
}

interface JournalsEnd extends StateHeader {
  /** Names of the journals that do not continue the sequence. */
  readonly gaps: readonly string[];
}

interface StateHeader {
  readonly hostname: string;
  /** Of the base; of a journal its own. */
  readonly generation: number;
  /** Number of the last delta before this file, or in this base. */
  readonly sequence: number;
  /** Unix ms. */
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

export function endRecord(count: number): Buffer {
  return encodeRecord(encodeMessage({ type: "snapshot-end", sequence: 0, count }));
}

/** `sequence`: of this delta, from 1. */
export function deltaRecord(sequence: number, updates: readonly Update[], atMs: number): Buffer {
  const kvs = updates.map(toKV);
  const message = { type: "delta", fromSequence: sequence - 1, sequence, kvs, seenAtMs: atMs } as const;
  return encodeRecord(encodeMessage(message, { compressFromBytes: COMPRESS_FROM_BYTES }));
}

/** Journals that are there, in order of generation. */
export async function journalsIn(directory: string): Promise<readonly number[]> {
  const names = await readdir(directory);
  return names
    .flatMap((name) => /^journal\.([0-9]{1,15})$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

/** Returns the paths that a store may have written; some may not exist. Throws if `directory` cannot be listed. */
export async function listStateFiles(directory: string): Promise<string[]> {
  const journals = (await journalsIn(directory)).map(journalName);
  return [BASE_FILE, TEMPORARY_FILE, ...journals].map((name) => join(directory, name));
}

/** Encodes updates in order, halving them until each part fits in a frame. Throws if a single update does not. */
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
 * Passes the base and then the journals to `take`.
 *
 * @throws AgentError AGENT_STATE_INCOMPATIBLE or AGENT_STATE_CORRUPT; ENOENT if there is no base.
 */
export async function readState(
  directory: string,
  hostname: string,
  take: TakeUpdates,
): Promise<StatePosition & JournalsEnd> {
  const end = await readJournals(directory, await readBase(directory, hostname, take), take);
  return { ...end, baseBytes: (await stat(join(directory, BASE_FILE))).size };
}

/** Returns the header of the base. Throws like {@link readState}. */
export async function readHeader(directory: string, hostname: string): Promise<StateHeader> {
  for await (const body of readRecords(join(directory, BASE_FILE))) return baseHeader(body, hostname);
  throw damagedBase();
}

/** Passes the contents of the base to `take` and returns its header. Throws like {@link readState}. */
export async function readBase(directory: string, hostname: string, take: TakeUpdates): Promise<StateHeader> {
  let header: StateHeader | undefined;
  let count = 0;
  for await (const body of readRecords(join(directory, BASE_FILE))) {
    if (header === undefined) {
      header = baseHeader(body, hostname);
      continue;
    }
    const message = tryDecode(body);
    if (message?.type === "snapshot-end" && message.count === count) return header;
    if (message?.type !== "snapshot") break;
    count += message.kvs.length;
    await take(message.kvs.flatMap(toUpdate));
  }
  throw damagedBase();
}

/**
 * Passes the deltas after `base` to `take`. A crash can truncate a journal or skip a generation; neither is a gap as long
 * as the delta numbers are consecutive.
 */
export async function readJournals(directory: string, base: StateHeader, take: TakeUpdates): Promise<JournalsEnd> {
  const end = { ...base, gaps: [] as string[] };
  for (const generation of await journalsIn(directory)) {
    if (generation < base.generation) continue;
    end.generation = generation;
    let header: StateHeader | undefined;
    for await (const body of readRecords(join(directory, journalName(generation)))) {
      if (header === undefined) {
        header = parseHeader(body);
        if (header?.generation === generation && header.sequence === end.sequence) continue;
      }
      const message = header && tryDecode(body);
      if (message?.type !== "delta" || message.fromSequence !== end.sequence) {
        end.gaps.push(journalName(generation));
        break;
      }
      end.sequence = message.sequence;
      end.atMs = message.seenAtMs;
      await take(message.kvs.flatMap(toUpdate));
    }
  }
  return end;
}

function baseHeader(body: Buffer, hostname: string): StateHeader {
  const header = parseHeader(body);
  if (header?.hostname === hostname) return header;
  const origin = header === undefined ? "another version" : `host ${header.hostname}`;
  throw new AgentError("AGENT_STATE_INCOMPATIBLE", `The state was saved by ${origin}`);
}

function damagedBase(): AgentError {
  return new AgentError("AGENT_STATE_CORRUPT", "The base file is damaged");
}

function parseHeader(body: Buffer): StateHeader | undefined {
  try {
    const { magic, version, hostname, generation, sequence, atMs } = JSON.parse(body.toString("utf8")) as Record<
      string,
      unknown
    >;
    if (magic !== MAGIC || version !== STATE_VERSION || typeof hostname !== "string") return undefined;
    if (typeof generation !== "number" || typeof sequence !== "number" || typeof atMs !== "number") return undefined;
    return { hostname, generation, sequence, atMs };
  } catch {
    return undefined;
  }
}

function tryDecode(body: Buffer): ReturnType<typeof decodeServerMessage> | undefined {
  try {
    return decodeServerMessage(body);
  } catch {
    return undefined;
  }
}

function toKV({ path, value, revision, type }: Update): KV {
  return { path, value, revision, updateType: type };
}

/** A path of another version that is no key any more is left out. */
function toUpdate({ path, value, revision, updateType }: KV): readonly Update[] {
  const read = readKV(path, value);
  if (read === undefined) return [];
  return [{ key: read.key, path: read.path, value: read.value as Value | undefined, revision, type: updateType }];
}
