"""The manual's commands for Vault's static roles, with a real OpenBao and a real PostgreSQL."""

from fakes import start
from fixture import StoreCase
from testkit import Guide, Postgres


class StaticRoles(StoreCase):
    def test_a_rotation_by_vault_is_pulled(self):
        self.require_openbao()
        self.require(Postgres.is_installed(), "PostgreSQL is not installed")
        database, bao = self.enterContext(Postgres()), self.stack.enter_context(start("vault"))
        database.owner("CREATE ROLE app LOGIN")
        url = f"postgresql://postgres:{database.password}@127.0.0.1:{database.port}/postgres?sslmode=disable"
        connection = {"plugin_name": "postgresql-database-plugin", "allowed_roles": "*", "connection_url": url}
        bao.service.api("POST", "sys/mounts/database", {"type": "database"})
        bao.service.api("POST", "database/config/main", connection)
        bao.service.api("POST", "database/static-roles/app", {"db_name": "main", "username": "app", "rotation_period": "24h"})
        self.api.put("stores/bao", {"token": bao.service.token})
        guide = Guide("operate/stores/vault.md", {"https://vault.example.com:8200": bao.url, " -e production": ""})
        *setup, rotate = guide.blocks("Rotate static roles")[0].splitlines()
        for command in setup:
            self.sh(command)
        self.check("roles")
        old = self.api.get("db/app")
        self.assertTrue(database.logs_in(old["username"], old["password"]))
        self.sh(rotate)
        logins = [self.api.get("db/app"), old]
        self.assertEqual([database.logs_in(login["username"], login["password"]) for login in logins], [True, False])
        self.assertEqual(len(self.api.history("db/app")), 2)
        self.sh("holdfast store check roles")
