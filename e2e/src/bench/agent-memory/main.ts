import { readFileSync } from "node:fs";
import { join } from "node:path";
import { openRouteConnection } from "@bulrush/netlink";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";
import { fetchReadiness } from "../../harness/endpoints.ts";
import { Program } from "../../harness/program.ts";
import { customerStore, interfaceOf, LOCAL_HOST, LOCAL_PODS } from "./customer-store.ts";

/**
 * Measures an agent's memory in the current network namespace. Typha runs in this process, and the bundled agent runs
 * as a child with the options from deploy/docker/Dockerfile. Prints steady and peak RSS in bytes as a JSON line.
 */
const AGENT = process.argv[3] ?? "";
const READY_TIMEOUT_MS = 600_000;
const POLL_INTERVAL_MS = 1000;
/** Number of consecutive memory samples that must agree within STEADY_TOLERANCE for usage to count as steady. */
const STEADY_SAMPLES = 10;
const STEADY_TOLERANCE = 0.02;

const remotePods = Number(process.argv[2]);
const folder = tempDirectory();

const kernel = openRouteConnection();
kernel.write({ kind: "change-link", link: "lo", change: { up: true } });
for (let i = 0; i < LOCAL_PODS; i++) {
  kernel.write({ kind: "add-veth", veth: { name: interfaceOf(i), up: true, peer: { name: `peer${i}` } } });
  kernel.write({ kind: "change-link", link: `peer${i}`, change: { up: true } });
}
kernel.close();

const { port } = await startTestTypha({ openDatastore: () => Promise.resolve(customerStore(remotePods)) });
const agent = new Program(process.execPath, {
  args: [AGENT],
  logFile: join(folder, "agent.log"),
  env: {
    FELIX_FELIXHOSTNAME: LOCAL_HOST,
    FELIX_TYPHAADDR: `127.0.0.1:${port}`,
    FELIX_HEALTHENABLED: "true",
    FELIX_HEALTHHOST: "127.0.0.1",
    FELIX_LOGFILEPATH: "none",
    FELIX_STATEDIR: folder,
    FELIX_MTUFILE: "none",
    FELIX_ENDPOINTSTATUSPATHPREFIX: join(folder, "run"),
    FELIX_ADMINSOCKETPATH: "none",
  },
});
const options = { ...agent.whileRunning, timeoutMs: READY_TIMEOUT_MS, intervalMs: POLL_INTERVAL_MS };
await waitFor("the agent is ready", async () => (await fetchReadiness(9099)).ready, options);
const samples: number[] = [];
const isSteady = (): boolean => {
  samples.push(statusBytes("VmRSS"));
  const last = samples.slice(-STEADY_SAMPLES);
  const [low, high] = [Math.min(...last), Math.max(...last)];
  return samples.length >= STEADY_SAMPLES && high - low <= high * STEADY_TOLERANCE;
};
await waitFor("the agent's memory is steady", isSteady, options);
console.log(JSON.stringify({ resident: samples.at(-1), peak: statusBytes("VmHWM") }));
await agent.stop("SIGKILL");
process.exit(0);

function statusBytes(field: "VmRSS" | "VmHWM"): number {
  const text = readFileSync(`/proc/${agent.pid}/status`, "utf8");
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(text)?.[1] ?? Number.NaN) * 1024;
}
