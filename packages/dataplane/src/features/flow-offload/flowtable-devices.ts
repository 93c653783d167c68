import { assert } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { failedWith, type FlowtableReadback, type NftConnection, type TableRef, Transaction } from "@bulrush/nftables";
import type { DriftItem } from "../../api/drift-report.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { isWorkloadInterface, tunnelDevices } from "../../kernel/interface-names.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { PolicyReconciler } from "../policy/policy-reconciler.ts";
import { flowTable } from "../policy/render/flow-offload.ts";

/** Maximum number of attempts to add a device to a flowtable when the kernel returns ENOENT for it. */
const MAX_ATTEMPTS = 5;
const RETRY_MS = 5000;

/**
 * Reconciles the devices of the nftables flowtables: interfaces of active workloads, tunnels, and host interfaces that
 * match NFTablesFlowTableDataIfacePattern, while they are up. Interfaces with do-not-track policy are excluded, because
 * that policy must see every packet. All changes go in one transaction. If it fails because a device was just deleted,
 * each device is written separately.
 *
 * Invariant: `#missing` counts the attempts for each desired device for which the kernel returned ENOENT.
 */
export class FlowtableDevices implements Reconciler {
  readonly #host: Host;
  readonly #policy: PolicyReconciler;
  readonly #missing = new Map<string, number>();
  #retryAtMs: number | undefined;
  #isDirty = true;
  #deviceCount = 0;

  constructor(host: Host, policy: PolicyReconciler) {
    this.#policy = policy;
    this.#host = host;
    const markDirty = (): void => {
      this.#isDirty = true;
    };
    host.endpoints.onInterfaceChange.add(markDirty);
    policy.managers.hostEndpoints.onMatchChange.add(markDirty);
    host.interfaces.onChange.add((name) => {
      this.#missing.delete(name);
      markDirty();
    });
  }

