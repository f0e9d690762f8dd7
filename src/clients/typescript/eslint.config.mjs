import js from "@eslint/js";
import ts from "typescript-eslint";

const globals = ["AbortController", "AbortSignal", "Buffer", "URL", "console", "process"];

export default [
  { ignores: ["dist"] },
  js.configs.recommended,
  { languageOptions: { globals: Object.fromEntries(globals.map((name) => [name, "readonly"])) } },
  ...ts.config({
    files: ["src/**/*.ts"],
    extends: [ts.configs.strictTypeChecked],
    languageOptions: { parserOptions: { project: true } },
    rules: { "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }] },
  }),
  { rules: { eqeqeq: "error", "max-len": ["error", 100] } },
];
