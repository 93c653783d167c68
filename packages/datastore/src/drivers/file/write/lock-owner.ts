import { readlinkSync } from "node:fs";
import { hostname } from "node:os";
import { hasCode, tryParseJson } from "@bulrush/base";
import { readOrEmpty } from "@bulrush/base/files";
import { fieldsOf } from "@bulrush/model";

/** Identifies the process that holds a lock, in enough detail to check whether it is still running. */
export interface LockOwner {
  readonly pid: number;
  /** The process start time in clock ticks since boot, used to detect PID reuse. "" if unknown. */
  readonly startTime: string;
  /** The kernel's boot ID. "" if unknown. */
  readonly bootId: string;
  readonly host: string;
  /** The PID namespace in which `pid` is valid. "" if unknown. */
  readonly pidNamespace: string;
  /** A random token that is unique to each lock acquisition. */
  readonly token: string;
}

/** Returns the lock owner record of the current process. */
export function currentOwner(token: string): LockOwner {
  return {
    pid: process.pid,
    startTime: startTimeOf(process.pid) ?? "",
    bootId: readOrEmpty("/proc/sys/kernel/random/boot_id").trim(),
    host: hostname(),
    pidNamespace: pidNamespace(),
    token,
  };
}

/** Parses the contents of a lock file. Returns undefined if they are malformed. */
export function parseOwner(text: string): LockOwner | undefined {
  const { pid, startTime, bootId, host, pidNamespace: namespace, token } = fieldsOf(tryParseJson(text));
  if (typeof pid !== "number" || typeof token !== "string") return undefined;
  const asString = (field: unknown): string => (typeof field === "string" ? field : "");
  return {
    pid,
    startTime: asString(startTime),
    bootId: asString(bootId),
    host: asString(host),
    pidNamespace: asString(namespace),
    token,
  };
}

/**
 * Returns whether a lock owner is still running. An owner from a previous boot is dead. The state is unknown for an
 * owner on another host or in another PID namespace.
 */
function ownerState(owner: LockOwner, current: LockOwner): "alive" | "dead" | "unknown" {
  if (owner.host !== current.host) return "unknown";
  if (owner.bootId !== current.bootId) return "dead";
  if (owner.pidNamespace !== current.pidNamespace) return "unknown";
  const startTime = startTimeOf(owner.pid);
  if (startTime === undefined) return isRunning(owner.pid) ? "alive" : "dead";
  return owner.startTime === "" || owner.startTime === startTime ? "alive" : "dead";
}

/** The age at which a lock is stale if its owner cannot be checked. Locks are normally held for seconds at most. */
const UNKNOWN_MAX_AGE_MS = 60_000;

/** Returns true if a lock's owner is dead, or if the owner cannot be checked and the lock is over a minute old. */
export function isStaleLock(owner: LockOwner | undefined, current: LockOwner, ageMs: number): boolean {
  const state = owner === undefined ? "unknown" : ownerState(owner, current);
  return state === "dead" || (state === "unknown" && ageMs > UNKNOWN_MAX_AGE_MS);
}

/**
 * Returns the process start time, field 22 of proc_pid_stat(5). The command name field may contain spaces and
 * parentheses.
 */
function startTimeOf(pid: number): string | undefined {
  const stat = readOrEmpty(`/proc/${pid}/stat`).trim();
  return stat === "" ? undefined : stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return hasCode(error, "EPERM");
  }
}

function pidNamespace(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return "";
  }
}
