// Compiles the library into dist as ES modules, and into dist/cjs as CommonJS. npm runs this before it packs or links the folder.

import { execSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** @param {string} command */
const run = (command) => execSync(command, { stdio: "inherit" });
const tsc = join("node_modules", ".bin", "tsc");

/** Returns one script that runs a module of dist/cjs, and contains all modules of the library that it imports.
 * @param {string} entry @returns {string} */
function bundle(entry) {
  const paths = new Set([entry]);
  const modules = [];
  for (const path of paths) {
    const code = readFileSync(join("dist/cjs", path), "utf8").replace(/require\("(\.[^"]+)"\)/g, (_, imported) => {
      paths.add(imported);
      return `loadModule("${imported}")`;
    });
    modules.push(`"${path}"(exports) {\n${code.replace(/^ +/gm, "")}}`);
  }
  return `const modules = {${modules.join(",")}}, loaded = {};
    function loadModule(path) {
      if (!loaded[path]) modules[path](loaded[path] = {});
      return loaded[path];
    }
    loadModule("${entry}");`;
}

// `npm install FOLDER` does not install the development dependencies of that folder.
if (!existsSync(tsc)) run("npm install --prefix . --include=dev --ignore-scripts --no-package-lock --no-audit --no-fund");
rmSync("dist", { recursive: true, force: true });
run(tsc);
run(`${tsc} --module commonjs --moduleResolution bundler --verbatimModuleSyntax false --outDir dist/cjs`);
writeFileSync("dist/cjs/package.json", '{"type": "commonjs"}\n');
const source = JSON.stringify(bundle("standby_main.js"));
writeFileSync("dist/standby_source.js", `export const SOURCE = ${source};\n`);
writeFileSync("dist/cjs/standby_source.js", `exports.SOURCE = ${source};\n`);
