"""The fakes, with each vendor's own SDK as the client. This shows that requests and answers have the right shape."""

import os
import time
import unittest
import uuid
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from unittest.mock import patch

import hvac
import vendor
from azure.core.exceptions import ClientAuthenticationError, HttpResponseError, ResourceExistsError, ResourceNotFoundError
from azure.identity import ClientSecretCredential, ManagedIdentityCredential, WorkloadIdentityCredential
from botocore.exceptions import ClientError
from botocore.utils import ContainerMetadataFetcher, InstanceMetadataFetcher
from fakes import start
from fakes.gcp_secret import crc32c
from fakes.service import openssl
from google.api_core import exceptions as google
from google.auth import identity_pool
from google.auth.compute_engine import _metadata
from google.auth.exceptions import OAuthError, RefreshError
from google.auth.transport.requests import Request
from google.oauth2 import service_account


class Fake(unittest.TestCase):
    kind = ""

    def setUp(self):
        stack = ExitStack()
        self.addCleanup(stack.close)
        self.server = stack.enter_context(start(self.kind, tls=self.kind == "azure"))
        self.facts = self.server.describe()
        self.addCleanup(lambda: self.assertEqual(self.server.crashes, []))


class Aws(Fake):
    kind = "aws"

    def setUp(self):
        super().setUp()
        self.client = vendor.aws_client(self.facts)

    @contextmanager
    def refused(self, code, status=400):
        with self.assertRaises(ClientError) as caught:
            yield
        response = caught.exception.response
        self.assertEqual((response["Error"]["Code"], response["ResponseMetadata"]["HTTPStatusCode"]), (code, status))

    def test_a_label_moves_only_from_the_expected_version(self):
        first = self.client.create_secret(Name="a", SecretString="1")["VersionId"]
        second = self.client.put_secret_value(SecretId="a", SecretBinary=b"\xff", VersionStages=["MINE"])["VersionId"]
        move = {"SecretId": "a", "VersionStage": "AWSCURRENT", "MoveToVersionId": second}
        self.assertEqual(self.client.get_secret_value(SecretId="a")["SecretString"], "1")
        with self.refused("InvalidParameterException"):
            self.client.update_secret_version_stage(**move, RemoveFromVersionId=str(uuid.uuid4()))
        self.client.update_secret_version_stage(**move, RemoveFromVersionId=first)
        self.assertEqual(self.client.get_secret_value(SecretId="a")["SecretBinary"], b"\xff")
        self.assertEqual(self.client.describe_secret(SecretId="a")["VersionIdsToStages"][first], ["AWSPREVIOUS"])

    def test_a_token_repeats_only_the_same_value(self):
        self.client.create_secret(Name="a")
        same = {"SecretId": "a", "ClientRequestToken": "t" * 32}
        for _ in range(2):
            self.client.put_secret_value(**same, SecretString="1")
        self.assertEqual(len(self.client.list_secret_version_ids(SecretId="a", IncludeDeprecated=True)["Versions"]), 1)
        with self.refused("ResourceExistsException"):
            self.client.put_secret_value(**same, SecretString="2")

    def test_limits_are_enforced(self):
        for name, value in [("a:b", "1"), ("a" * 513, "1"), ("a", ""), ("a", "x" * 65_537)]:
            with self.refused("ValidationException"):
                self.client.create_secret(Name=name, SecretString=value)
        self.client.create_secret(Name="a", SecretString="x" * 65_536)
        with self.refused("InvalidParameterException"):
            self.client.tag_resource(SecretId="a", Tags=[{"Key": f"k{n}", "Value": ""} for n in range(51)])
        for _ in range(99):
            self.server.service.put("a", b"1")
        with self.refused("LimitExceededException"):
            self.client.put_secret_value(SecretId="a", SecretString="2")
        self.server.service.clock_offset += 25 * 3600
        self.client.put_secret_value(SecretId="a", SecretString="2")

    def test_a_deleted_name_is_blocked_until_it_is_restored(self):
        self.client.create_secret(Name="a", SecretString="1")
        self.client.delete_secret(SecretId="a", RecoveryWindowInDays=7)
        with self.refused("InvalidRequestException"):
            self.client.create_secret(Name="a", SecretString="2")
        self.client.restore_secret(SecretId="a")
        self.assertEqual(self.client.get_secret_value(SecretId="a")["SecretString"], "1")

    def test_a_partial_arn_can_be_misread(self):
        arn = self.client.create_secret(Name="db-secret", SecretString="1")["ARN"]
        self.client.get_secret_value(SecretId=arn)
        with self.refused("ResourceNotFoundException"):
            self.client.get_secret_value(SecretId=arn[:-7])

    def test_lists_have_empty_pages_and_lag(self):
        for number in range(101):
            self.server.service.put(f"app/{number}", b"1")
        self.server.inject("empty_pages")
        self.server.inject("lag")
        self.server.service.put("app/late", b"1")
        pages = self.client.get_paginator("list_secrets").paginate(Filters=[{"Key": "name", "Values": ["app/"]}])
        self.assertEqual([len(page["SecretList"]) for page in pages], [0, 100, 0, 1])

    def test_a_rotation_is_asynchronous_and_a_leftover_blocks_the_next(self):
        self.client.create_secret(Name="a", SecretString="1")
        self.client.rotate_secret(SecretId="a", RotationLambdaARN=self.facts["rotation_lambda_arn"])
        self.server.service.clock_offset += 1
        self.assertNotEqual(self.client.get_secret_value(SecretId="a")["SecretString"], "1")
        self.server.inject("stuck_rotation")
        self.client.rotate_secret(SecretId="a")
        with self.refused("InvalidRequestException"):
            self.client.rotate_secret(SecretId="a")

    def test_signatures_and_faults_give_the_vendors_errors(self):
        wrong = vendor.aws_client(self.facts, aws_access_key_id=self.facts["access_key_id"], aws_secret_access_key="wrong")
        with self.refused("InvalidSignatureException"):
            wrong.list_secrets()
        for kind, *expected in [
            ("throttle", "ThrottlingException"),
            ("deny", "AccessDeniedException"),
            ("error", "InternalServiceError", 500),
        ]:
            self.server.inject(kind, count=1)
            with self.refused(*expected):
                self.client.list_secrets()

    def session(self, given, token="SessionToken"):
        keys = {"aws_access_key_id": given["AccessKeyId"], "aws_secret_access_key": given["SecretAccessKey"]}
        return vendor.aws_client(self.facts, **keys, aws_session_token=given[token])

    def test_another_account_must_assume_the_role(self):
        keys = {f"aws_{name}": self.facts[f"other_{name}"] for name in ("access_key_id", "secret_access_key")}
        with self.refused("AccessDeniedException"):
            vendor.aws_client(self.facts, **keys).list_secrets()
        sts, role = vendor.aws_client(self.facts, "sts", **keys), {"RoleArn": self.facts["role_arn"], "RoleSessionName": "test"}
        with self.refused("AccessDenied", 403):
            sts.assume_role(**role)
        session = self.session(sts.assume_role(**role, ExternalId=self.facts["external_id"])["Credentials"])
        session.list_secrets()
        self.server.service.tokens.clear()
        with self.refused("ExpiredTokenException"):
            session.list_secrets()

    def test_platform_identities_log_in(self):
        role = {
            "RoleArn": self.facts["role_arn"],
            "RoleSessionName": "test",
            "WebIdentityToken": self.facts["web_identity_token"],
        }
        self.session(vendor.aws_client(self.facts, "sts").assume_role_with_web_identity(**role)["Credentials"]).list_secrets()
        headers = {"Authorization": self.facts["container_authorization_token"]}
        given = ContainerMetadataFetcher().retrieve_full_uri(self.facts["container_credentials_uri"], headers)
        self.session(given, "Token").list_secrets()
        given = InstanceMetadataFetcher(30, base_url=self.facts["metadata_endpoint"], env={}).retrieve_iam_role_credentials()
        self.session(
            {"AccessKeyId": given["access_key"], "SecretAccessKey": given["secret_key"], **given}, "token"
        ).list_secrets()


