import { join } from "node:path";
import { execa } from "execa";
import { LOCAL_PODS } from "./customer-store.ts";
import { unshareCommand } from "../in-namespace.ts";
import type { Bench } from "../row.ts";
import { buildBundle } from "../../harness/bundle.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const MAIN: string = join(REPOSITORY, "e2e/src/bench/agent-memory/main.ts");

/** Number of remote endpoints in each benchmark case, and the agent's resident memory limit in MB. */
const CASES = [
  { remote: 1000, limit: 160 },
  { remote: 250_000, limit: 800 },
] as const;

const MEGABYTE = 1e6;

export const agentMemoryBench: Bench = {
  name: "agent-memory",
  summary: "resident memory of an agent with 200 local endpoints and 1,000 or 250,000 remote endpoints",
  async run({ quick, progress }, print) {
    progress("Building the agent");
    const agent = join(await buildBundle(), "lib/bulrush-agent.js");
    for (const { limit, remote } of quick ? CASES.slice(0, 1) : CASES) {
      progress(`${LOCAL_PODS} local and ${remote} remote endpoints`);
      const command = [
        ...unshareCommand(),
        process.execPath,
        "--conditions=bulrush-source",
        MAIN,
        String(remote),
        agent,
      ];
      const { stdout } = await execa("env", command);
      const { peak, resident } = JSON.parse(stdout) as { readonly peak: number; readonly resident: number };
      const row = { bench: "agent-memory", case: { local: LOCAL_PODS, remote }, unit: "MB" } as const;
      print({ ...row, metric: "resident memory", value: Math.round(resident / MEGABYTE), limit });
      print({ ...row, metric: "peak resident memory", value: Math.round(peak / MEGABYTE) });
    }
  },
};
