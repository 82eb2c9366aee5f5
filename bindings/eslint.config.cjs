// For the dashboard's scripts, which browsers run as they are, and the programs for Node.js; tests/lint.sh finds the modules.
// The paths begin at the top of the checkout, where that script starts eslint.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  {
    files: ["gossip-command/static/*.js"],
    languageOptions: { globals: globals.browser, sourceType: "module" },
  },
  {
    files: ["examples/node/*.js", "tests/ffi/*.js", "bindings/*.cjs"],
    languageOptions: { globals: globals.node, sourceType: "commonjs" },
  },
];
