export type { CommandIo, Output } from "./cli/io.ts";
export { main } from "./main.ts";
