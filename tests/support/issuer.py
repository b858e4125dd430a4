"""An issuer of JWTs for tests. The openssl command creates its key and its signatures."""

import base64
import json
import subprocess
import time
from pathlib import Path

KEY_OPTIONS = {"RS256": ["RSA", "-pkeyopt", "rsa_keygen_bits:2048"], "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
               "EdDSA": ["ed25519"]}
URL = "https://issuer.example"


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments):
    return subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=True).stdout


def raw_ecdsa(der):
    """Converts SEQUENCE { INTEGER r, INTEGER s } to the 64 bytes that a JWT carries."""
    r, s = der[4:4 + der[3]], der[6 + der[3]:]
    return b"".join(int.from_bytes(number, "big").to_bytes(32, "big") for number in (r, s))


class Issuer:
    def __init__(self, directory, algorithm="EdDSA", kid="one"):
        self.algorithm, self.kid = algorithm, kid
        self.key = Path(directory) / f"{algorithm}-{kid}.key"
        openssl("genpkey", "-algorithm", *KEY_OPTIONS[algorithm], "-out", self.key)
        public = openssl("pkey", "-in", self.key, "-pubout", "-outform", "DER")
        if algorithm == "RS256":
            self.jwk = {"kty": "RSA", "n": base64url(public[-261:-5]), "e": "AQAB"}
        elif algorithm == "ES256":
            self.jwk = {"kty": "EC", "crv": "P-256", "x": base64url(public[-64:-32]), "y": base64url(public[-32:])}
        else:
            self.jwk = {"kty": "OKP", "crv": "Ed25519", "x": base64url(public[-32:])}
        self.jwk |= {"kid": kid, "use": "sig", "alg": algorithm}

    def settings(self, *policies):
        """Returns the body of a PUT that gives the policies to every JWT of this issuer."""
        return {"issuer": URL, "audience": "coordd", "keys": {"keys": [self.jwk]},
                "bindings": [{"claims": {"sub": "*"}, "policies": policies}]}

    def sign(self, header=None, **claims):
        header = {"alg": self.algorithm, "kid": self.kid} | (header or {})
        claims = {"iss": URL, "aud": "coordd", "sub": "builder", "exp": int(time.time()) + 3600} | claims
        signed_part = ".".join(base64url(json.dumps(part).encode()) for part in (header, claims))
        unsigned = self.key.with_suffix(".unsigned")
        unsigned.write_text(signed_part)
        digest = [] if self.algorithm == "EdDSA" else ["-digest", "sha256"]
        signature = openssl("pkeyutl", "-sign", "-rawin", *digest, "-inkey", self.key, "-in", unsigned)
        return f"{signed_part}.{base64url(raw_ecdsa(signature) if self.algorithm == 'ES256' else signature)}"