class Azure(Fake):
    kind = "azure"

    def setUp(self):
        super().setUp()
        self.client = vendor.azure_client(self.facts)

    def test_names_ignore_case_and_tags_belong_to_one_version(self):
        first = self.client.set_secret("Db", "1", tags={"owner": "me"}, content_type="text/plain").properties.version
        self.client.set_secret("dB", "2")
        newest, old = self.client.get_secret("db"), self.client.get_secret("db", first)
        self.assertEqual(
            (newest.value, newest.properties.tags, old.value, old.properties.tags), ("2", None, "1", {"owner": "me"})
        )
        self.assertEqual(len(list(self.client.list_properties_of_secret_versions("db"))), 2)

    def test_limits_are_enforced(self):
        many = {f"k{n}": "" for n in range(16)}
        for name, value, tags in [("a_b", "1", None), ("a" * 128, "1", None), ("a", "x" * 25_601, None), ("a", "1", many)]:
            with self.assertRaisesRegex(HttpResponseError, "BadParameter"):
                self.client.set_secret(name, value, tags=tags)

    def test_an_expired_version_is_returned_and_a_disabled_one_is_not(self):
        version = self.client.set_secret("a", "1", expires_on=datetime(2020, 1, 1, tzinfo=UTC)).properties.version
        self.assertEqual(self.client.get_secret("a").value, "1")
        self.client.update_secret_properties("a", version, enabled=False)
        with self.assertRaisesRegex(HttpResponseError, "SecretDisabled"):
            self.client.get_secret("a")

    def test_a_deleted_name_is_blocked_until_it_is_recovered(self):
        self.client.set_secret("a", "1")
        self.client.begin_delete_secret("a", _polling_interval=0.01).wait()
        with self.assertRaises(ResourceNotFoundError):
            self.client.get_secret("a")
        with self.assertRaisesRegex(ResourceExistsError, "ObjectIsDeletedButRecoverable"):
            self.client.set_secret("a", "2")
        self.client.begin_recover_deleted_secret("a", _polling_interval=0.01).wait()
        self.assertEqual(self.client.get_secret("a").value, "1")

    def test_lists_have_empty_pages(self):
        for number in range(26):
            self.server.service.put(f"s{number}", b"1")
        self.server.inject("empty_pages")
        self.assertEqual([len(list(page)) for page in self.client.list_properties_of_secrets().by_page()], [0, 25, 0, 1])

    def test_the_write_quota_is_enforced(self):
        self.client.set_secret("a", "1")
        self.server.enforces_quotas = True
        self.server.traffic.windows[0].extend([time.monotonic() + 600] * 300)
        with self.assertRaisesRegex(HttpResponseError, "Throttled"):
            self.client.set_secret("a", "2")

    def test_every_kind_of_identity_logs_in(self):
        facts, file = self.facts, self.server.service.folder / "federated-token"
        file.write_text(facts["federated_token"])
        identity = {"tenant_id": facts["tenant_id"], "client_id": facts["client_id"], **vendor.entra_options(facts)}
        vendor.azure_client(facts, WorkloadIdentityCredential(token_file_path=str(file), **identity)).set_secret("a", "1")
        for operation, variables in {
            "InstanceIdentity": {"AZURE_POD_IDENTITY_AUTHORITY_HOST": facts["metadata_endpoint"]},
            "AppServiceIdentity": {"IDENTITY_ENDPOINT": facts["identity_endpoint"], "IDENTITY_HEADER": facts["identity_header"]},
        }.items():
            with patch.dict(os.environ, variables):
                vendor.azure_client(facts, ManagedIdentityCredential(connection_verify=facts["ca_file"])).get_secret("a")
            self.assertGreater(self.server.traffic.counts[operation], 0)
        with self.assertRaisesRegex(ClientAuthenticationError, "AADSTS7000215"):
            vendor.azure_client(facts, ClientSecretCredential(client_secret="wrong", **identity)).get_secret("a")


