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

/** Returns whether an assignment exchanges two values, as in `[a, b] = [b, a]`. */
function isSwap(target, value, sourceCode) {
  const textsOf = ({ elements }) => elements.map((element) => element && sourceCode.getText(element));
  return target.elements.length === 2 && textsOf(target).join() === textsOf(value).toReversed().join();
}

const noTupleAssignment = {
  create(context) {
    const check = (node, target, value) => {
      if (target.type !== "ArrayPattern" || value?.type !== "ArrayExpression") return;
      if (value.elements.some((element) => element?.type === "SpreadElement")) return;
      if (!isSwap(target, value, context.sourceCode))
        context.report({ node, message: "Assign one value per statement." });
    };
    return {
      VariableDeclarator: (node) => check(node, node.id, node.init),
      AssignmentExpression: (node) => check(node, node.left, node.right),
    };
  },
};

const declaredReturnType = {
  create(context) {
    const check = (name, definition) => {
      if (!definition.returnType) context.report({ node: name, message: "Declare the return type." });
    };
    return {
      FunctionDeclaration: (node) => check(node.id ?? node, node),
      MethodDefinition(node) {
        if (node.kind === "method" || node.kind === "get") check(node.key, node.value);
      },
    };
  },
};

/** @public Loaded by oxlint through `jsPlugins` in .oxlintrc.json. */
export default {
  meta: { name: "bulrush" },
  rules: {
    "no-spread-arguments": noSpreadArguments,
    "no-tuple-assignment": noTupleAssignment,
    "declared-return-type": declaredReturnType,
  },
};
