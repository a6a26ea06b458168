"""An operator's certificate authority and identity provider, built without any Strandline code."""

import datetime
import ipaddress
import json
import time

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

DAY = datetime.timedelta(days=1)
SIGNS_CERTIFICATES = x509.KeyUsage(
    digital_signature=True,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=True,
    encipher_only=False,
    decipher_only=False,
)


class Authority:
    """A CA. `pem` is its certificate; the methods return a certificate and its key, both as PEM."""

    def __init__(self, name):
        self.key, self.name = ec.generate_private_key(ec.SECP256R1()), name_of(name)
        self.pem = self.sign(self.name, self.key, critical=[x509.BasicConstraints(ca=True, path_length=0), SIGNS_CERTIFICATES])

    def server_certificate(self):
        address = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
        return self.issue("broker", [address, x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])])

    def client_certificate(self, user):
        return self.issue(user, [x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH])])

    def issue(self, common_name, extensions):
        key = ec.generate_private_key(ec.SECP256R1())
        key_pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        return self.sign(name_of(common_name), key, others=extensions), key_pem.decode()

    def sign(self, subject, key, critical=(), others=()):
        now = datetime.datetime.now(datetime.UTC)
        builder = x509.CertificateBuilder(self.name, subject, key.public_key(), x509.random_serial_number(), now - DAY, now + DAY)
        # Python 3.13 and later require both key identifiers.
        identifiers = [
            x509.SubjectKeyIdentifier.from_public_key(key.public_key()),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()),
        ]
        for extension in [*critical, *others, *identifiers]:
            builder = builder.add_extension(extension, critical=extension in critical)
        return builder.sign(self.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


def name_of(common_name):
    """With more than the CN, which alone names a user."""
    parts = [(NameOID.ORGANIZATION_NAME, "Example"), (NameOID.COMMON_NAME, common_name)]
    return x509.Name([x509.NameAttribute(*part) for part in parts])


class IdentityProvider:
    """Signs JWTs with RS256. Two providers differ only in their keys."""

    ISSUER, AUDIENCE, KEY_ID = "https://login.example", "strandline", "first"

    def __init__(self):
        self.key = rsa.generate_private_key(public_exponent=65_537, key_size=2_048)

    def keys(self):
        """Its public key as a JWKS."""
        key = jwt.algorithms.RSAAlgorithm.to_jwk(self.key.public_key(), as_dict=True)
        return json.dumps({"keys": [key | {"kid": self.KEY_ID, "alg": "RS256"}]})

    def token(self, user, **claims):
        usual = {"iss": self.ISSUER, "aud": self.AUDIENCE, "sub": user, "exp": int(time.time()) + 3_600}
        return jwt.encode(usual | claims, self.key, "RS256", headers={"kid": self.KEY_ID})
