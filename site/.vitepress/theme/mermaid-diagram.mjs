import mermaidUrl from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";
import { useData } from "vitepress";
import { h, onMounted, ref, watch } from "vue";

let loading;
let nextId = 0;

/** Loads Mermaid when a page first needs it. The prebuilt script keeps its many dependencies out of the build. */
function loadMermaid() {
  return (loading ??= new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src: mermaidUrl, onload, onerror }));
  }));
}

/** Draws a diagram in the colors of the current theme. Shows its source until then. */
export const MermaidDiagram = {
  props: ["source"],
  setup(props) {
    const { isDark } = useData();
    const svg = ref("");
    async function draw() {
      await loadMermaid();
      window.mermaid.initialize({ startOnLoad: false, theme: isDark.value ? "dark" : "neutral" });
      svg.value = (await window.mermaid.render(`diagram-${nextId++}`, props.source)).svg;
    }
    onMounted(draw);
    watch(isDark, draw);
    return () =>
      svg.value ? h("div", { class: "diagram", innerHTML: svg.value }) : h("pre", { class: "diagram" }, props.source);
  },
};
