export { loadTyphaConfig, RANDOM_PORT } from "./config/load-typha-config.ts";
export { TYPHA_TABLE } from "./config/typha-table.ts";
export { createTypha, type Typha } from "./create-typha.ts";
