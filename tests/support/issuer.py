"""An issuer of JWTs for tests. The openssl command creates its key and its signatures."""

import base64
import json
import subprocess
import time
from pathlib import Path

CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}  # with the size of a coordinate
URL = "https://issuer.example"


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments):
    return subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=True).stdout


def raw_ecdsa(der, size):
    """Converts SEQUENCE { INTEGER r, INTEGER s } to the two numbers of `size` bytes that a JWT carries."""
    numbers = der[3 if der[1] & 0x80 else 2:]
    r, s = numbers[2:2 + numbers[1]], numbers[4 + numbers[1]:]
    return b"".join(int.from_bytes(number, "big").to_bytes(size, "big") for number in (r, s))


def key_options(algorithm):
    if algorithm in CURVES:
        return ["EC", "-pkeyopt", f"ec_paramgen_curve:{CURVES[algorithm][0]}"]
    return ["RSA", "-pkeyopt", "rsa_keygen_bits:2048"] if algorithm[1] == "S" else ["ed25519"]


class Issuer:
    def __init__(self, directory, algorithm="EdDSA", kid="one"):
        self.algorithm, self.kid = algorithm, kid
        self.key = Path(directory) / f"{algorithm}-{kid}.key"
        openssl("genpkey", "-algorithm", *key_options(algorithm), "-out", self.key)
        public = openssl("pkey", "-in", self.key, "-pubout", "-outform", "DER")
        if algorithm.startswith(("RS", "PS")):
            self.jwk = {"kty": "RSA", "n": base64url(public[-261:-5]), "e": "AQAB"}
        elif algorithm in CURVES:
            curve, size = CURVES[algorithm]
            self.jwk = {"kty": "EC", "crv": curve, "x": base64url(public[-2 * size:-size]), "y": base64url(public[-size:])}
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
        algorithm = header["alg"]
        options = [] if algorithm.startswith("Ed") else ["-digest", f"sha{algorithm[2:]}"]
        if algorithm.startswith("PS"):
            options += ["-pkeyopt", "rsa_padding_mode:pss", "-pkeyopt", "rsa_pss_saltlen:digest"]
        signature = openssl("pkeyutl", "-sign", "-rawin", *options, "-inkey", self.key, "-in", unsigned)
        return f"{signed_part}.{base64url(raw_ecdsa(signature, CURVES[algorithm][1]) if algorithm in CURVES else signature)}"
