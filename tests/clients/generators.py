"""Generates a client from openapi.json in a folder, and returns the command of a program that uses it.

Each program gets a URL, an access token and a name. It takes the lock of that name, reads the error of a second attempt,
reads and lists the keys below that name, runs a transaction, and runs a task of that queue. It prints what it has seen."""

import os
import subprocess
import sys
from pathlib import Path

from tests.support import java, pip
from tests.support.cache import CACHE, once
from tests.zookeeper.jars import SETTINGS

OPENAPI_GENERATOR = "7.16.0"
# It needs an older httpx than constraints.txt has.
PYTHON_GENERATOR = """
openapi-python-client==0.29.1 annotated-doc==0.0.7 annotated-types==0.9.0 anyio==4.17.0 attrs==26.2.0
certifi==2026.10.19.post1 h11==0.16.0 httpcore==1.0.9 httpx==0.28.1 idna==3.22 Jinja2==3.1.6 markdown-it-py==4.4.0
MarkupSafe==3.0.4 mdurl==0.1.2 pydantic==2.14.4 pydantic_core==2.50.5 Pygments==2.21.1 rich==15.0.0 ruamel.yaml==0.19.1
shellingham==1.5.4 typer==0.27.3 typing-inspection==0.4.5 typing_extensions==4.16.0
"""
# The hooks only format the code, and the prefixes only lengthen names.
PYTHON_SETTINGS = '{"post_hooks": [], "use_path_prefixes_for_title_model_names": false}'

PYTHON = """
import sys
from client import AuthenticatedClient, models
from client.api.kv import kv_get, kv_list
from client.api.lock import lock_acquire
from client.api.queue import queue_claim, queue_complete, queue_enqueue
from client.api.txn import txn

url, secret, name = sys.argv[1:]
client = AuthenticatedClient(url, secret)
request = models.LockAcquireRequest(ttl="1h", owner=name)
print(lock_acquire.sync(name, client=client, body=request).token)
error = lock_acquire.sync(name, client=client, body=models.LockAcquireRequest(ttl="1h"))
print(error.code, error.holder.owner)
print(kv_get.sync(f"{name}/a", client=client).payload.read().decode())
text, binary = kv_list.sync(client=client, prefix=f"{name}/").keys
print(text.key, text.value, binary.value["base64"])
txn.sync(client=client, body=models.TxnRequest.from_dict({"then": [{"op": "kv.put", "key": name, "value": "written"}]}))
queue_enqueue.sync(name, client=client, body=models.QueueEnqueueRequest(payload={"n": 20}))
task, = queue_claim.sync(name, client=client, body=models.QueueClaimRequest(wait="30s")).tasks
queue_complete.sync(name, task.id, client=client, body=models.QueueCompleteRequest(task.token, task.payload["n"] + 1))
"""

PHP = r"""<?php
use OpenAPI\Client\{Api, ApiException, Configuration, Model};

require 'GuzzleHttp/autoload.php';
spl_autoload_register(function ($class) {
    if (str_starts_with($class, 'OpenAPI\\Client\\')) require 'client/lib/' . strtr(substr($class, 15), '\\', '/') . '.php';
});
[, $url, $secret, $name] = $argv;
$config = (new Configuration())->setHost($url)->setAccessToken($secret);
[$locks, $keys, $queues] = [new Api\LockApi(null, $config), new Api\KvApi(null, $config), new Api\QueueApi(null, $config)];
$request = new Model\LockAcquireRequest(['ttl' => '1h', 'owner' => $name]);
echo $locks->lockAcquire($name, lock_acquire_request: $request)->getToken(), "\n";
try {
    $locks->lockAcquire($name, lock_acquire_request: new Model\LockAcquireRequest(['ttl' => '1h']));
} catch (ApiException $exception) {
    $error = $exception->getResponseObject();
    echo $error->getCode(), ' ', $error->getHolder()->getOwner(), "\n";
}
echo $keys->kvGet("$name/a")->fread(100), "\n";
[$text, $binary] = $keys->kvList(prefix: "$name/")->getKeys();
echo $text->getKey(), ' ', $text->getValue(), ' ', ((array)$binary->getValue())['base64'], "\n";
$put = ['op' => 'kv.put', 'key' => $name, 'value' => 'written'];
(new Api\TxnApi(null, $config))->txn(txn_request: new Model\TxnRequest(['then' => [$put]]));
$queues->queueEnqueue($name, queue_enqueue_request: new Model\QueueEnqueueRequest(['payload' => ['n' => 20]]));
[$task] = $queues->queueClaim($name, queue_claim_request: new Model\QueueClaimRequest(['wait' => '30s']))->getTasks();
$result = ['token' => $task->getToken(), 'result' => ((array)$task->getPayload())['n'] + 1];
$queues->queueComplete($name, $task->getId(), new Model\QueueCompleteRequest($result));
"""

