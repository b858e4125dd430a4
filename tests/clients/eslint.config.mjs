// The rules for the TypeScript library and for the JavaScript under tests/. test_typescript_lint.py applies them.
import tseslint from "typescript-eslint";

export default tseslint.configs.recommended;
