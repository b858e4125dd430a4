// Finds and runs the coordd program for the test fixture.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { deadline } from "./time.js";

const START_LIMIT = 60_000;
const ADVICE = "install coordd-server, put coordd on the PATH, set COORD_BINARY to its path, or set COORDD_SANDBOX_URL";

export interface Program {
  url: string;
  /** Ends the node and deletes its data. */
  end(): Promise<void>;
}

/** The package is a dependency of the project under test, and not of this library. */
function packagedBinary(): string | undefined {
  const load = createRequire(resolve("package.json"));
  try {
    load.resolve("coordd-server");
  } catch {
    return undefined;
  }
  return load("coordd-server").binary;
}

/** Runs a sandbox, and returns when it is ready. */
export async function startProgram(chosen: string | undefined): Promise<Program> {
  const binary = chosen || process.env.COORD_BINARY || packagedBinary() || "coordd";
  const directory = mkdtempSync(join(tmpdir(), "coordd-test-"));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("COORDD_")));
  const args = ["sandbox", "--listen", "127.0.0.1:0", "--log-format", "json"];
  env.COORDD_SANDBOX_FIXTURE = "1"; // If this process is killed, the sandbox exits and deletes the directory.
  const child = spawn(binary, args, { env: { ...env, TMPDIR: directory }, stdio: ["pipe", "ignore", "pipe"] });
  const handles = [child, child.stdin as Socket, child.stderr as Socket];
  const closed = new Promise<undefined>((resolve) => child.once("close", () => resolve(undefined)));
  const remove = () => {
    if (child.pid) child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  };
  const end = async () => {
    process.off("exit", remove);
    for (const handle of handles) handle.ref();
    remove();
    await closed;
  };
  process.once("exit", remove);
  let problem = "it did not become ready";
  child.on("error", (error) => (problem = error.message));
  const ready = new Promise<string>((resolve) => createInterface({ input: child.stderr }).on("line", (line) => {
    problem = line;
    if (line.includes('"fact":"ready"')) resolve(JSON.parse(line).listen);
  }));
  const address = await Promise.race([ready, closed]).finally(deadline(START_LIMIT, remove));
  if (!address) {
    await end();
    throw new Error(`cannot start ${binary}: ${problem}; ${ADVICE}`);
  }
  for (const handle of handles) handle.unref(); // A test that forgets to stop the node still ends.
  return { url: `http://${address}`, end };
}
