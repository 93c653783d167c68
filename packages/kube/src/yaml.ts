export { documentValue } from "./yaml/document-value.ts";
export { readYamlDocument, readYamlDocuments, type YamlDocument } from "./yaml/read.ts";
export { formatYaml } from "./yaml/schema.ts";
