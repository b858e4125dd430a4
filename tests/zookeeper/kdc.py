"""MIT's Kerberos KDC on loopback. The realm HOME trusts the realm AWAY, and both have the user alice/desk."""

import os
import subprocess
from pathlib import Path

from tests.support.cluster import free_ports
from tests.support.node import until

HOME, AWAY, USER, SERVICE = "HOME.TEST", "AWAY.TEST", "alice/desk", "zookeeper/localhost"
DEFAULTS = f"""[libdefaults]
default_realm = {HOME}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false
[domain_realm]
localhost = {HOME}
[realms]
"""
REALM = """{realm} = {{
kdc = {address}
kdc_listen = {address}
kdc_tcp_listen = {address}
database_name = {directory}/{realm}
key_stash_file = {directory}/{realm}.stash
}}
"""


class Kdc:
    def __init__(self, directory: Path) -> None:
        self.config, self.service_keytab, self.user_keytab = (str(directory / name) for name in ("krb5.conf", "service", "user"))
        address, log = f"127.0.0.1:{free_ports(1)[0]}", directory / "log"
        realms = "".join(REALM.format(realm=realm, address=address, directory=directory) for realm in (HOME, AWAY))
        Path(self.config).write_text(f"{DEFAULTS}{realms}[logging]\ndefault = FILE:{log}\n")
        self.environment = {"KRB5_CONFIG": self.config, "KRB5_KDC_PROFILE": self.config, "KRB5RCACHEDIR": str(directory),
                            "KRB5CCNAME": f"FILE:{directory}/tickets"}
        for realm in HOME, AWAY:
            self.run("/usr/sbin/kdb5_util", "-r", realm, "-P", "master", "create", "-s")
            self.administer(realm, "addprinc", "-pw", "trust", f"krbtgt/{HOME}@{AWAY}")
            self.add(realm, USER, self.user_keytab)
        self.add(HOME, SERVICE, self.service_keytab)
        self.log = log

    def run(self, *command: str) -> None:
        subprocess.run(command, env=os.environ | self.environment, stdin=subprocess.DEVNULL, timeout=120, check=True)

    def administer(self, realm: str, *query: str) -> None:
        self.run("/usr/sbin/kadmin.local", "-r", realm, "-p", "admin", *query)

    def add(self, realm: str, name: str, keytab: str) -> None:
        self.administer(realm, "addprinc", "-randkey", f"{name}@{realm}")
        self.administer(realm, "ktadd", "-k", keytab, f"{name}@{realm}")

    def log_in(self, realm: str) -> None:
        self.run("kinit", "-l", "1h", "-k", "-t", self.user_keytab, f"{USER}@{realm}")

    def __enter__(self) -> "Kdc":
        self.process = subprocess.Popen(["/usr/sbin/krb5kdc", "-n", "-r", HOME, "-r", AWAY], env=os.environ | self.environment)
        until(lambda: self.process.poll() is not None or self.log.exists() and "commencing" in self.log.read_text(),
              "the KDC runs")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
