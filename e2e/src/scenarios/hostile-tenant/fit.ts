import { type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import type { Attack } from "./attacks.ts";
import type { Template } from "./generator.ts";
import type { Writer } from "./writers.ts";

/** etcd's default request limit of 1.5 MiB, less room for the fields that the API server adds. */
const MAX_BYTES = 1_500_000;
/** Kubernetes' limit on an object's annotations. */
const MAX_ANNOTATION_BYTES = 256 * 1024;
/** The limits that Kubernetes puts on names and short lists, in descending order. */
const SMALL_SIZES = [1000, 253, 100, 63, 15, 1];
const PROBE_SIZE = 1001;

/**
 * Creates the template's object at about the largest size that the API server accepts.
 *
 * @returns The created object as an attack, or the API server's last error if it accepts no size.
 */
export async function createLargest(template: Template, writer: Writer): Promise<Attack | string> {
  let rejection = "";
  const accepts = async (object: KubeObject, dryRun: boolean): Promise<boolean> => {
    try {
      await writer.create(object, { dryRun });
      return true;
    } catch (error) {
      // Do not treat an API server timeout (504) as a rejection, because the object may have been stored.
      if (!(error instanceof KubeResponseError) || error.status === 504) throw error;
      rejection = error.message;
      return false;
    }
  };
  const { description, maxSize } = template;
  // Probe with a small object first: the API server needs minutes to report 100,000 invalid list items.
  const isUnbounded = maxSize <= PROBE_SIZE || (await accepts(template.build(PROBE_SIZE), true));
  for (const size of [
    ...(isUnbounded ? largeSizes(template) : []),
    ...SMALL_SIZES.filter((small) => small < maxSize),
  ]) {
    const object = template.build(size);
    if (await accepts(object, false))
      return { name: `${description} (${JSON.stringify(object).length} bytes)`, objects: [object] };
  }
  return rejection;
}

/** Returns the sizes to try for a generated object, descending from the largest that fits in an API request. */
function largeSizes(template: Template): number[] {
  const maxBytes = template.description.includes(" .metadata.annotations") ? MAX_ANNOTATION_BYTES : MAX_BYTES;
  let size = 5000;
  // Estimate the item count that fills the byte limit. Use two passes, because later items have longer names.
  for (let pass = 0; pass < 2; pass++)
    size = Math.min(
      template.maxSize,
      maxBytes,
      Math.floor((size * maxBytes) / JSON.stringify(template.build(size)).length),
    );
  const sizes = [size];
  while (size > PROBE_SIZE) sizes.push((size = Math.floor(size * 0.6)));
  return sizes;
}
