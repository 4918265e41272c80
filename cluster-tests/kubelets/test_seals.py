"""Installs whose Secrets do not hold the seal's key."""

import re

from release import Release
from testkit import OpenBao, until

CERTIFICATES = """openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=issuer -keyout issuer.key -out issuer.crt
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=holdfast -CA issuer.crt -CAkey issuer.key -keyout tls.key -out tls.crt \\
    -addext basicConstraints=CA:FALSE \\
    -addext 'subjectAltName=DNS:holdfast.holdfast.svc,DNS:*.holdfast-nodes.holdfast.svc,DNS:localhost,IP:10.200.0.1'
kubectl create namespace holdfast
kubectl -n holdfast create secret generic issued --from-file tls.crt --from-file tls.key --from-file ca.crt=issuer.crt
"""
SHARE_PROMPT = r"share[^\n]*: \Z"
BAO_ADDRESS = "https://10.200.0.1:8210"
BAO_SETTINGS = """listener "tcp" {
  address = "10.200.0.1:8210"
  tls_cert_file = "tls.crt"
  tls_key_file = "tls.key"
}"""


def test_a_kms_seal_and_a_foreign_certificate_need_no_person(release: Release) -> None:
    (release.folder / "bao.hcl").write_text(BAO_SETTINGS)
    release.sh(f"""{CERTIFICATES}
        {OpenBao.program()} server -dev -dev-no-store-token -dev-root-token-id=root -config bao.hcl &> bao.log &
        bao() {{ BAO_ADDR=http://127.0.0.1:8200 BAO_TOKEN=root {OpenBao.program()} "$@"; }}
        until bao secrets enable transit; do kill -0 $!; sleep 1; done
        bao write -f transit/keys/seal""")
    release.install(
        {
            "sealKey": False,
            "bootstrap": {"kms": ["vault:transit/seal"]},
            "tls": {"secretName": "issued"},
            "settings": {"seal.vault_address": BAO_ADDRESS, "seal.vault_ca": "/tls/ca.crt"},
            "extraEnv": [{"name": "VAULT_TOKEN", "value": "root"}],
        }
    )
    assert "vault-transit" in release.sh("holdfast key status --ca-file issuer.crt -o json")


def shares_in(output: str) -> list[str]:
    return re.findall(r"Share \d: (\S+)", output)


def test_key_holders_unseal_from_inside_a_pod(release: Release) -> None:
    release.start_install("--set sealKey=false,updateStrategy.type=OnDelete --set 'bootstrap.names={secrets.example.org}'")
    release.sh("kubectl -n holdfast wait --for condition=Complete jobs --all --timeout 5m")
    assert "operator init" in release.sh("kubectl -n holdfast logs -l app.kubernetes.io/name=holdfast-bootstrap")
    names = release.sh(r"""kubectl -n holdfast get secret holdfast-2 -o jsonpath='{.data.client\.pem}' | base64 -d |
        openssl x509 -noout -ext subjectAltName""")
    for name in ("holdfast-2.holdfast-nodes.holdfast.svc", "holdfast.holdfast.svc", "secrets.example.org"):
        assert name in names
    until("the nodes run without keys", lambda: release.health().count("has no keys yet") == 3, 180, 1)
    output = release.follow("Unseal", answers=[(SHARE_PROMPT, lambda output: shares_in(output)[0])])
    for share in shares_in(output)[1:3]:
        assert release.ready_pods() == []
        release.sh("inside operator unseal", [(SHARE_PROMPT, share)])
    release.await_ready(3)
