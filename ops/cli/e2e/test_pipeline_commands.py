"""`holdfast pipeline` as an administrator uses it. test_pipelines.py tests it in CI jobs."""

import base64
import json

from command_support import CommandCase, parse_table
from harness import openssl


class Definitions(CommandCase):
    def test_a_pipeline_is_listed_with_what_it_grants_until_it_is_deleted(self):
        public = openssl(self.home, "pkey -pubout -outform DER", openssl(self.home, "genpkey -algorithm ed25519"))[-32:]
        key = {"kty": "OKP", "crv": "Ed25519", "x": base64.urlsafe_b64encode(public).rstrip(b"=").decode()}
        self.write("jwks", json.dumps({"keys": [key]}))
        grants = "--bound-claim 'ref=*' --prefix app/ --may-write app/build/ --hold 30m"
        self.sh(f"holdfast pipeline put $APP --issuer github --jwks-file jwks --repository-id 4711 {grants}")
        self.fails(4, "may not", "holdfast pipeline delete $APP", HOLDFAST_TOKEN=self.token("$APP:*:read"))
        [row] = parse_table(self.sh("holdfast pipeline list"))
        self.assert_includes(row, {"PIPELINE": self.app, "READS": "app/*", "WRITES": "app/build/*", "HOLD": "30m"})
        self.assertIn("repository_id=4711", row["CLAIMS"])
        self.sh("holdfast pipeline delete $APP")
        self.assertEqual(self.json("holdfast pipeline list")["pipelines"], [])
