import { freeNode, isAddedTaint } from "@bulrush/datastore";
import type { V1NodeList } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube, request } from "../cluster/connection.ts";
import { requestIfFound } from "./kubernetes.ts";

const NODES_PER_PAGE = 100;
const REGISTRATION = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/bulrush";

/**
 * Removes the startup taints that Typha added. Does nothing while Typha's webhook is registered, as when an operator
 * cleans one node of a running installation.
 *
 * @throws CtlError if a request fails.
 */
export async function freeNodes(io: CommandIo): Promise<void> {
  const transport = await openKube(kubernetesSettings(io));
  const op = "get MutatingWebhookConfiguration bulrush";
  const registration = await requestIfFound(op, transport.fetch({ op, path: REGISTRATION }));
  if (registration !== undefined) return;

  let token: string | undefined;
  do {
    const query = { limit: String(NODES_PER_PAGE), continue: token };
    const listing = transport.fetch({ op: "List Nodes", path: "/api/v1/nodes", query });
    const page = (await request("list the Nodes", listing)) as V1NodeList & { metadata: { continue?: string } };
    for (const { metadata, spec } of page.items) {
      if (!spec?.taints?.some(isAddedTaint)) continue;
      const name = metadata?.name ?? "";
      const removal = freeNode((each) => transport.fetch(each), name);
      if (await request(`remove the startup taint from Node ${name}`, removal))
        await io.out.write(`Removed the startup taint from Node ${name}\n`);
    }
    token = page.metadata.continue;
  } while (token);
}
