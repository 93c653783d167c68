import { once } from "node:events";
import { connect, createServer, type ListenOptions, type NetConnectOpts, type Server } from "node:net";

/**
 * Forwards each connection to the address that `target` returns, or closes it if there is none. The relay does not keep
 * the process alive. Rejects if it cannot listen.
 */
export async function startRelay(listen: ListenOptions, target: () => NetConnectOpts | undefined): Promise<Server> {
  const server = createServer({ noDelay: true }, (client) => {
    const address = target();
    if (address === undefined) return void client.destroy();
    const upstream = connect({ ...address, noDelay: true });
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      from.pipe(to);
      from.on("error", () => to.destroy()).unref();
    }
  });
  await once(server.listen(listen).unref(), "listening");
  return server;
}
