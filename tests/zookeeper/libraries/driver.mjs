// The driver of node-zookeeper-client, which NODE_PATH locates; see README.md.
import { createRequire } from "node:module";
import process from "node:process";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

const zookeeper = createRequire(import.meta.url)("node-zookeeper-client");
const client = zookeeper.createClient(process.argv[2], { sessionTimeout: Number(process.argv[3]) });
const print = (line) => process.stdout.write(`${line}\n`);
const call = (method, ...parameters) => promisify(client[method]).apply(client, parameters);

for (const state of ["connected", "disconnected", "expired"]) client.on(state, () => print(`state ${state}`));
client.connect();
for await (const line of createInterface({ input: process.stdin })) {
  const [command, path] = line.split(" ");
  let reply = "ok";
  if (command === "create") reply = await call("create", path, zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL);
  else if (command === "delete") await call("remove", path);
  else await call("getData", path, (event) => print(`event ${event.type} ${event.path}`));
  print(`reply ${reply}`);
}
client.close();
