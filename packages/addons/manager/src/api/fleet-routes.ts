/** Forwards Typha's views to the console, which must learn within seconds that no Typha responds. */
import { type Clock, messageOf, withTimeout } from "@bulrush/base";
import { ROUTES } from "@bulrush/proto/admin";
import { type HttpApp, httpError } from "@bulrush/server-runtime";
import type { TyphaLink } from "../typha/typha-link.ts";

/** A replica may itself wait 9 s for the others. */
const TYPHA_TIMEOUT_MS = 10_000;
/** How long the preferred replica is the only one asked. */
const HEAD_START_MS = 2000;

export function addFleetViews(app: HttpApp, typha: TyphaLink | undefined, clock: Clock): void {
  const read = typha && fleetReader(typha, clock);
  for (const { url } of [ROUTES.fleet, ROUTES.fleetState, ROUTES.fleetClients, ROUTES.fleetScope, ROUTES.caches])
    app.get(url, async (request, reply) => {
      if (read === undefined) throw httpError(404, "This manager reads the datastore itself, and knows no Typha");
      const { search } = new URL(request.url, "http://manager");
      return read(url + search).catch((error: unknown) => reply.code(502).send({ error: messageOf(error) }));
    });
}

/**
 * Returns a function that reads a path from any replica, within 12 s however many hang. It keeps to one replica while
 * that responds, because the caches differ between replicas.
 */
export function fleetReader(
  link: Pick<TyphaLink, "urls" | "request">,
  clock: Clock,
): (path: string) => Promise<unknown> {
  let preferred: string | undefined;
  return async (path) => {
    const urls = await link.urls();
    const firstUrl = urls.find((url) => url === preferred) ?? urls[0];
    if (firstUrl === undefined) throw new Error("No Typha is ready");
    const ask = async (url: string): Promise<{ url: string; view: unknown }> => ({
      url,
      view: await link.request(url, path, TYPHA_TIMEOUT_MS),
    });
    const first = ask(firstUrl);
    const answer = await withTimeout(clock, HEAD_START_MS, () => first).catch(() => {
      const others = urls.filter((url) => url !== firstUrl).map(ask);
      // If all fail, the first replica's error stands for them.
      return Promise.any([first, ...others]).catch(() => first);
    });
    preferred = answer.url;
    return answer.view;
  };
}
