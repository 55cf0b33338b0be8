"""Where the brokers are, and how to reach them."""
import base64
import ipaddress
import json
import os
import ssl
from collections.abc import Callable, Mapping, Sequence
from typing import Any, cast
from urllib.parse import unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from ..version import __version__

USER_AGENT = f"queen-broker-python/{__version__}"
DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"

Token = str | Callable[[], str]
Tls = ssl.SSLContext | str | os.PathLike[str]


class Address:
    """One broker. Its `url` has no credentials, so it can be logged."""

    def __init__(self, url: str) -> None:
        parts = urlsplit(url.strip())
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError("a broker URL must start with http:// or https://: "
                             + url.rpartition("@")[2])
        user, _, host = parts.netloc.rpartition("@")
        self.url = f"{parts.scheme}://{host}{parts.path}".rstrip("/")
        self._basic = None
        if user:
            credentials = unquote(user if ":" in user else f"{user}:").encode()
            self._basic = f"Basic {base64.b64encode(credentials).decode()}"
        self.proxy = getproxies().get(parts.scheme)
        if self.proxy and (_is_loopback(parts.hostname) or proxy_bypass(host)):
            self.proxy = None
        elif self.proxy and "://" not in self.proxy:
            self.proxy = f"http://{self.proxy}"

    def credentials(self, token: str | None) -> dict[str, str]:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        if self._basic:
            headers["Proxy-Authorization" if token else "Authorization"] = self._basic
        return headers


class Brokers:
    """See `App` for the arguments."""

    def __init__(
        self, url: str | Sequence[str] | None, token: Token | None, tenant: str | None,
        tls: Tls | None, headers: Mapping[str, str] | None,
    ) -> None:
        if url is None:
            url = (os.environ.get("QUEEN_URL") or "http://127.0.0.1:6632").split(",")
        self.addresses = [Address(each) for each in ([url] if isinstance(url, str) else url)]
        if not self.addresses:
            raise ValueError("at least one broker URL is required")
        token = os.environ.get("QUEEN_TOKEN") if token is None else token
        self.token = check_token(token) if isinstance(token, str) else token
        self.warnings: set[str] = set()
        """Those of their responses that a transport has logged."""
        self.tenant = str(tenant) if tenant else None
        tls = tls or os.environ.get("QUEEN_CA_FILE")
        self.tls = _to_context(tls) if tls else None
        self.headers = {"content-type": "application/json", "user-agent": USER_AGENT}
        if self.tenant:
            self.headers["x-queen-tenant"] = self.tenant
        for name, value in (headers or {}).items():
            if not (name + value).isprintable():
                raise ValueError(f"the header {name!r} contains a control character")
            self.headers[name.lower()] = value


def check_token(token: str) -> str:
    """Removes the line break with which a token file usually ends."""
    token = token.strip()
    if not (token.isascii() and token.isprintable()):
        raise ValueError("the token contains a character that is not printable ASCII")
    return token


def tenant_claim(token: str | None) -> str | None:
    """Returns the tenant that a token names in the broker's default claim."""
    try:
        claims = json.loads(base64.urlsafe_b64decode((token or "").split(".")[1] + "=="))
        tenant = str(claims["queen_tenant"])
    except (LookupError, TypeError, ValueError):
        return None
    return None if tenant == "*" else tenant


def _to_context(tls: Any) -> ssl.SSLContext:
    # `isinstance` would miss a context that is older than gevent's patch.
    return cast(ssl.SSLContext, tls) if hasattr(tls, "wrap_bio") else _trust(tls)


def _trust(path: str | os.PathLike[str]) -> ssl.SSLContext:
    try:
        return ssl.create_default_context(cafile=os.fspath(path))
    except OSError as error:
        raise ValueError(f"cannot read CA certificates from {path}: {error}") from None


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
