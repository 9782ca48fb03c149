"""Sign links of Planetary Computer, within a limited time."""

from concurrent.futures import Future
from threading import Thread
from urllib.parse import urlparse

import requests

from gdiv.base.errors import FixableError, requires
from gdiv.base.files import redacted

#: End of the hosts whose links need a signature.
AZURE = ".blob.core.windows.net/"
#: Repeated requests for a token. The client pauses 11 s in all for four, and 7 min for its own ten.
RETRIES = 4
#: Seconds after which the wait for a token ends; the client itself has no time-out.
PATIENCE = 60.0


class SigningError(FixableError):
    """The service gives no token.

    It is neither an `OSError` nor a `RuntimeError`, after which a read is repeated and its scene is
    dropped: every scene would fail in the same way.
    """


def sign_link(link: str) -> str:
    """Sign a link to Azure with a cached or new token; other links stay unchanged."""
    address = urlparse(link)
    if not f"{address.netloc}/".endswith(AZURE):
        return link
    with requires("glacier", "this source"):
        from planetary_computer import sas
        from planetary_computer.utils import parse_blob_url
    token: Future[sas.SASToken] = Future()

    def request_token() -> None:
        try:
            token.set_result(sas.get_token(*parse_blob_url(address), retry_total=RETRIES))
        except Exception as error:  # raised again by the caller
            token.set_exception(error)

    Thread(target=request_token, daemon=True).start()  # a pool would wait for it at exit
    try:
        return str(token.result(PATIENCE).sign(link.partition("?")[0]).href)
    except TimeoutError:
        reason = f"no response within {PATIENCE:.0f} s"
    except requests.RequestException as error:
        reason = redacted(str(error))
    raise SigningError(
        f"Planetary Computer did not sign the links of the scenes: {reason}; check the network "
        f"and repeat the command later, which then resumes, or choose another source"
    )
