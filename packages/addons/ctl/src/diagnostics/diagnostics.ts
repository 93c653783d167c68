import { createWriteStream } from "node:fs";
import { mkdir, mkdtempDisposable, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { messageOf, printable } from "@bulrush/base";
import pMap from "p-map";
import { create } from "tar";
import { programVersion } from "@bulrush/base/version";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { wholeNumber } from "../cli/option-values.ts";
import { AGENT_PODS, listPods, MANAGER_PODS } from "../cluster/installation.ts";
import { checkNodeName, nodeOf } from "../cluster/pods.ts";
import { inputError, usageError } from "../errors.ts";
import { ADMIN_OPTIONS, findTyphas, type Replicas } from "../fleet/admin-client.ts";
import { observeFleet } from "../fleet/observe-fleet.ts";
import { observeManager } from "../fleet/observe-manager.ts";
import { plainJson } from "../output/json.ts";
import { Redactor } from "./redactor.ts";
import {
  clusterSources,
  logSources,
  nodeSources,
  nodesByUrgency,
  type DiagnosticSource,
  settingsSource,
  typhaSources,
} from "./sources.ts";

/** Nodes selected for the archive unless `--max-nodes` is set. The rest are left out. */
const DEFAULT_MAX_NODES = 10;
const CONCURRENCY = 4;
/** Once the archive's contents exceed this size, sources not yet started are recorded as failed. */
const MAX_TOTAL_BYTES = 512 * 1024 * 1024;
const ROOT = "bulrush-diagnostics";

export const diagnostics: Command = {
  usage: ["diagnostics [FILE] [-n NAMESPACE] [--node NAME]... [--max-nodes N]"],
  description: [
    "Write a support bundle to FILE, a new .tar.gz archive (default: bulrush-diagnostics-TIME.tar.gz). It has the status of the fleet and the manager, size, versions and features in use, settings, pod specs, events and recent logs, and the drift, endpoints and counters of some nodes. Nodes with problems come first.",
    "The command reads no Secrets, and redacts keys, tokens and passwords. The archive does contain addresses and the names of nodes, pods and policies. Collection failures are listed in summary.json and do not affect the exit code.",
  ],
  hasPositionals: true,
  options: [
    { name: "node", value: "NAME", doc: "Include this node instead of selecting nodes. Can be repeated." },
    { name: "max-nodes", value: "N", doc: `Number of nodes to select. Default: ${DEFAULT_MAX_NODES}.` },
    ...ADMIN_OPTIONS,
  ],
  examples: [
    { description: "Write a support bundle", command: "bulrushctl diagnostics" },
    { description: "Include only one node", command: "bulrushctl diagnostics bundle.tar.gz --node node-1" },
  ],
  async run(args, io) {
    const createdAt = new Date().toISOString();
    const [file = `${ROOT}-${createdAt.replaceAll(/[-:]|\.\d+/g, "")}.tar.gz`, extra] = args.positionals;
    if (extra !== undefined) throw usageError(`Unexpected argument "${extra}"`);
    const maxNodes = wholeNumber(args, "max-nodes", 0, DEFAULT_MAX_NODES);
    for (const node of args.all("node")) checkNodeName(node);
    const typhas = await findTyphas(args, io);
    await writeFile(file, "", { flag: "wx", mode: 0o600 }).catch((error: unknown) => {
      throw inputError(`Cannot create ${file}: ${messageOf(error)}`, error);
    });
    await using directory = await mkdtempDisposable(join(tmpdir(), "bulrushctl-"));
    try {
      const bundle = new Bundle(join(directory.path, ROOT), io);
      const nodes = await collect(bundle, typhas, maxNodes, args, io);
      const { failures } = bundle;
      const summary = { createdAt, bulrushctl: programVersion(), runtime: process.version, nodes, failures };
      await bundle.write("summary.json", summary);
      await pipeline(create({ cwd: directory.path, gzip: true, portable: true }, [ROOT]), createWriteStream(file));
      const missing = failures.length === 0 ? "" : `; ${failures.length} could not be collected (see summary.json)`;
      await io.out.write(`Wrote ${file} with ${bundle.files} files${missing}\n`);
      return 0;
    } catch (error) {
      await rm(file, { force: true });
      throw error;
    }
  },
};

/** Adds every source to the bundle. Returns the names of the included nodes. */
async function collect(
  bundle: Bundle,
  typhas: Replicas,
  maxNodes: number,
  args: Arguments,
  io: CommandIo,
): Promise<readonly string[]> {
  const { admins, installation } = typhas;
  const status = (await observeFleet(typhas, args, io)).view;
  const sources = [
    { path: "status.json", read: async () => status },
    { path: "manager.json", read: () => observeManager(installation, args, io) },
    settingsSource(io),
    ...admins.flatMap(typhaSources),
  ];
  if (installation === undefined) {
    await bundle.add(sources);
    return [];
  }
  const list = (item: string, labels: string) =>
    listPods(installation, labels).catch((error: unknown) => bundle.fail(item, error).then(() => []));
  const agents = await list("agent pods", AGENT_PODS);
  const managers = await list("manager pods", MANAGER_PODS);
  const subjects = new Set(status.problems.map(({ subject }) => subject));
  const nodes = args.has("node") ? args.all("node") : nodesByUrgency(agents, subjects).slice(0, maxNodes);
  const pods = [...typhas.pods, ...managers, ...agents.filter((pod) => nodes.includes(nodeOf(pod)))];
  // The pod specs come first, so that the credentials found in them are also removed from the logs.
  await bundle.write("kubernetes/pods.json", pods);
  await bundle.add([
    ...sources,
    ...clusterSources(installation),
    ...pods.flatMap((pod) => logSources(installation, pod)),
    ...nodes.flatMap((node) => nodeSources(installation, node)),
  ]);
  return nodes;
}

/** A directory of redacted files, with a record of what could not be collected. */
class Bundle {
  readonly failures: { readonly item: string; readonly error: string }[] = [];
  files = 0;
  readonly #directory: string;
  readonly #io: CommandIo;
  readonly #redactor = new Redactor();
  #bytes = 0;

  constructor(directory: string, io: CommandIo) {
    this.#directory = directory;
    this.#io = io;
  }

  async add(sources: readonly DiagnosticSource[]): Promise<void> {
    const addOne = async (source: DiagnosticSource, index: number): Promise<void> => {
      await this.#report(`[${index + 1}/${sources.length}] ${source.path}`);
      try {
        if (this.#bytes > MAX_TOTAL_BYTES) throw new Error("The archive has reached its size limit");
        await this.write(source.path, await source.read());
      } catch (error) {
        await this.fail(source.path, error);
      }
    };
    await pMap(sources, addOne, { concurrency: CONCURRENCY });
  }

  async write(path: string, content: unknown): Promise<void> {
    const text =
      typeof content === "string"
        ? this.#redactor.text(content)
        : `${JSON.stringify(this.#redactor.value(plainJson(content)), undefined, 2)}\n`;
    const file = join(this.#directory, path);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
    this.#bytes += Buffer.byteLength(text);
    this.files++;
  }

  async fail(item: string, error: unknown): Promise<void> {
    this.failures.push({ item, error: messageOf(error) });
    await this.#report(`warning: Skipped ${item}: ${messageOf(error)}`);
  }

  async #report(line: string): Promise<void> {
    await this.#io.err.write(`${printable(line)}\n`);
    await this.#io.err.flush();
  }
}
