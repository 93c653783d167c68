import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { HttpApp } from "@bulrush/server-runtime";
import type { Logger } from "@bulrush/runtime";

const CONSOLE_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; worker-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache",
};

/** Serves the built console at `/`. */
export function addConsole(app: HttpApp, consoleDir: string, logger: Logger): void {
  if (consoleDir === "" || !existsSync(resolve(consoleDir, "index.html"))) {
    if (consoleDir !== "") logger.error("Console disabled: ConsoleDir has no index.html", { consoleDir });
    app.get("/", (_, reply) =>
      reply.code(404).send("Console not available. Set MANAGER_CONSOLEDIR to a built console.\n"),
    );
    return;
  }
  void app.register(import("@fastify/static"), {
    root: resolve(consoleDir),
    dotfiles: "ignore",
    cacheControl: false,
    setHeaders: (reply) => void reply.headers(CONSOLE_HEADERS),
  });
}
