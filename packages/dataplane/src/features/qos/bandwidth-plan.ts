import { createHash } from "node:crypto";
import { pushAll } from "@bulrush/base";
import {
  type Filter,
  type Link,
  type Qdisc,
  QDISC_INGRESS,
  QDISC_ROOT,
  type RouteOperation,
  type TokenBucket,
} from "@bulrush/netlink";
import { isSameBucket } from "./token-bucket.ts";

/** Name prefix of the IFB (intermediate functional block) devices that shape workload egress traffic. */
export const IFB_DEVICE_PREFIX = "bwcali";
/** Maximum length of an interface name (IFNAMSIZ - 1). */
const NAME_BYTES = 15;

/** Returns the name of the IFB device for a workload interface. */
export function ifbDeviceName(interfaceName: string): string {
  const hash = createHash("sha256").update(interfaceName).digest("hex");
  return `${IFB_DEVICE_PREFIX}${hash}`.slice(0, NAME_BYTES);
}

/** The desired bandwidth limits of a workload interface. `undefined` means unlimited. */
export interface Bandwidth {
  readonly ingress: TokenBucket | undefined;
  readonly egress: TokenBucket | undefined;
}

/** The kernel's traffic control state for a workload interface. */
export interface QueueState {
  readonly link: Link;
  readonly ifbDevice: Link | undefined;
  readonly qdiscs: readonly Qdisc[];
  readonly filters: readonly Filter[];
}

/**
 * Plans the next operations toward an interface's desired bandwidth limits. An IFB device must exist before it can be
 * configured, so a new egress limit takes two calls.
 *
 *     to the workload:     cali1 root: token bucket
 *     from the workload:   cali1 ingress: redirect ──> bwcali1 root: token bucket ──> continues as if from cali1
 *
 * The token bucket is installed before the redirect. Bulrush owns any root token bucket on a workload interface and any
 * redirect to its IFB devices. Other qdiscs are replaced only if the workload has a limit.
 */
export function planBandwidth(desired: Bandwidth, state: QueueState): RouteOperation[] {
  return [...planIngress(desired.ingress, state), ...planEgress(desired.egress, state)];
}

function planIngress(desired: TokenBucket | undefined, { link, qdiscs }: QueueState): RouteOperation[] {
  const root = qdiscs.find((qdisc) => qdisc.device === link.index && qdisc.parent === QDISC_ROOT);
  if (desired === undefined)
    return root?.kind === "tbf" ? [{ kind: "delete-qdisc", qdisc: { kind: "tbf", device: link.index } }] : [];
  return planBucket(desired, link.index, root);
}

function planBucket(bucket: TokenBucket, device: number, root: Qdisc | undefined): RouteOperation[] {
  if (root?.kind === "tbf" && isSameBucket(bucket, root.bucket)) return [];
  return [{ kind: "replace-qdisc", qdisc: { kind: "tbf", device, bucket } }];
}

function planEgress(desired: TokenBucket | undefined, state: QueueState): RouteOperation[] {
  const { filters, link, qdiscs, ifbDevice } = state;
  const device = link.index;
  const ingress = { kind: "ingress", device } as const;
  const hasIngress = qdiscs.some((qdisc) => qdisc.device === device && qdisc.parent === QDISC_INGRESS);
  if (desired === undefined) {
    if (ifbDevice === undefined) return [];
    const redirects = filters.some(({ redirectTo }) => redirectTo === ifbDevice.index);
    return [
      ...(redirects ? [{ kind: "delete-qdisc", qdisc: ingress } as const] : []),
      { kind: "delete-link", link: ifbDevice.index },
    ];
  }
  if (ifbDevice === undefined)
    return [
      {
        kind: "add-link",
        plain: { name: ifbDeviceName(link.name), kind: "ifb", mtu: link.mtu, up: true },
      },
    ];
  const operations: RouteOperation[] = [];
  if (!ifbDevice.up) operations.push({ kind: "change-link", link: ifbDevice.index, change: { up: true } });
  const root = qdiscs.find((qdisc) => qdisc.device === ifbDevice.index && qdisc.parent === QDISC_ROOT);
  pushAll(operations, planBucket(desired, ifbDevice.index, root));
  const [first] = filters;
  if (first?.redirectTo === ifbDevice.index) return operations;
  if (hasIngress && first !== undefined) operations.push({ kind: "delete-qdisc", qdisc: ingress });
  if (!hasIngress || first !== undefined) operations.push({ kind: "replace-qdisc", qdisc: ingress });
  operations.push({ kind: "add-redirect", redirect: { device, to: ifbDevice.index } });
  return operations;
}
