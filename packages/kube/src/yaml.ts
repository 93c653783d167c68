export { readYamlDocument, readYamlDocuments, type YamlDocument } from "./yaml/read.ts";
export { formatInlineYaml, formatYaml } from "./yaml/schema.ts";