  apply(context: ApplyContext): void {
    if (!this.#host.config.flowOffload) return;
    const { kernel, nowMs } = context;
    const wasDirty = this.#isDirty;
    const isRetry = this.#retryAtMs !== undefined && nowMs >= this.#retryAtMs;
    if (isRetry) this.#retryAtMs = undefined;
    const desired = this.#desiredDevices(isRetry);
    const { interfaces } = this.#host;
    for (const name of this.#missing.keys()) if (interfaces.get(name)?.up !== true) this.#missing.delete(name);
    try {
      const changes = this.#changes(desired, kernel.nft);
      this.#applyChanges(changes);
      this.#isDirty = false;
      if (this.#missing.size > 0 && [...this.#missing.values()].some((attempts) => attempts < MAX_ATTEMPTS))
        this.#retryAtMs ??= nowMs + RETRY_MS;
      if (!wasDirty && !isRetry) context.repaired(changes.flatMap((change) => driftOf(this.#withoutMissing(change))));
    } catch (error) {
      this.#isDirty = true;
      context.fail("update flowtable devices", error);
    }
    context.requeueAt(this.#retryAtMs);
    context.counters.flowtableDevices = { present: this.#deviceCount, missing: this.#missing.size };
  }

  /** Returns drift in the flowtables' device lists. A missing flowtable is reported as ruleset drift instead. */
  inspect({ nft }: Kernel): readonly DriftItem[] {
    if (!this.#host.config.flowOffload || this.#isDirty) return [];
    return this.#changes(this.#desiredDevices(false), nft).flatMap(driftOf);
  }

  #changes(desired: ReadonlySet<string>, nft: NftConnection): Change[] {
    return [...this.#policy.managers.tables].flatMap(([family, table]) => {
      const present = nft.flowtables(table.family, table.name).find(({ name }) => name === flowTable(family).name);
      return present === undefined ? [] : [diffDevices(family, table, present, desired)];
    });
  }

  #applyChanges(changes: readonly Change[]): void {
    const write = (transaction: Transaction): void => this.#policy.programmer.runOutOfBand(transaction);
    this.#deviceCount = changes.reduce((sum, { present }) => sum + present.length, 0);
    const pending = changes.filter(({ added, removed }) => added.length + removed.length > 0);
    if (pending.length === 0) return;
    const transaction = new Transaction();
    for (const { added, flowtable, removed, table } of pending) {
      transaction.deleteFlowtableDevices(table, { name: flowtable, devices: removed });
      if (added.length > 0) transaction.addFlowtable(table, { name: flowtable, devices: added });
    }
    const notFound = new Set<string>();
    if (tryWrite(() => write(transaction))) this.#recordApplied(pending, notFound);
    else {
      for (const { added, flowtable, removed, table } of pending) {
        for (const device of removed)
          tryWrite(() =>
            write(new Transaction().deleteFlowtableDevices(table, { name: flowtable, devices: [device] })),
          );
        for (const device of added)
          if (!tryWrite(() => write(new Transaction().addFlowtable(table, { name: flowtable, devices: [device] }))))
            notFound.add(device);
      }
      for (const device of notFound) this.#missing.set(device, (this.#missing.get(device) ?? 0) + 1);
      this.#recordApplied(pending, notFound);
    }
  }

  #recordApplied(applied: readonly Change[], notFound: ReadonlySet<string>): void {
    for (const { added, removed } of applied) {
      this.#deviceCount += added.filter((name) => !notFound.has(name)).length - removed.length;
      for (const name of added) if (!notFound.has(name)) this.#missing.delete(name);
    }
    assert(this.#deviceCount >= 0, "Flowtable device count is negative");
  }

  /** Omits devices that the kernel could not find. A device that is being deleted is not drift. */
  #withoutMissing(change: Change): Change {
    return { ...change, added: change.added.filter((name) => !this.#missing.has(name)) };
  }

  /** Returns the desired flowtable devices. Devices that the kernel could not find are included only on a retry. */
  #desiredDevices(isRetry: boolean): Set<string> {
    const { config, endpoints, interfaces } = this.#host;
    const tunnels = tunnelDevices(config);
    const desired = new Set<string>();
    for (const { name, up } of interfaces.all()) {
      if (!up || this.#policy.managers.hostEndpoints.hasUntrackedPolicy(name)) continue;
      const attempts = this.#missing.get(name) ?? 0;
      if (attempts >= MAX_ATTEMPTS || (attempts > 0 && !isRetry)) continue;
      if (isWorkloadInterface(name, config.InterfacePrefix)) {
        if (endpoints.ownerOf(name)?.endpoint.state === "active") desired.add(name);
      } else if (tunnels.has(name) || config.NFTablesFlowTableDataIfacePattern.test(name)) desired.add(name);
    }
    return desired;
  }
}

interface Change {
  readonly table: TableRef;
  readonly flowtable: string;
  readonly present: readonly string[];
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

function diffDevices(
  family: Family,
  { family: nftFamily, name }: TableRef,
  { devices }: FlowtableReadback,
  desired: ReadonlySet<string>,
): Change {
  return {
    table: { family: nftFamily, name },
    flowtable: flowTable(family).name,
    present: devices,
    added: [...desired].filter((device) => !devices.includes(device)).sort(),
    removed: devices.filter((device) => !desired.has(device)),
  };
}

function driftOf({ added, removed, table: { family } }: Change): DriftItem[] {
  const item = (device: string, state: DriftItem["state"]): DriftItem => ({
    kind: "device",
    name: `${device} in the ${family} flowtable`,
    state,
    detail: "",
  });
  return [...added.map((name) => item(name, "missing")), ...removed.map((name) => item(name, "unknown"))];
}

/** Runs `write` and returns false if it fails with ENOENT. Rethrows other errors. */
function tryWrite(write: () => void): boolean {
  try {
    write();
    return true;
  } catch (error) {
    if (failedWith(error, "ENOENT")) return false;
    throw error;
  }
}
