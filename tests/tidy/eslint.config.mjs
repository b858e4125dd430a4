// The rules for all JavaScript and TypeScript, with more for the console. lint_toolchains.py applies them.
import tseslint from "typescript-eslint";

const CORE_RULES = [
  "array-callback-return", "eqeqeq", "no-cond-assign", "no-constant-binary-expression", "no-dupe-else-if", "no-dupe-keys", "no-duplicate-imports",
  "no-empty", "no-eval", "no-fallthrough", "no-implied-eval", "no-self-compare", "no-unreachable", "no-unsafe-finally",
  "no-unsafe-optional-chaining", "no-useless-escape", "no-var", "prefer-const", "use-isnan", "valid-typeof",
];

export default [
  ...tseslint.configs.recommended,
  {
    files: ["api/console/**/*.js", "tests/console/**/*.js"],
    rules: { ...Object.fromEntries(CORE_RULES.map((rule) => [rule, "error"])), "max-lines-per-function": ["error", 70] },
  },
];
