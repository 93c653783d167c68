/** What tests of this and other packages share: `@bulrush/netlink/testing`. Not for programs. */
export { FakeWireguard, wireguardPublicKey } from "./fake-wireguard.ts";
export { fuzzReader } from "./fuzz.ts";
