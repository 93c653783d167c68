import type { FelixConfig } from "@bulrush/config";
import { startDataplaneWorker } from "@bulrush/dataplane";
import type { ModeComponents } from "./mode.ts";

/**
 * Returns the mode for a new host whose kernel lacks a required feature. It has no controllers or saved state, and its
 * dataplane never writes. The dataplane reports the problem, and asks for a restart once the kernel has the feature.
 */
export function reportOnlyMode({ Ipv6Support }: Pick<FelixConfig, "Ipv6Support">): () => ModeComponents {
  return () => ({
    // The next process chooses its mode from the local settings, so a FelixConfiguration must not cause a restart.
    startDataplane: (config, events) =>
      startDataplaneWorker({ config: { ...config, ipv6Support: Ipv6Support }, isReportOnly: true }, events),
    attach: () => ({ inspect: () => undefined }),
  });
}
