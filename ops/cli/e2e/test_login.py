"""`holdfast login`: single sign-on, what a login remembers, and which certificates are trusted."""

import http.client
import re
import socket
import subprocess
from urllib.parse import urlsplit

from harness import TIED, free_ports
from login_support import WorkstationCase

LOGIN = "holdfast login $URL --user $APP --password-file password --ca-file $CA"


class SingleSignOn(WorkstationCase):
    def start_login(self, flags, port=0, **variables):
        """Returns the waiting command, and the provider's address that it has printed."""
        command = [*TIED, "bash", "-c", f"exec holdfast login $URL --mount $APP --callback-port {port} {flags}"]
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        login = self.enterContext(subprocess.Popen(command, cwd=self.home, env=self.variables | variables, text=True, **pipes))
        self.addCleanup(login.kill)
        return login, next(found[0] for line in login.stderr if (found := re.search(r"http\S+/authorize\S+", line)))

    def test_one_command_finds_the_method_and_opens_the_browser(self):
        self.fails(2, "so this is a password login", "holdfast login $URL --ca-file $CA")
        provider = self.add_sso("oidc")
        self.assertIn("logged in as Ana Lima", self.sh("holdfast login $URL/ui/ --callback-port 0"))
        self.expect("page", "You are logged in")
        self.assertEqual(provider.requests[0]["code_challenge_method"], "S256")
        self.assertEqual(self.principal(), "jwt/oidc.people/00u1")

    def test_a_listed_mount_needs_no_flag_and_several_need_a_choice(self):
        self.add_sso(f"corp/{self.app}", visibility="unauth")
        self.assertIn("logged in as Ana Lima", self.sh("holdfast login $URL --callback-port 0"))
        self.add_sso(self.app, visibility="unauth")
        self.fails(2, f"several oidc mounts: corp/{self.app}, {self.app}", "holdfast login --method oidc")

    def test_a_plain_login_repeats_the_mount_the_role_and_the_port(self):
        provider, (port,) = self.add_sso(self.app), free_ports(1)
        self.sh(f"holdfast login $URL --mount $APP --role people --callback-port {port} && holdfast logout")
        self.assertIn("Ana Lima", self.json("holdfast login")["display_name"])
        self.assertEqual([asked["redirect_uri"] for asked in provider.requests], [f"http://localhost:{port}/oidc/callback"] * 2)

    def test_without_a_browser_the_final_address_is_pasted(self):
        provider = self.add_sso(self.app)
        over_ssh = {"BROWSER": "", "DISPLAY": ":0", "SSH_CONNECTION": "127.0.0.1 1 127.0.0.1 22"}
        for flags, variables in [("--no-browser", {}), ("", over_ssh), ("", {"BROWSER": "false"})]:
            login, url = self.start_login(flags, **variables)
            said, errors = login.communicate(f"{url}\n {provider.redirect(url)} \n", timeout=60)
            self.assertIn("logged in as Ana Lima", said, errors)
            self.assertIn("does not belong to this login", errors)
        self.assertEqual(self.read("page"), "")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            login, url = self.start_login("--no-browser", taken.getsockname()[1])
            self.assertIn("logged in as Ana Lima", login.communicate(f"{provider.redirect(url)}\n", timeout=60)[0])

    def test_idle_connections_and_other_requests_do_not_end_the_login(self):
        provider = self.add_sso(self.app)
        login, url = self.start_login("--no-browser")
        login.stdin.close()
        redirect = urlsplit(provider.redirect(url))
        self.enterContext(socket.create_connection(("127.0.0.1", redirect.port)))
        own = f"{redirect.path}?{redirect.query}"
        for target, status in [("/favicon.ico", 400), (f"{redirect.path}?code=0&state=other", 400), (own, 200)]:
            connection = http.client.HTTPConnection("127.0.0.1", redirect.port, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", target)
            self.assertEqual(connection.getresponse().status, status, target)
        self.assertEqual(login.wait(60), 0)

    def test_a_failure_names_its_cause_and_saves_nothing(self):
        provider, login = self.add_sso(self.app), "holdfast login $URL --mount $APP --callback-port"
        self.fails(2, "the role web does not allow the redirect URI http://localhost:", f"{login} 0 --role web")
        self.fails(5, 'role "nobody" could not be found', f"{login} 0 --role nobody")
        self.fails(2, "no OIDC login at the mount missing", "holdfast login $URL --mount missing --callback-port 0")
        self.fails(2, "no LDAP login at the mount ldap", "holdfast login $URL --method ldap --user ana --password-file - <<< a")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            self.fails(2, "is in use", f"{login} {taken.getsockname()[1]}")
            self.fails(2, "is in use", f"{login} {taken.getsockname()[1]} --no-browser < /dev/null")
        provider.refusal = {"error": "access_denied", "error_description": "not assigned\x1b[2J"}
        self.fails(5, r"access_denied: not assigned\u{1b}[2J", f"{login} 0")
        self.expect("page", "access_denied")
        self.assertFalse(self.profile.exists())

    def test_a_flag_of_another_method_is_refused(self):
        for flags in ["--method oidc --user ana", "--user ana --role a", "--method ldap --code 1", "--method password --mount a"]:
            self.fails(2, "has no effect", f"holdfast login $URL {flags}")
        self.fails(2, "write https://localhost", "holdfast login localhost --user ana")
        self.fails(2, "not an https URL", "holdfast login http://localhost:1 --user ana")
        self.fails(2, "omit --addr", "holdfast login $URL --addr https://localhost:1")


class RememberedServer(WorkstationCase):
    def setUp(self):
        super().setUp()
        self.add_user()

    def test_the_next_command_and_the_next_login_need_no_settings(self):
        self.fails(2, "holdfast login URL", "holdfast token get")
        self.sh("cp $CA ca.pem && holdfast login $APP --addr $URL --ca-file ca.pem --password-file password")
        self.sh("cd / && holdfast logout && holdfast login --password-file ~/password")
        self.assertEqual(self.principal(), self.app)

    def test_a_token_that_is_not_stored_changes_no_profile(self):
        self.sh(f"{LOGIN} -o raw && {LOGIN} --out token")
        self.assertFalse(self.profile.exists())

    def test_another_server_gets_neither_the_token_nor_the_ca_file(self):
        self.sh(LOGIN)
        other = self.variables["URL"].replace("127.0.0.1", "localhost")
        self.fails(7, "system's trust store", f"holdfast --addr {other} --timeout 2s token get")
        self.fails(5, "no token was given", f"holdfast --addr {other} --ca-file $CA token lookup")
        self.sh(LOGIN, URL=other)
        self.assertIn(other, self.profile.read_text())

    def test_an_edited_profile_is_kept_and_the_login_names_another(self):
        self.sh(LOGIN)
        own = self.profile.read_text() + 'environment = "staging"\n'
        self.profile.write_text(own)
        self.assertEqual(self.attempt(LOGIN).stderr, "")
        said = self.fails(0, "is left unchanged", LOGIN, URL=self.variables["URL"].replace("127.0.0.1", "localhost")).stderr
        self.assertEqual(self.profile.read_text(), own)
        self.assertEqual(self.principal(HOLDFAST_CONFIG=re.search(r"HOLDFAST_CONFIG=(\S+)`", said)[1]), self.app)

    def test_the_token_of_last_resort_does_not_follow_a_login_to_another_server(self):
        self.sh("mkdir -p .local/state/holdfast && (umask 077; echo hf_elsewhere > .local/state/holdfast/token)")
        self.fails(0, "the default server is not changed", LOGIN)
        self.assertFalse(self.profile.exists())


class TrustStore(WorkstationCase):
    def test_it_is_used_without_a_ca_file_and_an_untrusted_certificate_names_the_flag(self):
        line = "holdfast --addr $URL --token-file $(dirname $KIT)/root-token env list"
        self.sh(line, SSL_CERT_FILE=self.variables["CA"])
        other = str(self.cluster.home / "client-ca.pem")
        for failing in [line, "holdfast login $URL"]:
            self.assertIn(
                "--ca-file", self.fails(7, "system's trust store", f"{failing} --timeout 2s", SSL_CERT_FILE=other).stderr
            )
        self.fails(7, "in the CA file", f"{line} --ca-file {other} --timeout 2s", SSL_CERT_FILE=self.variables["CA"])
        self.fails(2, "--ca-file", line, SSL_CERT_FILE="/dev/null")
