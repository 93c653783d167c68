import { pushAll } from "@bulrush/base";
import { NETLINK_NETFILTER, openMonitor } from "@bulrush/netlink";
import { NFT_GROUP } from "../wire/message-type.ts";
import { ChangeReader } from "./change-reader.ts";
import type { NftChange, NftWatch, NftWatchOptions } from "./nft-watch.ts";

/** Opens an {@link NftWatch} in the current network namespace. It occupies one libuv pool thread until closed. */
export function openNftWatch(options: NftWatchOptions): NftWatch {
  const reader = new ChangeReader();
  let changes: NftChange[] = [];
  const monitor = openMonitor({
    protocol: NETLINK_NETFILTER,
    groups: 1 << (NFT_GROUP - 1),
    onDatagram: (datagram) => {
      pushAll(changes, reader.read(datagram));
    },
    onBurst(lost) {
      const burst = changes;
      changes = [];
      for (const change of burst) if (!monitor.isClosing) options.onChange(change);
      if (!lost) return;
      reader.reset();
      if (!monitor.isClosing) options.onLost();
    },
    onError: options.onError,
  });
  return {
    pause: () => void monitor.setMember(NFT_GROUP, false),
    resume: () => void monitor.setMember(NFT_GROUP, true),
    close: () => monitor.close(),
  };
}
