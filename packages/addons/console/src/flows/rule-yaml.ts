import { Document, parseDocument, visit } from "yaml";

/** Restates a one-line rule as an item of a YAML list, in the block style of manifests. Import this module lazily. */
export function ruleYaml(line: string): string {
  const document = new Document([parseDocument(line).contents]);
  visit(document, {
    Collection(_, node) {
      node.flow = node.items.length === 0;
    },
  });
  return document.toString({ indentSeq: false, lineWidth: 0 });
}
