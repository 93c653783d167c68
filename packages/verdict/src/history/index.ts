/** The entry point `@bulrush/verdict/history`, which names the addresses of recorded flows. */
export { AddressHistory } from "./address-history.ts";
