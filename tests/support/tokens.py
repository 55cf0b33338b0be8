"""Tokens for a broker whose `auth.secret` is SECRET."""
import base64
import hmac
import json

SECRET = "0123456789abcdef0123456789abcdef"


def _encode(data: bytes) -> bytes:
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def token(**claims: object) -> str:
    signed = b".".join(_encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return (signed + b"." + _encode(hmac.digest(SECRET.encode(), signed, "sha256"))).decode()


def bearer(**claims: object) -> dict[str, str]:
    """The header of a token. Empty claims are left out."""
    present = {name: value for name, value in claims.items() if value}
    return {"Authorization": f"Bearer {token(**present)}"}
