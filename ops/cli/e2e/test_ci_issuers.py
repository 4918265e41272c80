"""An issuer for CI jobs binds a branch, as a pipeline does."""

from pipeline_support import GITHUB, PipelineCase


class CiIssuers(PipelineCase):
    def setUp(self):
        super().setUp()
        self.token("development:$APP/*:read")
        self.command = "holdfast issuer put $APP --audience holdfast --jwks-file jwks --policy $APP --url"

    def logs_in(self, ref):
        self.write("jwt", self.jwt(ref=ref))
        return self.attempt("holdfast login --issuer $APP --jwt-file jwt -o raw").returncode == 0

    def test_every_branch_is_admitted_only_on_purpose(self):
        github = f"{self.command} {GITHUB} --bound-claim repository=acme/shop"
        self.fails(2, "every branch", github)
        self.sh(f"{github} --bound-claim ref=refs/heads/main")
        self.fails(2, "every branch", f"{github} --yes")
        self.assertEqual([self.logs_in("refs/heads/main"), self.logs_in("refs/heads/try")], [True, False])
        self.sh(f"{github} --glob --bound-claim 'ref=*' --yes")
        self.assertTrue(self.logs_in("refs/heads/try"))

    def test_people_at_gitlab_have_no_branch(self):
        gitlab = f"{self.command} https://gitlab.com --bound-claim"
        for claim in "project_id=815", "namespace_path=acme", "'sub=project_path:acme/web:*' --glob":
            self.fails(2, "every branch", f"{gitlab} {claim}")
        self.sh(f"{gitlab} groups=acme")
