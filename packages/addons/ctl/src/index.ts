export type { Output, ProcessIo } from "./cli/io.ts";
export { main } from "./main.ts";
