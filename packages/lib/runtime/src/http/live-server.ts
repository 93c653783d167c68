import { isDeepStrictEqual } from "node:util";
import type { HttpServerHandle } from "./server.ts";

/** An HTTP server that restarts when its settings change. */
export interface LiveServer<S> {
  /** Closes the server and then starts a new server with `settings`. Does nothing if the settings are unchanged. */
  update(settings: S): void;
  /** Closes the server. Later updates are ignored. */
  close(): Promise<void>;
}

/**
 * Creates a reconfigurable server, which starts at the first `update`. `create` returns undefined if the settings
 * disable the server.
 */
export function liveServer<S>(create: (settings: S) => HttpServerHandle | undefined): LiveServer<S> {
  let desired: { readonly settings: S } | undefined;
  let server: HttpServerHandle | undefined;
  let closed = false;
  let pendingRestart: Promise<void> = Promise.resolve();
  const closeServer = async (): Promise<void> => {
    const old = server;
    server = undefined;
    await old?.close();
  };
  return {
    update(settings) {
      if (closed || (desired !== undefined && isDeepStrictEqual(desired.settings, settings))) return;
      desired = { settings };
      pendingRestart = pendingRestart.then(closeServer).then(() => {
        // Another update or close() may have been called while the old server was closing.
        if (!closed && desired?.settings === settings) server = create(settings);
      });
    },
    async close() {
      closed = true;
      await pendingRestart;
      await closeServer();
    },
  };
}
