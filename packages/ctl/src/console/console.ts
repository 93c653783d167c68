import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROUTES } from "@bulrush/proto/admin";
import open from "open";
import type { Command } from "../cli/command.ts";
import { parsePortOption } from "../cli/option-values.ts";
import { inputError } from "../errors.ts";
import { ADMIN_OPTIONS, anyManager } from "../fleet/admin-client.ts";
import { startConsoleProxy } from "./console-proxy.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export const consoleCommand: Command = {
  usage: ["console [-n NAMESPACE] [--port PORT] [--no-browser]"],
  description: [
    "Serve the web console on this machine's loopback interface and open it in a browser, already signed in. Runs until interrupted. If its manager stops, it continues with another replica.",
    "The printed address contains a session key that is valid until the command exits. Do not share it.",
  ],
  options: [
    { name: "port", value: "PORT", doc: "Local port. Default: any free port." },
    { name: "no-browser", doc: "Only print the address." },
    ...ADMIN_OPTIONS,
  ],
  examples: [
    { description: "Open the console of the current cluster", command: "bulrushctl console" },
    {
      description: "Serve it on a fixed port, for an SSH tunnel",
      command: "bulrushctl console --port 8080 --no-browser",
    },
  ],
  async run(args, io) {
    const port = parsePortOption(args.get("port") ?? "0");
    const manager = anyManager(args, io);
    // Report missing permissions here instead of in the browser.
    await manager.get(ROUTES.managerStatus.url);
    const { statusCode } = (await manager.open("/")).resume();
    if (statusCode !== 200) throw inputError(`${manager.url} serves no console. Set its MANAGER_CONSOLEDIR.`);

    const stopped = new Promise((resolve) => STOP_SIGNALS.forEach((signal) => process.once(signal, resolve)));
    const { server, signInUrl } = await startConsoleProxy(manager, port);
    try {
      await using directory = await mkdtempDisposable(join(tmpdir(), "bulrushctl-"));
      await io.err.write(`Serving the console of ${manager.url}. Press Ctrl-C to stop. Sign in at:\n`);
      await io.err.flush();
      await io.out.write(`${signInUrl}\n`);
      await io.out.flush();
      if (!args.has("no-browser")) await openBrowser(signInUrl, directory.path);
      await stopped;
      return 0;
    } finally {
      server.close().closeAllConnections();
    }
  },
};

/** Opens the URL through a private file, as Jupyter does, because every local user can read a browser's arguments. */
async function openBrowser(url: string, directory: string): Promise<void> {
  const file = join(directory, "console.html");
  await writeFile(file, `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">`, { mode: 0o600 });
  // Without a browser, the user opens the printed address.
  await open(pathToFileURL(file).href).catch(() => {});
}