RUST = r"""
use openapi::apis::{configuration::Configuration, kv_api, lock_api, queue_api, txn_api, Error};
use openapi::models::*;
use serde_json::{from_value, json};

async fn run(config: &Configuration, name: &str) -> Result<(), Box<dyn std::error::Error>> {
    let request = LockAcquireRequest { ttl: Some("1h".into()), owner: Some(name.into()), ..Default::default() };
    println!("{}", lock_api::lock_acquire(config, name, request, None, None, None).await?.token);
    let request = LockAcquireRequest { ttl: Some("1h".into()), ..Default::default() };
    if let Err(Error::ResponseError(response)) = lock_api::lock_acquire(config, name, request, None, None, None).await {
        let error: LockAcquireError = serde_json::from_str(&response.content)?;
        println!("{} {}", error.code, error.holder.unwrap().unwrap().owner);
    }
    println!("{}", kv_api::kv_get(config, &format!("{name}/a"), GET).await?.text().await?);
    let keys = kv_api::kv_list(config, Some(&format!("{name}/")), LIST).await?.keys;
    let (text, binary) = (json!(keys[0]), json!(keys[1]));
    println!("{}", [&text["key"], &text["value"], &binary["value"]["base64"]].map(|each| each.as_str().unwrap()).join(" "));
    let request = from_value(json!({"then": [{"op": "kv.put", "key": name, "value": "written"}]}))?;
    txn_api::txn(config, request, None, None).await?;
    let request = QueueEnqueueRequest { payload: Some(Some(json!({"n": 20}))), ..Default::default() };
    queue_api::queue_enqueue(config, name, request, None, None).await?;
    let request = QueueClaimRequest { wait: Some("30s".into()), ..Default::default() };
    let task = queue_api::queue_claim(config, name, request, None, None, None).await?.tasks.remove(0);
    let result = json!(task.payload.unwrap()["n"].as_i64().unwrap() + 1);
    let request = QueueCompleteRequest { token: task.token, result: Some(Some(result)), ..Default::default() };
    queue_api::queue_complete(config, name, &task.id, request, None, None).await?;
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let words: Vec<String> = std::env::args().collect();
    let config = Configuration { base_path: words[1].clone(), bearer_access_token: Some(words[2].clone()), ..Default::default() };
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run(&config, &words[3]))
}
""".replace("GET", ", ".join(["None"] * 7)).replace("LIST", ", ".join(["None"] * 15))

# The generated manifest asks for newer crates than Debian has. Debian also lacks serde_with, so the test supplies the two
# functions of it that the generated code calls.
RUST_FILES = {
    "src/main.rs": RUST,
    ".cargo/config.toml": """
[source]
crates-io = { replace-with = "debian" }
debian = { directory = "/usr/share/cargo/registry" }
""",
    "Cargo.toml": """
package = { name = "openapi", version = "1.0.0", edition = "2021" }
profile.dev = { debug = false, incremental = false }

[dependencies]
reqwest = { version = "0.11", default-features = false, features = ["json", "multipart", "stream"] }
serde = { version = "1", features = ["derive"] }
serde_json = "1"
serde_repr = "0.1"
serde_with = { path = "serde_with" }
tokio = { version = "1", features = ["fs", "rt"] }
tokio-util = { version = "0.7", features = ["codec"] }
url = "2"
""",
    "serde_with/Cargo.toml": """
package = { name = "serde_with", version = "1.0.0", edition = "2021" }
dependencies = { serde = "1" }
""",
    "serde_with/src/lib.rs": """
pub mod rust { pub mod double_option {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    pub fn deserialize<'a, T: Deserialize<'a>, D: Deserializer<'a>>(input: D) -> Result<Option<Option<T>>, D::Error> {
        Option::deserialize(input).map(Some)
    }
    pub fn serialize<T: Serialize, S: Serializer>(value: &Option<Option<T>>, output: S) -> Result<S::Ok, S::Error> {
        value.serialize(output)
    }
} }
"""}


def run(directory: Path, *command: str | Path, **variables: str) -> None:
    done = subprocess.run(command, cwd=directory, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=1500, check=False)
    assert done.returncode == 0, done.stdout[-8000:]


def openapi_generator(project: Path, language: str) -> None:
    def download(directory: Path) -> None:
        (directory / "settings.xml").write_text(SETTINGS)
        run(directory, "mvn", "--batch-mode", "--global-settings", "settings.xml", "-Dmaven.repo.local=repository",
            "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy", "-DoutputDirectory=.",
            f"-Dartifact=org.openapitools:openapi-generator-cli:{OPENAPI_GENERATOR}", MAVEN_OPTS=" ".join(java.QUICK))

    name = f"openapi-generator-cli-{OPENAPI_GENERATOR}"
    run(project, "java", *java.QUICK, "-jar", once(CACHE / "maven" / name, download) / f"{name}.jar", "generate",
        "-i", "openapi.json", "-g", language, "-o", "client")


def python(project: Path) -> list[str]:
    packages = pip.folder_with(*PYTHON_GENERATOR.split())
    (project / "config.json").write_text(PYTHON_SETTINGS)
    run(project, sys.executable, "-m", "openapi_python_client", "generate", "--path", "openapi.json", "--meta", "none",
        "--config", "config.json", "--output-path", "client", PYTHONPATH=str(packages))
    return ["env", f"PYTHONPATH={packages}", sys.executable, "-c", PYTHON]


def php(project: Path) -> list[str]:
    openapi_generator(project, "php")
    (project / "main.php").write_text(PHP)
    return ["php", "main.php"]


def rust(project: Path) -> list[str]:
    openapi_generator(project, "rust")
    for name, text in RUST_FILES.items():
        (project / "client" / name).parent.mkdir(parents=True, exist_ok=True)
        (project / "client" / name).write_text(text)
    run(project / "client", "/usr/bin/cargo", "build", "--offline", RUSTC="/usr/bin/rustc")
    return ["client/target/debug/openapi"]
