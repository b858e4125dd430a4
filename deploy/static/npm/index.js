"use strict";
/* eslint-disable @typescript-eslint/no-require-imports -- Both require() and import can load a CommonJS module. */
const { existsSync } = require("node:fs");
const { join } = require("node:path");

const system = `${process.platform}-${process.arch}`;
const program = join(__dirname, system, "coordd");

if (existsSync(program)) {
  exports.binary = program;
} else {
  // Loading the module must succeed, so that a project can use a container on this machine.
  Reflect.defineProperty(exports, "binary", {
    get() {
      throw new Error(`coordd-server has no program for ${system}; run coordd in a container, and set COORDD_SANDBOX_URL for tests`);
    },
  });
}
