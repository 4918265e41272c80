"""The real MinIO, with a bucket whose object versions nobody can delete."""

import base64
import hashlib
import re
import subprocess
from collections import Counter

from ..processes import TOOLS
from ..server import Server

USER, PASSWORD = "test-user", "not-a-secret"
RETENTION = (
    b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
    b"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
)


class MinIO(Server):
    kind = "minio"
    drops_root = False
    location = "s3://backups/holdfast"

    @property
    def variables(self) -> dict[str, str]:
        settings = {"ENDPOINT": f"http://127.0.0.1:{self.port}", "ALLOW_HTTP": "true"}
        settings |= {"ACCESS_KEY_ID": USER, "SECRET_ACCESS_KEY": PASSWORD}
        return {f"HOLDFAST_S3_{name}": value for name, value in settings.items()}

    def command(self) -> list[str]:
        variables = [f"MINIO_ROOT_USER={USER}", f"MINIO_ROOT_PASSWORD={PASSWORD}", "MINIO_UPDATE=off", "MINIO_BROWSER=off"]
        server = [str(TOOLS / "minio/bin/minio"), "server", "--address", f"127.0.0.1:{self.port}", "data"]
        return ["env", f"HOME={self.home}", *variables, *server]

    def answers(self) -> bool:
        return "<Buckets" in self.request("GET", "")

    def start(self) -> None:
        super().start()
        self.request("PUT", "backups", b"", "x-amz-bucket-object-lock-enabled: true")
        self.request("PUT", "backups?object-lock=", RETENTION)
        assert "COMPLIANCE" in self.request("GET", "backups?object-lock="), "the bucket has no default retention"

    def replaced(self) -> list[str]:
        """The names that have several versions."""
        names = re.findall("<Version>.*?<Key>(.*?)</Key>", self.request("GET", "backups?versions="))
        assert names, "the bucket lists no versions"
        return [name for name, count in Counter(names).items() if count > 1]

    def request(self, method: str, path: str, body: bytes = b"", *headers: str) -> str:
        """The body of the answer to a signed request."""
        md5, sha256 = base64.b64encode(hashlib.md5(body).digest()).decode(), hashlib.sha256(body).hexdigest()
        flags = [f"-H{header}" for header in (*headers, f"content-md5: {md5}", f"x-amz-content-sha256: {sha256}")]
        flags += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{USER}:{PASSWORD}", "--data-binary", "@-"]
        command = ["curl", "--silent", "--noproxy", "*", "-X", method, *flags, f"http://127.0.0.1:{self.port}/{path}"]
        return subprocess.run(command, input=body, capture_output=True).stdout.decode()
