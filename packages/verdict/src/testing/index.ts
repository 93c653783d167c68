export { randomFlow } from "./random-flow.ts";
