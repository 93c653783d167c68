export { allow, cnp, gnp, np, pool, set, V3 } from "../lint/testing/manifests.ts";
