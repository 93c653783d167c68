import { listStored } from "@bulrush/datastore";
import type { Resource } from "@bulrush/model";

/** Like {@link listStored}, without revisions and positions. */
export async function listResources(...request: Parameters<typeof listStored>): Promise<readonly Resource[]> {
  return (await listStored(...request)).map(({ resource }) => resource);
}
