import type { CatalogEntry } from "./catalog-entry.ts";
import { CATALOG_MATCHES } from "./catalog-matches.ts";
import { CATALOG_STATEMENTS } from "./catalog-statements.ts";

/** Test rules for statements, operands and comparisons. `catalogTable` defines the sets and maps that they use. */
export const RULE_CATALOG: readonly CatalogEntry[] = [...CATALOG_MATCHES, ...CATALOG_STATEMENTS];
