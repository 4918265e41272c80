"""The disclosure gate, as a real webhook and the holders of tokens meet it."""

import uuid

from command_support import CommandCase
from harness import until


class Gate(CommandCase):
    def setUp(self):
        super().setUp()
        self.value = uuid.uuid4().hex
        self.put("app/db", {"username": "app", "password": self.value})

    def readers(self):
        return {reader["principal"] for reader in self.json("holdfast secret readers app/db")["readers"]}

    def test_a_webhook_and_its_author_are_recorded_before_it_gets_a_value(self):
        passwords, recorded = [self.value], []

        def webhook(_method, _path, body):
            if body.get("password") and not recorded:
                recorded.append(self.readers())
            if body["step"] == "set":
                passwords.append(body["password"])
            return 200, {"missing": [], "works": body.get("password") == passwords[-1]}

        token = self.token("$APP:*:read,list,update,governance")
        self.sh(f"holdfast connection put crm --kind webhook --address {self.serve(webhook)} --no-tls")
        self.sh("holdfast rotate schedule create app/ --never --connection crm --strategy immediate", HOLDFAST_TOKEN=token)
        self.sh("holdfast rotate now app/db")
        until("the webhook has a new password", lambda: len(passwords) > 1)
        self.assertEqual(recorded, [{self.app, "connection/crm"}])
        self.assertIn("app/db", self.sh("holdfast audit seen $APP"))

    def test_a_wrapping_does_not_open_while_its_creator_is_denied(self):
        token = self.token("$APP:*:read")
        self.sh("holdfast get app/db --wrap-ttl 5m -o raw > wrapping", HOLDFAST_TOKEN=token)
        self.sh('holdfast policy put $APP --allow "$APP:*:read" --deny "$APP:app/db:read"')
        self.fails(4, "no longer have permission", "holdfast unwrap - < wrapping")
        self.sh('holdfast policy put $APP --allow "$APP:*:read" --yes')
        self.assertIn(self.value, self.sh("holdfast unwrap - -o json < wrapping"))
