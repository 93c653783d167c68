import { CodedError, messageOf, must } from "@bulrush/base";
import { failedWith, type NftConnection, NftError, Transaction } from "@bulrush/nftables";
import { DataplaneError } from "../../api/errors.ts";
import { KERNEL_FEATURES, type KernelFeature, type MissingFeatures } from "../../config/kernel-features.ts";

const TABLE_NAME = "calico-probe";
/** The errors by which the kernel refuses an operation for good. Any other, such as ENOMEM, proves nothing. */
const REFUSALS: ReadonlySet<string> = new Set(["ENOENT", "EOPNOTSUPP", "EAFNOSUPPORT", "EINVAL", "EPERM"]);
/** Attempts to probe the kernel's features, after which the probe fails with `DATAPLANE_PROBE`. */
const MAX_ATTEMPTS = 3;

/**
 * Returns the features that the kernel refuses. It commits nothing and registers no hook, but can load kernel modules.
 *
 * @throws DataplaneError DATAPLANE_PROBE if every attempt fails for an unrelated reason.
 */
export function probeKernel(nft: NftConnection): MissingFeatures {
  const all = Object.keys(KERNEL_FEATURES) as KernelFeature[];
  // A module that fails to load once looks like one that does not exist, so every refusal must be confirmed.
  const suspects = findMissing(nft, all);
  return findMissing(nft, [...suspects]);
}

function findMissing(nft: NftConnection, features: readonly KernelFeature[]): Set<KernelFeature> {
  const missing = new Set<KernelFeature>();
  // An aborted transaction is slow, so the features share one. It is repeated in case one refusal has hidden another.
  while (missing.size < features.length) {
    const remaining = features.filter((feature) => !missing.has(feature));
    const refused = findRefused(nft, remaining);
    if (refused.length === 0) break;
    for (const feature of refused) missing.add(feature);
  }
  return new Set(features.filter((feature) => missing.has(feature)));
}

function findRefused(nft: NftConnection, features: readonly KernelFeature[]): readonly KernelFeature[] {
  for (let attempt = 1; ; attempt++) {
    try {
      return probeOnce(nft, features);
    } catch (cause) {
      if (!(cause instanceof CodedError)) throw cause;
      if (attempt < MAX_ATTEMPTS) continue;
      const message = `Failed to probe the kernel's features: ${messageOf(cause)}`;
      throw new DataplaneError(message, { code: "DATAPLANE_PROBE", op: "Probe the kernel", cause });
    }
  }
}

/** Returns the refused features. Throws the transaction's error if it proves nothing. */
function probeOnce(nft: NftConnection, features: readonly KernelFeature[]): readonly KernelFeature[] {
  const transaction = new Transaction();
  /** The feature that each operation tests. */
  const owners: KernelFeature[] = [];
  for (const feature of features) {
    const { base, family, statements } = KERNEL_FEATURES[feature].probe;
    const table = { family, name: TABLE_NAME };
    // The table is dormant, because the rollback of a registered hook would drop all queued packets.
    transaction.addTable(table, true).addChain(table, feature, base);
    if (statements !== undefined) transaction.addRule(table, feature, { statements });
    while (owners.length < transaction.operations.length) owners.push(feature);
  }
  try {
    // This last operation always fails, so nothing is written.
    nft.run(transaction.deleteChain({ family: "ip", name: TABLE_NAME }, "none"));
  } catch (error) {
    const failures = error instanceof NftError ? error.failures.filter(({ index }) => index >= 0) : [];
    if (failures.length === 0) {
      // A kernel without nftables refuses the batch as a whole.
      if (failedWith(error, "EOPNOTSUPP")) return features;
      // A process without CAP_NET_ADMIN can write nothing, and its first read reports that.
      if (failedWith(error, "EPERM")) return [];
      throw error;
    }
    const ofProbes = failures.filter(({ index }) => index < owners.length);
    // After a transient error such as ENOMEM, the operations that depend on the failed one fail with ENOENT, which
    // looks like a refusal. So one transient error invalidates the whole result.
    if (!ofProbes.every(({ errnoName }) => REFUSALS.has(errnoName))) throw error;
    return ofProbes.flatMap(({ index, errnoName }) => {
      const feature = must(owners[index], "the feature of a probe");
      // A probe that uses conntrack is invalid on purpose, so EINVAL means that the kernel has the feature.
      const isExpected = errnoName === "EINVAL" && KERNEL_FEATURES[feature].probe.usesConntrack;
      return isExpected ? [] : [feature];
    });
  }
  return [];
}
