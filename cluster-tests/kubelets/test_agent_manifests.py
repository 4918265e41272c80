"""The agent's example manifests, with the commands of their headers. Only the application's image is replaced."""

import re

from release import Release
from testkit import REPOSITORY, until
from testkit.kubernetes import REPOSITORY_NAME, VERSION

EXAMPLES = sorted((REPOSITORY / "ops/deploy/agent").glob("*.yaml"))
APPLICATION = f"image: {REPOSITORY_NAME}:{VERSION}\n          command: [sh, -c, 'trap exit TERM; sleep infinity & wait']"


def test_the_application_gets_its_file_and_the_sidecar_follows_a_change(release: Release) -> None:
    def has_password(password: str) -> bool:
        done = release.kubernetes.run("kubectl -n shop exec deploy/orders -c orders -- cat /secrets/database.toml")
        return done.stdout == f'password = "{password}"'

    release.install({"nodes": 1})
    release.sh("""printf one | holdfast put orders/db -e production password=-
        holdfast policy put orders --allow 'production:orders/*:read'
        kubectl create namespace shop
        kubectl -n shop create configmap holdfast-ca --from-file=ca.pem=ca.crt""")
    assert [example.name for example in EXAMPLES] == ["kubernetes-init.yaml", "kubernetes-sidecar.yaml"]
    for example in EXAMPLES:
        text = example.read_text()
        release.sh("kubectl -n shop delete deployment orders --ignore-not-found --cascade=foreground")
        release.sh("".join(re.findall(r"(?m)^#   (.*\n)", text)))
        release.kubernetes.sh("kubectl apply -f -", text.replace("image: orders", APPLICATION))
        until(f"the application of {example.name} has its file", lambda: has_password("one"), 180, 1)
    release.sh("printf two | holdfast put orders/db -e production password=-")
    until("the sidecar has written the new password", lambda: has_password("two"), pause=1)
