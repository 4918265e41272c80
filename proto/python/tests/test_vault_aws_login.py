"""Vault's `auth/aws` with unchanged hvac, and with botocore as a second signer. The fake STS verifies each signature."""

import base64
import json

import hvac
import pytest
import requests
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from drills.stores.fakes import aws_login
from drills.stores.fakes.aws_login import ACCOUNT, OTHER_ACCOUNT, SECRET_KEYS, SESSION_KEY_ID
from drills.stores.fakes.service import Response
from drills.stores.fakes.workloads import ROLE, SESSION
from hvac.exceptions import Forbidden, InvalidRequest, VaultDown
from testkit import Cluster

import holdfast

SERVER_ID, HEADER = "holdfast.example.org", "X-Vault-AWS-IAM-Server-ID"
FORM = "Action=GetCallerIdentity&Version=2011-06-15"
CANONICAL = f"arn:aws:iam::{ACCOUNT}:role/web"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Mount:
    def __init__(self, path, admin, app, keys):
        self.path, self.admin, self.app, self.keys = path, admin, app, keys

    def configure(self, **settings):
        return self.admin.auth.aws.configure(mount_point=self.path, **settings)

    def put_role(self, name="web", **settings):
        return self.admin.auth.aws.create_role(name, mount_point=self.path, **settings)

    def log_in(self, **options):
        options = {"header_value": SERVER_ID, "role": "web", "mount_point": self.path, **options}
        return self.app.auth.aws.iam_login(*self.keys, **options)["auth"]

    def log_in_by_botocore(self, region="eu-west-1", url=None, form=FORM, signed=None, unsigned=None, **fields):
        """Nothing is sent to the URL: it is only signed."""
        headers = {"Content-Type": "application/x-www-form-urlencoded", **({HEADER: SERVER_ID} if signed is None else signed)}
        request = AWSRequest("POST", url or f"https://sts.{region}.amazonaws.com/", headers, form)
        SigV4Auth(Credentials(*self.keys), "sts", region).add_auth(request)
        body = {
            "role": "web",
            "iam_http_request_method": "POST",
            "iam_request_url": encoded(request.url),
            "iam_request_headers": encoded(json.dumps({**request.headers, **(unsigned or {})})),
            "iam_request_body": encoded(form),
        }
        return self.app.login(f"/v1/auth/{self.path}/login", json={**body, **fields})["auth"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """These tests would use up the shared node's budget of refused logins."""
    with Cluster(1, home=tmp_path_factory.mktemp("aws")) as cluster:
        yield cluster


@pytest.fixture
def mount(clouds, cluster, root, policy):
    with requests.Session() as session:
        session.verify, session.trust_env = str(cluster.ca_file), False
        admin, app = (hvac.Client(cluster.addresses[0], token, session=session) for token in (cluster.root_token, ""))
        mount = Mount(root.environment, admin, app, (SESSION_KEY_ID, SECRET_KEYS[SESSION_KEY_ID], clouds.issue_token()))
        admin.sys.enable_auth_method("aws", path=mount.path)
        assert mount.configure(iam_server_id_header_value=SERVER_ID, sts_endpoint=clouds.url + "/sts/{region}").status_code == 204
        role = {"auth_type": "iam", "resolve_aws_unique_ids": False, "policies": [policy("read")], "ttl": "10m", "max_ttl": "2h"}
        assert mount.put_role(bound_iam_principal_arn=ROLE, **role).status_code == 204
        yield mount
        admin.sys.disable_auth_method(mount.path)


def test_the_region_is_that_of_the_signature(mount, clouds, cluster, root):
    for region in ("us-east-1", "eu-west-1", "ap-southeast-2"):
        for log_in in (mount.log_in, mount.log_in_by_botocore):
            assert log_in(region=region)["metadata"]["canonical_arn"] == CANONICAL
            assert clouds.requests.pop().path == f"/sts/{region}/"
    root.put("key", "value")
    with holdfast.Client(profile=cluster.profile, environment=root.environment, token=mount.app.token) as client:
        assert client.get("key").reveal() == "value"


def test_the_same_role_name_in_another_account_is_refused_right_after_a_login(mount, clouds, cluster):
    def failures():
        return json.loads(cluster.run("audit", "query", "--operation", "login.failed", "-o", "json"))["records"]

    for bound in (ROLE, f"arn:aws:iam::{ACCOUNT}:role/*"):
        mount.put_role(bound_iam_principal_arn=bound)
        clouds.caller = SESSION
        mount.log_in()
        clouds.caller = SESSION.replace(ACCOUNT, OTHER_ACCOUNT)
        earlier = failures()
        with pytest.raises(InvalidRequest):
            mount.log_in()
        assert [record["subject"] for record in failures() if record not in earlier] == ["claims"]


def test_a_role_with_a_path_logs_in_and_renews(mount):
    assert mount.log_in()["lease_duration"] <= 600
    assert mount.app.auth.token.renew_self("1h")["auth"]["lease_duration"] > 600
    assert mount.app.auth.token.lookup_self()["data"]["path"] == f"auth/{mount.path}/login"
    assert mount.admin.auth.aws.read_role("web", mount.path)["bound_iam_principal_arn"] == [ROLE]


def test_the_callers_own_claims_are_recorded_but_decide_nothing(mount, clouds, cluster):
    entity = mount.log_in()["entity_id"]
    clouds.caller = SESSION.replace("i-0abc", mount.path + "-session")
    assert entity and mount.log_in()["entity_id"] == entity
    assert mount.path + "-session" in cluster.run("audit", "query", "--operation", "login.jwt", "--detail", "-o", "json")
    for caller in ("sts::{}:assumed-role/intern/web", "iam::{}:user/web", "sts::{}:federated-user/web"):
        clouds.caller = "arn:aws:" + caller.format(ACCOUNT)
        with pytest.raises(InvalidRequest):
            mount.log_in_by_botocore(canonical_arn=CANONICAL, client_arn=SESSION)
    assert "role/intern is not in" in cluster.run("audit", "query", "--operation", "login.cause", "--detail", "-o", "json")


def test_an_empty_binding_is_refused(mount):
    for name, bound in (("new", None), ("web", ""), ("web", []), ("web", " , ")):
        with pytest.raises(InvalidRequest, match="is required"):
            mount.put_role(name, bound_iam_principal_arn=bound)
    assert mount.admin.auth.aws.list_roles(mount.path)["keys"] == ["web"]
    mount.log_in()


def test_a_binding_that_cannot_be_enforced_is_refused(mount):
    for bound in ("*", "arn:aws:iam::*", "arn:aws:iam::*:role/*", ROLE.replace("web", "*"), CANONICAL + "*", SESSION, "web"):
        with pytest.raises(InvalidRequest, match="bound_iam_principal_arn"):
            mount.put_role(bound_iam_principal_arn=bound)
    for name, value in {"auth_type": "ec2", "bound_vpc_id": "vpc-1", "resolve_aws_unique_ids": True}.items():
        with pytest.raises(InvalidRequest, match=f"{name} is not supported"):
            mount.put_role(**{name: value})


def test_a_login_without_a_role_uses_the_name_of_the_iam_role(mount, clouds):
    assert "by account and name" in mount.put_role("api", bound_iam_principal_arn=CANONICAL.replace("web", "API"))["warnings"][0]
    clouds.caller = SESSION.replace("web", "API")
    assert mount.log_in(role=None)["metadata"]["role"] == "api"


def test_only_the_exact_request_for_this_cluster_reaches_sts(mount, clouds):
    for request, cause in (
        ({"signed": {}}, HEADER),
        ({"signed": {HEADER: "other.example.org"}}, HEADER),
        ({"signed": {}, "unsigned": {HEADER: SERVER_ID}}, HEADER),
        ({"unsigned": {HEADER.lower(): SERVER_ID}}, "one value"),
        ({"signed": {HEADER: SERVER_ID, "Accept": "application/json"}}, "covers a header"),
        ({"form": FORM + "&Action=AssumeRole"}, "iam_request_body"),
        ({"url": clouds.url + "/?Action=AssumeRole"}, "without a query"),
        ({"url": clouds.url.replace("127.0.0.1", "localhost")}, "host of STS"),
        ({"url": clouds.url, "region": "s3-us-west-2"}, "AWS region"),
        ({"url": clouds.url, "region": "eu.x-west-1"}, "AWS region"),
        ({"iam_http_request_method": "GET"}, "POST"),
        ({"iam_request_headers": "?"}, "iam_request_headers"),
    ):
        with pytest.raises(InvalidRequest, match=cause):
            mount.log_in_by_botocore(**request)
    assert not clouds.requests
    mount.log_in_by_botocore(unsigned={"X-Amz-Target": "Other"})
    assert not clouds.requests[0].header("X-Amz-Target")


def test_only_an_exact_answer_of_sts_is_trusted(mount, clouds):
    good = aws_login.sts_reply("GetCallerIdentity", {"Arn": SESSION, "Account": ACCOUNT}).body.decode()
    for status, body in (
        (200, json.dumps({"echo": good})),
        (200, f"<Other>{good}</Other>"),
        (200, good + good),
        (200, good.replace("<Arn>", f"<Arn>{SESSION}</Arn><Arn>")),
        (200, good.replace(f">{ACCOUNT}<", f">{OTHER_ACCOUNT}<")),
        (200, good.replace("arn:aws:", "arn:aws-cn:")),
        (307, good),
        (400, aws_login.sts_error("Throttling", "Rate exceeded").response.body.decode()),
    ):
        clouds.answer = Response(status, body.encode())
        with pytest.raises(VaultDown):
            mount.log_in()
    clouds.answer = Response(200, f'<?xml version="1.0"?>{good}\n'.replace("><", ">\n  <").encode())
    mount.log_in()


def test_a_team_manages_its_roles_by_a_vault_policy(mount):
    admin = mount.admin
    admin.sys.create_or_update_policy(
        mount.path, f'path "auth/{mount.path}/role/shop-*" {{ capabilities = ["create", "update"] }}'
    )
    mount.app.token = admin.auth.token.create(policies=[mount.path])["auth"]["client_token"]
    team = Mount(mount.path, mount.app, mount.app, mount.keys)
    team.put_role("shop-web", bound_iam_principal_arn=ROLE, policies=[mount.path])
    for name, policy in (("web", mount.path), ("shop-root", "root")):
        with pytest.raises((Forbidden, InvalidRequest)):
            team.put_role(name, bound_iam_principal_arn=ROLE, policies=[policy])
    assert mount.path in mount.log_in(role="shop-web")["policies"]


def test_a_wrong_key_is_refused(mount):
    mount.keys = (SESSION_KEY_ID, "wrong", mount.keys[2])
    with pytest.raises(InvalidRequest, match="SignatureDoesNotMatch"):
        mount.log_in()


def test_the_configuration_needs_permission_and_applies_to_existing_roles(mount, clouds):
    mount.log_in()
    for change in (mount.app.auth.aws.configure, mount.app.auth.aws.delete_config):
        with pytest.raises(Forbidden):
            change(mount_point=mount.path)
    with pytest.raises(InvalidRequest, match="is required"):
        mount.configure(iam_server_id_header_value="")
    assert "secret_key" in str(mount.configure(iam_server_id_header_value="new", secret_key="unused")["warnings"])
    settings = mount.admin.auth.aws.read_config(mount.path)
    assert settings["sts_endpoint"].startswith(clouds.url) and "secret_key" not in settings
    mount.log_in(header_value="new")
    mount.admin.auth.aws.delete_config(mount.path)
    assert not mount.app.is_authenticated()
    with pytest.raises(InvalidRequest, match="not configured"):
        mount.log_in(header_value="new")
    mount.configure(iam_server_id_header_value=SERVER_ID, sts_endpoint=settings["sts_endpoint"])
    mount.log_in()
