import { CodedError } from "@bulrush/base";
import { failedWith, type NftConnection, NftError, Transaction } from "@bulrush/nftables";
import { KERNEL_FEATURES, type KernelFeature, type MissingFeatures } from "../../config/kernel-features.ts";

const TABLE_NAME = "calico-probe";
/** The errors by which the kernel refuses an operation for good. Any other, such as ENOMEM, proves nothing. */
const REFUSALS: ReadonlySet<string> = new Set(["ENOENT", "EOPNOTSUPP", "EAFNOSUPPORT", "EINVAL", "EPERM"]);

/**
 * Returns the features that the kernel refuses. It commits nothing, but can load kernel modules. A feature whose probe
 * fails for an unrelated reason counts as present, so that a passing error cannot weaken the rules.
 *
 * If no rule uses conntrack yet, the rollback unregisters its hooks, which drops the packets in other programs' queues.
 * The agent has no queue of its own on such a host.
 */
export function probeKernel(nft: NftConnection): MissingFeatures {
  const all = Object.keys(KERNEL_FEATURES) as KernelFeature[];
  const missing = new Set<KernelFeature>();
  // An aborted transaction is slow, so the features share one. It is repeated in case one refusal has hidden another.
  while (missing.size < all.length) {
    const remaining = all.filter((feature) => !missing.has(feature));
    const refused = findRefused(nft, remaining);
    if (refused.length === 0) break;
    for (const feature of refused) missing.add(feature);
  }
  return missing;
}

function findRefused(nft: NftConnection, features: readonly KernelFeature[]): readonly KernelFeature[] {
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
    if (!(error instanceof CodedError)) throw error;
    const failures = error instanceof NftError ? error.failures.filter(({ index }) => index >= 0) : [];
    // A kernel without nftables refuses the batch as a whole.
    if (failures.length === 0) return failedWith(error, "EOPNOTSUPP") ? features : [];
    const ofProbes = failures.filter(({ index }) => index < owners.length);
    // The operations that depend on one that failed in passing also fail, with ENOENT.
    if (ofProbes.every(({ errnoName }) => REFUSALS.has(errnoName)))
      return ofProbes.flatMap(({ index }) => owners[index] ?? []);
  }
  return [];
}
