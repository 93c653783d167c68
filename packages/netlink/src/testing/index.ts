/** Test helpers, exported as `@bulrush/netlink/testing`. Not for production code. */
export { FakeWireguard, wireguardPublicKey } from "./fake-wireguard.ts";
export { fuzzReader } from "./fuzz.ts";
export { withNetworkNamespace } from "./namespace.ts";
export { openPacketSocket } from "./packet-socket.ts";
export type { RouteScope } from "../route/address.ts";
export type { LinkChange, PlainLink } from "../route/link.ts";
export type { VxlanInfo } from "../route/link.ts";
export { bindFd, closeFd, openSocketFd, SOCKET } from "../system/socket-fd.ts";
