// ESLint's recommended rules, for scripts that run in a browser or in Node.js. A script that uses
// names from another script of its page declares them in a "global" comment.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
  { files: ["**/*.js"], languageOptions: { sourceType: "script" } },
  // These scripts are the bodies of async functions, and only a module may use `await` like that.
  { files: ["**/tests/play/*.js"], languageOptions: { sourceType: "module" } },
];
