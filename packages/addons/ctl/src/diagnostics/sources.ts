/** Lists the files of a diagnostics archive and how to read each. Nothing here reads a Secret or a ConfigMap. */
import { text } from "node:stream/consumers";
import { KINDS } from "@bulrush/model";
import type { V1Pod } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { request } from "../cluster/connection.ts";
import type { Installation } from "../cluster/installation.ts";
import { isReady, nodeOf, podName } from "../cluster/pods.ts";
import { runInAgentPod } from "../cluster/run-on-node.ts";
import { inputError } from "../errors.ts";
import type { AdminClient } from "../fleet/admin-client.ts";
import { listResources } from "../store/list-resources.ts";
import { withWriter } from "../store/with-writer.ts";

/** Collecting an object or a log fails if the API server is silent for this long. */
const TIMEOUT_MS = 30_000;
/** Lines from the end of each container's log, and bytes of those lines. The rest is not collected. */
const LOG_LIMITS = { tailLines: "5000", limitBytes: String(4 * 1024 * 1024) };
/** Output of one command on a node, per stream. A longer report fails. */
const MAX_REPORT_CHARACTERS = 16 * 1024 * 1024;
/** Events read from the installation's namespace, before unrelated ones are omitted. Further pages are not read. */
const MAX_LISTED = 1000;
const SETTINGS_KINDS = new Set(["ClusterInformation", "FelixConfiguration", "IPPool"]);

/** A file of the archive. `read` resolves with text for a `.log` file, and otherwise with a JSON value. */
export interface DiagnosticSource {
  readonly path: string;
  read(): Promise<unknown>;
}

export function typhaSources(admin: AdminClient): DiagnosticSource[] {
  const directory = admin.url.replace(/^pod\/|^https?:\/\//, "").replaceAll(/[^\w.-]/g, "_");
  return ["status", "clients", "caches"].map((route) => ({
    path: `typhas/${directory}/${route}.json`,
    read: () => admin.get(`/api/v1/${route}`),
  }));
}

export function settingsSource(io: CommandIo): DiagnosticSource {
  const kinds = KINDS.filter(({ kind }) => SETTINGS_KINDS.has(kind));
  return {
    path: "settings.json",
    read: () => withWriter(io, (writer, signal) => listResources(writer, kinds, undefined, signal, true, new Set())),
  };
}

export function clusterSources({ transport, namespace }: Installation): DiagnosticSource[] {
  const source = (name: string, path: string, query = {}): DiagnosticSource => ({
    path: `kubernetes/${name}.json`,
    read: () => request(`get ${path}`, transport.fetch({ op: "Get", path, query, timeoutMs: TIMEOUT_MS })),
  });
  const limit = String(MAX_LISTED);
  const labelSelector = "app.kubernetes.io/name=bulrush";
  const events = source("events", `/api/v1/namespaces/${namespace}/events`, { limit });
  return [
    source("version", "/version"),
    source("deployments", `/apis/apps/v1/namespaces/${namespace}/deployments`, { labelSelector }),
    source("daemonsets", `/apis/apps/v1/namespaces/${namespace}/daemonsets`, { labelSelector }),
    source("endpointslices", `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`, { labelSelector }),
    {
      path: events.path,
      // The namespace is often kube-system, so omit the events of unrelated objects.
      async read() {
        const { items } = (await events.read()) as { items: { involvedObject: { name?: string } }[] };
        return items.filter(({ involvedObject }) => /^(?:bulrush|calico-typha)/.test(involvedObject.name ?? ""));
      },
    },
  ];
}

/** The log of each container that has started, and of its previous run if it has restarted. */
export function logSources({ transport, namespace }: Installation, pod: V1Pod): DiagnosticSource[] {
  const containers = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  return containers.flatMap(({ name, restartCount, state }) =>
    [...(state?.waiting === undefined ? [false] : []), ...(restartCount > 0 ? [true] : [])].map((previous) => ({
      path: `logs/${podName(pod)}/${name}${previous ? ".previous" : ""}.log`,
      read() {
        const response = transport.open({
          op: "Read log",
          path: `/api/v1/namespaces/${namespace}/pods/${podName(pod)}/log`,
          query: { container: name, previous: String(previous), ...LOG_LIMITS },
          timeoutMs: TIMEOUT_MS,
        });
        const log = response.then(({ body }) => text(body));
        return request(`read the log of pod ${podName(pod)}`, log);
      },
    })),
  );
}

export function nodeSources(installation: Installation, node: string): DiagnosticSource[] {
  const path = `/api/v1/nodes/${encodeURIComponent(node)}`;
  const object: DiagnosticSource = {
    path: `nodes/${node}/node.json`,
    read: () => request(`get Node ${node}`, installation.transport.fetch({ op: "Get", path, timeoutMs: TIMEOUT_MS })),
  };
  const reports = ["drift", "endpoints", "counters"].map((command) => ({
    path: `nodes/${node}/${command}.json`,
    async read() {
      const output = { stdout: "", stderr: "" };
      const code = await runInAgentPod(installation, node, ["debug", command, "-o", "json"], async (stream, text) => {
        if ((output[stream] += text).length > MAX_REPORT_CHARACTERS) throw inputError("The report is too large");
      });
      if (code !== 0) throw inputError(`bulrushctl debug ${command} exited with ${code}: ${output.stderr.trim()}`);
      return JSON.parse(output.stdout) as unknown;
    },
  }));
  return [object, ...reports];
}

/** Orders the nodes of agent pods: first those that a problem names, then those whose agent is not ready. */
export function nodesByUrgency(pods: readonly V1Pod[], subjects: ReadonlySet<string>): string[] {
  const rank = (pod: V1Pod): number => (subjects.has(nodeOf(pod)) ? 0 : isReady(pod) ? 2 : 1);
  return [...new Set(pods.toSorted((a, b) => rank(a) - rank(b)).map(nodeOf))];
}
