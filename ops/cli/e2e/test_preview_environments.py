"""`env create --from`, `env delete` with secrets, and `secret destroy -r`."""

import json
import shlex

from command_support import CommandCase

VALUES = {"api/a": "1", "api/b": "2", "api2/c": "3"}
CREATE = "holdfast env create $APP-pr --from $APP"
DESTROY = "holdfast env delete $APP --destroy-secrets --yes"


class PreviewEnvironments(CommandCase):
    def setUp(self):
        super().setUp()
        self.sh("holdfast import - --format json", json.dumps(VALUES))

    def limited(self, denied):
        """The flag for an administrator's token with one deny rule."""
        allowed = "*:*:read,list,promote,destroy,environments,governance,policies"
        self.sh(f"holdfast policy put $APP --allow '{allowed}' --deny \"{denied}\" --yes")
        self.sh("rm -f token; holdfast token create $APP --policy $APP --ttl 1h --out token")
        return "--token-file token"

    def test_a_preview_is_created_and_deleted(self):
        self.assert_includes(self.json(CREATE), {"secrets": 3, "approvals": 1})
        self.assertEqual(self.json("holdfast export -e $APP-pr"), VALUES)
        self.fails(6, "exists already", CREATE)
        self.sh("holdfast rm $APP-pr:api/a && holdfast secret destroy $APP-pr:api/b --yes")
        self.fails(6, "--destroy-secrets", "holdfast env delete $APP-pr --yes")
        self.fails(2, "no terminal", "holdfast env delete $APP-pr --destroy-secrets")
        terminal = shlex.quote("import pty, sys; pty.spawn(sys.argv[1:])")
        for flag, answer, shown in [("--yes", "", "in use"), ("", "no\n", "nothing was done"), ("", "yes\n", "its 3 secrets")]:
            self.assertIn(shown, self.sh(f"python3 -c {terminal} holdfast env delete $APP-pr {flag}", answer))
        self.assertNotIn(f"{self.app}-pr", self.sh("holdfast env list"))

    def test_a_failed_copy_is_finished_by_the_same_command(self):
        self.fails(4, "same command again", f"{CREATE} {self.limited('*:api/b:promote')}")
        self.fails(0, "needs approval", "holdfast cp api/a --to $APP-pr --dry-run")
        self.assert_includes(self.json(CREATE), {"secrets": 3, "approvals": 1})
        deleted = self.fails(0, "copies of 3 secrets", "holdfast env delete $APP-pr --destroy-secrets --yes")
        self.assertNotIn("still has", deleted.stderr)

    def test_a_copy_evades_no_approval_or_deny_rule(self):
        self.fails(6, "exists already", "holdfast env create production --from $APP")
        self.fails(6, "needs approval", "holdfast env create $APP-pr --from production")
        self.fails(3, "does not exist", f"{CREATE}-typo")
        self.fails(4, "governance", f"{CREATE} {self.limited('*:*:governance')}")
        self.limited("$APP:api/b:read")
        self.fails(6, "denies reading api/b", CREATE)
        self.assertNotIn(f"{self.app}-pr", self.sh("holdfast env list"))

    def test_a_refused_deletion_destroys_nothing(self):
        for denied in ["$APP:api/b:destroy", "$APP:api/b:list", "*:*:environments"]:
            self.fails(4, "", f"{DESTROY} {self.limited(denied)}")
        self.sh("holdfast change require $APP:api2/")
        self.fails(6, "protected folders", DESTROY)
        self.fails(6, "requires approval", "holdfast secret destroy -r api2/ --yes")
        self.assertEqual(self.json("holdfast export"), VALUES)

    def test_a_folder_is_destroyed_with_its_deleted_secrets_and_old_versions(self):
        self.put("api/a", "newer")
        self.sh("holdfast secret destroy api/a --yes && holdfast rm api/b")
        self.fails(2, "no terminal", "holdfast secret destroy -r api")
        for path in ["''", "/", "$APP:"]:
            self.fails(2, "unset variable", f"holdfast secret destroy -r {path} --yes")
        self.assertEqual(self.json("holdfast secret destroy -r api --yes")["destroyed"], ["api/a", "api/b"])
        self.assertEqual(self.json("holdfast secret destroy -r api/ --yes")["destroyed"], [])
        self.assertEqual(self.json("holdfast export"), {"api2/c": "3"})
        self.sh(DESTROY)
