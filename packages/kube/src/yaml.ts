export { documentValue } from "./yaml/document-value.ts";
export { readYamlDocument, readYamlDocuments, type YamlDocument } from "./yaml/read.ts";
export { formatYaml, YAML_OPTIONS } from "./yaml/schema.ts";
