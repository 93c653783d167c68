/** Project-specific oxlint rules. */

const VARIADIC = new Set([
  "push",
  "unshift",
  "splice",
  "concat",
  "min",
  "max",
  "assign",
  "fromCharCode",
  "fromCodePoint",
]);

const noSpreadArguments = {
  create: (context) => ({
    CallExpression(node) {
      if (!VARIADIC.has(node.callee.property?.name)) return;
      if (!node.arguments.some(({ type }) => type === "SpreadElement")) return;
      const message = "Spreading a long list overflows the stack. Use pushAll, minOf or maxOf from @bulrush/base.";
      context.report({ node, message });
    },
  }),
};

/** @public Loaded by oxlint through `jsPlugins` in .oxlintrc.json. */
export default { meta: { name: "bulrush" }, rules: { "no-spread-arguments": noSpreadArguments } };
