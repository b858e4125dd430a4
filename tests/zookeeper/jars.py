"""Downloads ZooKeeper and the programs that use it from Maven Central, and compiles Java sources against them."""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support import java
from tests.support.cache import CACHE, digest, once
from tests.support.node import TOP

LOGGER = "org.slf4j:slf4j-simple:1.7.36"
WITH_ZOOKEEPER = ["org.apache.curator:curator-recipes:5.9.0", "io.dropwizard.metrics:metrics-core:4.1.12.1",
                  "org.xerial.snappy:snappy-java:1.1.10.5", "commons-cli:commons-cli:1.5.0", "org.slf4j:slf4j-simple:2.0.13"]
# Each entry is GROUP:ARTIFACT:VERSION[:CLASSIFIER], followed by the dependencies to leave out.
ARTIFACTS = {
    "zookeeper": ["org.apache.zookeeper:zookeeper:3.9.4 ch.qos.logback:*", *WITH_ZOOKEEPER],
    "newest-zookeeper": ["org.apache.zookeeper:zookeeper:3.10.0 ch.qos.logback:*", *WITH_ZOOKEEPER,
                         "io.netty:netty-handler:4.1.138.Final",  # Its TLS needs Netty, which has become optional.
                         "io.netty:netty-transport-native-epoll:4.1.138.Final:linux-x86_64"],
    "old-zookeeper": ["org.apache.zookeeper:zookeeper:3.4.14"],
    "old-client": ["org.apache.zookeeper:zookeeper:3.4.6"],  # The client of 3.4.14 cannot connect on Java 17.
    "solr": ["org.apache.solr:solr-test-framework:9.9.0"],
    "kafka": ["org.apache.kafka:kafka_2.13:3.9.1", LOGGER],
    "hbase": ["org.apache.hbase:hbase-server:2.6.1-hadoop3", LOGGER],
    "hdfs": ["org.apache.hadoop:hadoop-common:3.4.1", "org.apache.hadoop:hadoop-hdfs:3.4.1",
             "org.apache.hadoop:hadoop-hdfs-client:3.4.1", "com.fasterxml.jackson.core:jackson-core:2.12.7"],
    "flink": ["org.apache.flink:flink-clients:1.20.2", "org.apache.flink:flink-streaming-java:1.20.2", LOGGER],
    "pulsar": ["org.apache.pulsar:pulsar-metadata:4.0.6 org.apache.pulsar:jetcd-core-shaded io.streamnative.oxia:*",
               "org.slf4j:slf4j-simple:2.0.13", "com.google.protobuf:protobuf-java:3.25.5"],
    "helix": ["org.apache.helix:helix-core:1.4.3"],
    "dubbo": ["org.apache.dubbo:dubbo:3.3.5", "org.apache.curator:curator-x-discovery:5.9.0"],
}
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>test</artifactId><version>1</version>
<dependencies>{}</dependencies></project>"""
# Some dependencies name further repositories. This mirror keeps Maven from contacting them.
SETTINGS = """<settings><mirrors><mirror><id>nowhere</id><mirrorOf>*,!central</mirrorOf><url>file:///nonexistent</url>
</mirror></mirrors></settings>"""
DOWNLOADS = CACHE / "zookeeper"


def coordinates(name: str) -> str:
    tags = "groupId", "artifactId", "version", "classifier"
    return "".join(f"<{tag}>{value}</{tag}>" for tag, value in zip(tags, name.split(":")))


def dependency(entry: str) -> str:
    wanted, *unwanted = entry.split()
    exclusions = "".join(f"<exclusion>{coordinates(name)}</exclusion>" for name in unwanted)
    return f"<dependency>{coordinates(wanted)}<exclusions>{exclusions}</exclusions></dependency>"


def class_path(program: str) -> str:
    if java.missing() or not shutil.which("mvn"):
        pytest.skip(java.missing() or "Maven is not installed")
    pom = POM.format("".join(map(dependency, ARTIFACTS[program])))

    def download(directory: Path) -> None:
        (directory / "pom.xml").write_text(pom)
        (directory / "settings.xml").write_text(SETTINGS)
        with open(DOWNLOADS / "repository.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            subprocess.run(["mvn", "--batch-mode", "--quiet", "--global-settings", "settings.xml",
                            f"-Dmaven.repo.local={DOWNLOADS}/repository", "-Dmdep.outputFile=jars",
                            "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:build-classpath"],
                           cwd=directory, env=os.environ | {"MAVEN_OPTS": " ".join(java.QUICK)}, timeout=900, check=True)

    return (once(DOWNLOADS / f"{program}-{digest(pom, CACHE)}", download) / "jars").read_text()


def compiled(program: str, *sources: Path) -> str:
    """Returns a class path with these sources and the program. Its jars use annotations that they do not include."""
    command = [*java.JAVAC, "-Xlint:-classfile", "-cp", class_path(program), *sources]
    inputs = digest(command, [source.read_bytes() for source in sources])
    classes = once(TOP / "build" / "java" / f"{program}-{inputs}",
                   lambda directory: subprocess.run([*command, "-d", directory], timeout=900, check=True))
    return f"{classes}:{class_path(program)}"
