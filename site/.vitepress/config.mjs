import { slug } from "github-slugger";
import { assertLinks, convertLink, REPOSITORY_URL, readSidebar, stagePages } from "./pages.mjs";

/** Makes Markdown that is written for GitHub render in the same way here. */
function likeGitHub(markdown) {
  markdown.core.ruler.after("inline", "repository-links", ({ tokens, env }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const name = { link_open: "href", image: "src" }[token.type];
      if (name) token.attrSet(name, convertLink(env.relativePath, token.attrGet(name), name === "src"));
    }
  });
  const { rules } = markdown.renderer;
  const { escapeHtml } = markdown.utils;
  // Without v-pre, Vue would evaluate the {{ }} of a Helm template.
  rules.code_inline = (tokens, index) => {
    const { content } = tokens[index];
    // Browsers would break an option after its leading hyphens.
    return `<code v-pre class="${content.length <= 25 ? "short" : ""}">${escapeHtml(content)}</code>`;
  };
  const { fence } = rules;
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === "mermaid"
      ? `<MermaidDiagram source="${escapeHtml(tokens[index].content)}" />`
      : fence(tokens, index, ...rest);
}

export default {
  title: "Bulrush",
  description: "Network policy for Kubernetes and Linux hosts",
  base: process.env.SITE_BASE,
  srcDir: stagePages(),
  outDir: "dist",
  markdown: { anchor: { slugify: slug }, attrs: { disable: true }, config: likeGitHub },
  // assertLinks replaces the built-in check.
  ignoreDeadLinks: true,
  buildEnd: ({ outDir }) => assertLinks(outDir),
  // The search index is one large chunk, which loads only when the search opens.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    sidebar: readSidebar(),
    outline: [2, 3],
    search: { provider: "local", options: { miniSearch: { searchOptions: { combineWith: "AND" } } } },
    nav: [{ text: "Repository", link: REPOSITORY_URL }],
    externalLinkIcon: true,
  },
};
