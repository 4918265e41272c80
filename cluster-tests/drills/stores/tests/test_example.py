"""The manual's first example, with the real OpenBao and no proxy."""

import json

from fakes.openbao import ROOT_TOKEN
from fakes.vault import VaultProxy
from fixture import StoreCase, shared_openbao
from harness import until

COMMANDS = """
holdfast store put bao -e production --kind vault --endpoint http://127.0.0.1:8200 --credential stores/bao
holdfast route put apps -e production --prefix app/ --to bao
"""


class Example(StoreCase):
    environment = "production"

    def test_two_commands_put_a_secret_into_openbao_with_the_same_fields(self):
        self.require_openbao()
        url = shared_openbao()
        bao, fields = VaultProxy(url, ROOT_TOKEN), {"username": "app", "password": 'pä ss"word', "port": 5432}
        self.api.put("stores/bao", {"token": ROOT_TOKEN})
        self.api.put("app/db", fields)
        self.api.put("application/db", "not selected")
        self.sh("set -e; unset HOLDFAST_ENV" + COMMANDS.replace("http://127.0.0.1:8200", url))
        until("app/db is in OpenBao", lambda: bao.current("app/db"))
        self.assertEqual(json.loads(bao.current("app/db")), fields)
        self.check("apps")
        self.assertEqual(bao.names(), ["app/db"])
        self.assertEqual(len(self.audit("--actor store/bao --operation secret.read --subject app/db")), 1)
