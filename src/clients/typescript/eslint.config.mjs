import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

const globals = ["AbortController", "AbortSignal", "Buffer", "URL", "console", "process"];
const builtIns = [
  "(Aggregate|Range|Syntax|Type)?Error", ".*Array", "ArrayBuffer", "Date", "Function", "Map",
  "Object", "Promise", "RegExp", "Set", "URL",
];

export default [
  { ignores: ["dist"] },
  js.configs.recommended,
  { languageOptions: { globals: Object.fromEntries(globals.map((name) => [name, "readonly"])) } },
  ...defineConfig({
    files: ["src/**/*.ts"],
    extends: [ts.configs.strictTypeChecked],
    languageOptions: { parserOptions: { project: true } },
    rules: {
      // The rule rejects `Promise.withResolvers<void>()`.
      "@typescript-eslint/no-invalid-void-type": "off",
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
      "no-restricted-syntax": ["error", {
        selector: `BinaryExpression[operator="instanceof"][right.name=/^(${builtIns.join("|")})$/]`,
        message: "This is false for a value from another realm, as in Jest. Use util.types.",
      }],
    },
  }),
  { rules: { eqeqeq: "error", "max-len": ["error", 100] } },
];
