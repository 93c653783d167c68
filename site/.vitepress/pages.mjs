// Maps the repository's Markdown files, whose links are written for a code host, to pages of the site.
import { cpSync, existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const {
  GITHUB_SERVER_URL = "https://github.com",
  GITHUB_REPOSITORY = "OWNER/bulrush",
  GITHUB_SHA = "main",
} = process.env;
export const REPOSITORY_URL = `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}`;

/** The path in the site of each published file. */
const PUBLISHED = new Map(
  globSync(["docs/**/*.{md,png,svg}", "{DESIGN,SECURITY,CHANGELOG}.md"], { cwd: ROOT }).map((file) => [
    file,
    file.replace(/^docs\//, "").replace("README.md", "index.md"),
  ]),
);
const SOURCES = new Map([...PUBLISHED].map(([file, page]) => [page, file]));

/** Copies the published files below site/, from where the compiled pages can import Vue. Returns the directory. */
export function stagePages() {
  const directory = join(ROOT, "site/pages");
  rmSync(directory, { recursive: true, force: true });
  for (const [file, page] of PUBLISHED) cpSync(join(ROOT, file), join(directory, page));
  return directory;
}

/** Returns a group for each section of the table of contents, with the pages that the section links to. */
export function readSidebar() {
  const [, ...sections] = readFileSync(join(ROOT, "docs/contents.md"), "utf8").split(/^## /m);
  const groups = sections.map((section, index) => ({
    text: section.split("\n")[0],
    collapsed: index > 0,
    items: [...section.matchAll(/\[(.+?)\]\((.+?)\)/g)].flatMap(([, text, path]) => {
      const page = PUBLISHED.get(join("docs", path));
      return page === undefined ? [] : { text, link: `/${page}` };
    }),
  }));
  return [...groups, { text: "All pages", link: "/contents.md" }];
}

const links = [];

/** Converts a link or image address on `page`, and records it for `assertLinks`. */
export function convertLink(page, href, isImage) {
  if (/^[a-z]+:/.test(href)) return href;
  const source = SOURCES.get(page);
  const [path, hash = ""] = href.split("#");
  const file = path === "" ? source : join(dirname(source), decodeURI(path));
  links.push({ source, href, file, hash });
  const fragment = hash && `#${hash}`;
  if (path === "") return fragment;
  if (PUBLISHED.has(file) && (isImage || file.endsWith(".md")))
    return `./${relative(dirname(page), PUBLISHED.get(file))}${fragment}`;
  return `${REPOSITORY_URL}/${isImage ? "raw" : "blob"}/${GITHUB_SHA}/${file}${fragment}`;
}

/** Throws if a link names a missing file or heading. VitePress checks neither headings nor files outside the site. */
export function assertLinks(outDir) {
  const dead = links.filter(({ file, hash }) => {
    if (hash === "" || !PUBLISHED.has(file)) return !existsSync(join(ROOT, file));
    const html = readFileSync(join(outDir, PUBLISHED.get(file).replace(/\.md$/, ".html")), "utf8");
    return !html.includes(` id="${decodeURI(hash)}"`);
  });
  const lines = new Set(dead.map(({ source, href }) => `${source}: ${href}`));
  if (lines.size > 0) throw new Error(`Dead links:\n${[...lines].join("\n")}`);
}
