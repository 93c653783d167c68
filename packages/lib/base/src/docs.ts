/**
 * Messages cite pages of the documentation, but where a reader can open a page depends on how the program was built.
 * This module has no imports, because the console runs code that uses it in a browser.
 */

/**
 * scripts/bundle.ts defines this constant, so it does not exist in a clone. `url` is the address of a release's `docs`
 * directory, or empty. `isIncluded` is true if the bundle has a copy of that directory.
 */
declare const BUNDLED_DOCS: { readonly url: string; readonly isIncluded: boolean } | undefined;

/** Returns the URL or the absolute path of the `docs` directory, if the program has one. */
function docsLocation(): string | undefined {
  // A browser has no directory.
  const directory = import.meta.dirname as string | undefined;
  if (typeof BUNDLED_DOCS === "undefined") return directory?.replace(/(.*)\/packages\/lib\/base\/.*/, "$1/docs");
  if (BUNDLED_DOCS.url !== "") return BUNDLED_DOCS.url;
  return BUNDLED_DOCS.isIncluded ? directory?.replace(/\/lib$/, "/docs") : undefined;
}

/**
 * Returns the text with which a message cites `page`, such as "how-to/storage.md#change-the-storage".
 *
 * A release gives the URL of the page at its tag. A clone, and an archive or package that was built without a URL, give
 * the path of the file. An image that was built from a clone has neither, so it refers the reader to that clone.
 * The chart's template `bulrush.docsLink` does the same for Helm's messages.
 */
export function docsLink(page: string): string {
  const location = docsLocation();
  return location === undefined ? `docs/${page} in the Bulrush repository` : `${location}/${page}`;
}
