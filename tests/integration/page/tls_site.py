"""A certificate for the dashboard, and nginx with TLS and the configuration of docs/how-to/dashboard.md."""

import contextlib
import pathlib
import re
import socket
import subprocess
from collections.abc import Iterator

from nodes import check, eventually
from page.browser import browser
from proxies import find_balancers

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/how-to/dashboard.md"


def make_certificate(folder: pathlib.Path, chromium: browser) -> None:
    """Writes site.pem and site.key, and lets the browser accept a self-signed certificate."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", "site.key", "-out", "site.pem"], cwd=folder, check=True, capture_output=True)
    chromium.call("Security.setIgnoreCertificateErrors", ignore=True)


@contextlib.contextmanager
def nginx(folder: pathlib.Path, port: int, api_port: int) -> Iterator[None]:
    """Serves the dashboard at /coterie/ on `port`, with the certificate in `folder`."""
    programs, environment = find_balancers(folder)
    location = re.findall(r"```nginx\n(.*?)```", MANUAL.read_text(), re.S)[0].replace("127.0.0.1:7420", f"127.0.0.1:{api_port}")
    paths = "".join(f"{kind}_temp_path {folder}/t;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    tls = f"listen 127.0.0.1:{port} ssl; ssl_certificate {folder}/site.pem; ssl_certificate_key {folder}/site.key;"
    (folder / "nginx.conf").write_text(f"daemon off; master_process off; pid {folder}/pid; events {{}} "
                                       f"http {{ access_log off; {paths} server {{ {tls} {location} }} }}")

    def listens() -> bool:
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0
    with subprocess.Popen([programs["nginx"], "-e", "stderr", "-c", folder / "nginx.conf"], env=environment) as process:
        try:
            check("nginx starts", eventually(listens))
            yield
        finally:
            process.kill()
