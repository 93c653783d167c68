import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { ROUTES, TENANT_PREFIX } from "@bulrush/proto/admin";
import open from "open";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parsePortOption } from "../cli/option-values.ts";
import { isForbidden } from "../cluster/access.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError } from "../errors.ts";
import { ADMIN_OPTIONS, anyManager } from "../fleet/admin-client.ts";
import { noAccessError, tenantClient } from "../fleet/tenant-client.ts";
import { type ConsoleSource, startConsoleProxy } from "./console-proxy.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export const consoleCommand: Command = {
  usage: ["console [-n NAMESPACE] [--port PORT] [--no-browser]"],
  description: [
    "Serve the web console on this machine's loopback interface and open it in a browser, already signed in. Runs until interrupted. If its manager stops, it continues with another replica.",
    "If you may not use the admin API, the console shows one namespace: that of -n, or else of your context.",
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
    const manager = await connect(args, io);
    const page = await manager.open("/");
    await buffer(page);
    if (page.statusCode !== 200) throw inputError(`${manager.url} serves no console. Set its MANAGER_CONSOLEDIR.`);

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

/** Returns the admin API, or else a tenant's view. It tries each, to report a missing right here and not in the browser. */
async function connect(args: Arguments, io: CommandIo): Promise<ConsoleSource> {
  const admin = anyManager(args, io);
  try {
    await admin.get(ROUTES.managerStatus.url);
    return admin;
  } catch (error) {
    // A tenant's -n names its own namespace, where it may look for a manager but finds none.
    const mayBeTenant = isForbidden(error) || args.has("namespace");
    if (args.has("admin") || !mayBeTenant) throw error;
    const tenant = await tenantClient(await selectedNamespace(args, io), args, io);
    await tenant.fetch(TENANT_PREFIX + ROUTES.isolation.url).catch((cause: unknown) => {
      throw noAccessError(cause, error);
    });
    return tenant;
  }
}

/** Opens the URL through a private file, as Jupyter does, because every local user can read a browser's arguments. */
async function openBrowser(url: string, directory: string): Promise<void> {
  const file = join(directory, "console.html");
  await writeFile(file, `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">`, { mode: 0o600 });
  // Without a browser, the user opens the printed address.
  await open(pathToFileURL(file).href).catch(() => {});
}
