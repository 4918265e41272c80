import base64
import hmac
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

import holdfast
from holdfast import _tokens
from servers import eventually


@pytest.fixture
def grants(root, policy):
    root.put("key", "value")
    return {"policies": [policy("read", "list")], "ttl_ms": 600_000, "ttl_ms_max": 3_600_000}


def machine(root, grants, **options):
    root.request("POST", "/machines", json={"name": root.environment, "grants": grants, **options})
    issued = root.request("POST", f"/machines/{root.environment}/secret-ids", json={})
    return holdfast.MachineLogin(issued["role_id"], issued["secret_id"])


def totp(seed, step):
    digest = hmac.digest(base64.b32decode(seed), (int(time.time()) // 30 + step).to_bytes(8, "big"), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4], 'big') & 0x7FFFFFFF) % 10**6:06}"


def test_password_login_with_a_second_factor(connect, root, grants):
    user, password = root.environment, "correct horse battery staple"
    root.request("POST", "/users", json={"name": user, "password": password, "grants": grants})
    with pytest.raises(holdfast.AccessDeniedError):
        connect(login=holdfast.PasswordLogin(user, "wrong")).get("key")
    client = connect(login=holdfast.PasswordLogin(user, password))
    seed = re.search("secret=([A-Z2-7]+)", client.request("POST", f"/users/{user}/totp", json={})["uri"])[1]
    client.request("POST", f"/users/{user}/totp/confirm", json={"code": totp(seed, 0)})
    client = connect(login=holdfast.PasswordLogin(user, password, code=lambda: totp(seed, 1)))
    assert client.get("key").reveal() == "value"
    assert client.request("GET", "/tokens/self")["mfa"]


def test_certificate_login(connect, root, grants, pki):
    root.request("PUT", f"/cert-roles/{root.environment}", json={"san_globs": ["app.example.org"], "grants": grants})
    client = connect(login=holdfast.CertificateLogin(root.environment), cert_file=pki / "app.pem", key_file=pki / "app.key")
    assert client.get("key").reveal() == "value"


def test_jwt_and_kubernetes_login(connect, root, grants, issuer, tmp_path):
    url = f"https://{root.environment}.example.org"
    trusted = {"url": url, "audience": "holdfast", "jwks": issuer.jwks, "grants": grants, "bound_claims": {"sub": "app"}}
    root.request("PUT", f"/issuers/{root.environment}", json=trusted)
    jwt = issuer.sign(iss=url)
    assert connect(login=holdfast.JwtLogin(root.environment, jwt)).get("key").reveal() == "value"

    client = connect(login=holdfast.KubernetesLogin(root.environment, tmp_path / "token"))
    with pytest.raises(holdfast.SecretsManagementError, match="cannot read the service account token"):
        client.get("key")
    (tmp_path / "token").write_text(jwt + "\n")
    assert client.get("key").reveal() == "value"


def test_concurrent_calls_share_one_login_and_a_revoked_token_is_replaced(connect, root, grants):
    client = connect(login=machine(root, {**grants, "policies": ["root"]}), cache_ttl=0)
    with ThreadPoolExecutor(8) as pool:
        (accessor,) = set(pool.map(lambda _: client.request("GET", "/tokens/self")["accessor"], range(8)))
    root.request("DELETE", f"/tokens/{accessor}")
    assert client.put("key", "new").version == 2


def test_an_idle_client_renews_its_token_so_one_login_is_enough(connect, root, grants):
    client = connect(login=machine(root, {**grants, "ttl_ms": 3000}, secret_id_uses=1))
    first = client.request("GET", "/tokens/self")
    eventually(lambda: root.request("GET", f"/tokens/{first['accessor']}")["expires_at"] != first["expires_at"])
    assert client.get("key").reveal() == "value"


def test_pushes_continue_with_a_new_token(connect, root, grants):
    client = connect(login=machine(root, grants), cache_ttl=3600)
    client.get("key")
    eventually(lambda: root.audit.query(operation="secret.watch"))
    root.request("DELETE", f"/tokens/{client.request('GET', '/tokens/self')['accessor']}")
    root.put("key", "new")
    eventually(lambda: client.get("key").reveal() == "new")


def test_a_replaced_token_file_is_read_again(connect, root, token, tmp_path):
    root.put("key", "value")
    (file := tmp_path / "token").touch(0o600)
    file.write_text(token("read"))
    client = connect(token_file=file, cache_ttl=0)
    client.request("DELETE", "/tokens/self")
    file.write_text(token("read"))
    assert client.get("key").reveal() == "value"


@pytest.fixture
def advance(monkeypatch):
    """Moves the clock of the token source forward."""
    steps = []
    monkeypatch.setattr(_tokens, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + sum(steps)))
    return steps.append


def is_renewed(root, details):
    return root.request("GET", f"/tokens/{details['accessor']}")["expires_at"] != details["expires_at"]


def test_an_idle_forked_child_renews_the_token_without_its_parent(configured, root, grants, advance):
    with holdfast.Client(login=machine(root, grants, secret_id_uses=1)) as client:
        details = client.request("GET", "/tokens/self")
        # The parent sleeps until half of the real lifetime.
        advance(594)
        if (child := os.fork()) == 0:
            code = 1
            try:
                eventually(lambda: is_renewed(root, details))
                code = 0
            finally:
                os._exit(code)
    assert os.waitpid(child, 0)[1] == 0


def test_a_token_that_another_process_kept_alive_is_used_instead_of_a_second_login(connect, root, grants):
    client = connect(login=machine(root, grants, secret_id_uses=1), cache_ttl=0)
    client.get("key")
    client._api.transport.tokens._token.valid_until = 0
    assert client.get("key").reveal() == "value"


def test_the_token_of_a_file_is_renewed_and_outlasts_an_empty_file(connect, root, grants, tmp_path, advance, caplog):
    issued = root.request("POST", "/login/machine", json=machine(root, grants).request()[1])
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text(issued["token"])
    client = connect(token_file="token", cache_ttl=0, renew_token=True)
    client.get("key")
    eventually(lambda: is_renewed(root, issued["details"]))
    (tmp_path / "token").write_text("")
    advance(2)
    assert client.get("key").reveal() == "value" and "keeping the previous token" in caplog.text
    root.request("DELETE", f"/tokens/{issued['details']['accessor']}")
    with pytest.raises(holdfast.SecretsManagementError, match="is empty"):
        client.get("key")


def test_a_revoked_login_that_cannot_be_repeated_empties_the_cache(connect, root, grants):
    client = connect(login=machine(root, grants, secret_id_uses=1), cache_ttl=3600)
    client.get("key")
    eventually(lambda: root.audit.query(operation="secret.watch"))
    client.request("DELETE", "/tokens/self")
    with pytest.raises(holdfast.AccessDeniedError):
        eventually(lambda: not client.get("key"))


def test_a_given_token_causes_no_background_request_unless_it_is_to_be_renewed(connect, root, grants, tmp_path):
    issued = root.request("POST", "/login/machine", json=machine(root, grants).request()[1])
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text(issued["token"])
    client = connect(token_file="token", cache_ttl=0)
    client._api.transport.runtime.spawn = lambda _: pytest.fail("it would count against a use limit")
    client.get("key")
    connect(token=issued["token"], renew_token=True).get("key")
    eventually(lambda: is_renewed(root, issued["details"]))


def test_a_refused_credential_is_not_sent_for_every_call_but_a_new_one_is(connect, root, grants, advance):
    def refused_request():
        with pytest.raises(holdfast.AccessDeniedError) as raised:
            client.get("key")
        return raised.value.request_id

    login, secret_id = machine(root, grants), "expired"
    client = connect(login=holdfast.MachineLogin(login.role_id, lambda: secret_id))
    first = refused_request()
    advance(-60)
    assert refused_request() == first
    advance(120)
    assert refused_request() != first
    secret_id = login.secret_id
    assert client.get("key").reveal() == "value"


def test_a_login_retries_an_overloaded_node(connect, root, grants):
    async def overloaded(request):
        return answers.pop() if answers else await send(request)

    answers = [(429, b'{"reason": "throttled", "retry_after_ms": 5}', {}), (503, b'{"reason": "unavailable"}', {})]
    client = connect(login=machine(root, grants))
    send, client._api.transport.runtime.send = client._api.transport.runtime.send, overloaded
    assert client.get("key").reveal() == "value"
