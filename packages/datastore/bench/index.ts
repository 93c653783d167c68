export { pod, podAddress } from "./pod.ts";
