export { findKubectlDifference } from "./yaml/kubectl-difference.ts";
export { readYamlDocument, readYamlDocuments, type YamlDocument } from "./yaml/read.ts";
export { formatCompactYaml, formatYaml, type YamlBlock } from "./yaml/schema.ts";