class Gcp(Fake):
    kind = "gcp"

    def setUp(self):
        super().setUp()
        self.client, self.parent = vendor.gcp_client(self.facts), f"projects/{self.facts['project']}"

    def create(self, name, **settings):
        return self.client.create_secret(
            parent=self.parent, secret_id=name, secret={"replication": {"automatic": {}}, **settings}
        )

    def test_latest_is_the_newest_version_whatever_its_state(self):
        name = self.create("a").name
        first, second = (self.client.add_secret_version(parent=name, payload={"data": value}) for value in (b"\xff", b"2"))
        self.client.disable_secret_version(name=second.name)
        with self.assertRaisesRegex(google.BadRequest, "DISABLED"):
            self.client.access_secret_version(name=f"{name}/versions/latest")
        self.assertEqual(self.client.access_secret_version(name=first.name).payload.data, b"\xff")
        self.client.destroy_secret_version(name=first.name)
        self.assertEqual(
            [version.state.name for version in self.client.list_secret_versions(parent=name)], ["DISABLED", "DESTROYED"]
        )

    def test_checksums_and_limits_are_enforced(self):
        self.assertEqual(crc32c(b"123456789"), 0xE3069283)
        name = self.create("a").name
        self.client.add_secret_version(parent=name, payload={"data": b"123456789", "data_crc32c": 0xE3069283})
        for payload in [{"data": b"1", "data_crc32c": 1}, {"data": b""}, {"data": b"x" * 65_537}]:
            with self.assertRaises(google.BadRequest):
                self.client.add_secret_version(parent=name, payload=payload)
        for identifier, settings in [("a.b", {}), ("b", {"labels": {"Upper": "x"}}), ("b", {"annotations": {"a": "x" * 16_384}})]:
            with self.assertRaises(google.BadRequest):
                self.create(identifier, **settings)
        with self.assertRaises(google.Conflict):
            self.create("a")

    def test_an_etag_guards_metadata_and_deletion(self):
        old = self.create("a")
        change = {"name": old.name, "etag": old.etag, "annotations": {"owner": "me"}}
        new = self.client.update_secret(secret=change, update_mask={"paths": ["annotations"]})
        self.assertEqual(dict(self.client.get_secret(name=old.name).annotations), {"owner": "me"})
        with self.assertRaisesRegex(google.BadRequest, "etag"):
            self.client.delete_secret(request={"name": old.name, "etag": old.etag})
        self.client.delete_secret(request={"name": old.name, "etag": new.etag})
        self.create("a")

    def test_a_regional_secret_refuses_replication(self):
        self.parent += f"/locations/{self.facts['location']}"
        with self.assertRaisesRegex(google.BadRequest, "replication"):
            self.create("a")
        self.client.create_secret(parent=self.parent, secret_id="a", secret={"labels": {"a": "b"}})
        self.assertEqual(len(list(self.client.list_secrets(parent=self.parent))), 1)

    def test_lists_have_empty_pages(self):
        for number in range(26):
            self.server.service.put(f"s{number}", b"1")
        self.server.inject("empty_pages")
        self.assertEqual([len(page.secrets) for page in self.client.list_secrets(parent=self.parent).pages], [0, 25, 0, 1])

    def test_every_kind_of_identity_logs_in(self):
        account = self.facts["external_account"]
        # Impersonation is not covered: the SDK accepts only Google's own address for it.
        credentials = identity_pool.Credentials.from_info(account, scopes=vendor.SCOPES)
        credentials.refresh(Request())
        self.assertTrue(self.server.service.is_valid(credentials.token))
        root = f"{self.facts['metadata_endpoint']}/computeMetadata/v1/"
        token = _metadata.get(Request(), "instance/service-accounts/default/token", root=root)
        self.assertTrue(self.server.service.is_valid(token["access_token"]))
        with self.assertRaises(OAuthError):
            identity_pool.Credentials.from_info({**account, "audience": "other"}, scopes=vendor.SCOPES).refresh(Request())

    def test_another_key_is_refused(self):
        info = {**self.facts["service_account"], "private_key": openssl("genpkey", "-algorithm", "RSA").decode()}
        with self.assertRaisesRegex(RefreshError, "Invalid JWT Signature"):
            service_account.Credentials.from_service_account_info(info, scopes=vendor.SCOPES).refresh(Request())


class VaultProxy(Fake):
    kind = "vault"

    def test_requests_pass_through_and_faults_apply(self):
        kv = vendor.Vault(self.facts).kv
        self.server.inject("error_after_success", operations=["write"], count=1)
        with self.assertRaises(hvac.exceptions.VaultDown):
            kv.create_or_update_secret("app/a", {"n": "1"}, cas=0)
        with self.assertRaisesRegex(hvac.exceptions.InvalidRequest, "check-and-set"):
            kv.create_or_update_secret("app/a", {"n": "2"}, cas=0)
        self.assertEqual(kv.list_secrets("app")["data"]["keys"], ["a"])
        self.assertEqual(self.server.service.versions("app/a"), [b'{"n":"1"}'])
        self.assertEqual([self.server.traffic.counts[access] for access in ("write", "list", "read")], [2, 1, 0])
