//! Runs the system's OpenLDAP server for one test.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;
use tempfile::TempDir;

/// The bind DN and password of the account that searches for users.
pub(super) const SEARCH_ACCOUNT: [&str; 2] = ["cn=finder,dc=example,dc=org", "of the finder"];
/// The password of every user in the directory.
pub(super) const PASSWORD: &str = "of ana and of leo";

const SERVER: &str = "/usr/sbin/slapd";
/// With `bind_anon_dn`, the server treats a bind with a DN and an empty password as anonymous, and reports success.
const SETTINGS: &str = "\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
";
/// Two users, one of whom is in a group.
const ENTRIES: &str = "\
dn: dc=example,dc=org
objectClass: dcObject
objectClass: organization
dc: example
o: Example

dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit
ou: people

dn: ou=groups,dc=example,dc=org
objectClass: organizationalUnit
ou: groups

dn: uid=ana,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: ana
cn: Ana
sn: Ana
userPassword: of ana and of leo

dn: uid=leo,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: leo
cn: Leo
sn: Leo
userPassword: of ana and of leo

dn: cn=Ops,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: Ops
member: uid=ana,ou=people,dc=example,dc=org
";

pub(super) struct Slapd {
    pub(super) port: u16,
    /// The CA certificate that signed the server's certificate, as PEM.
    pub(super) ca_pem: String,
    server: Child,
    _folder: TempDir,
}

impl Slapd {
    /// Starts a server. If OpenLDAP is not installed, this returns `None` so that the test is skipped with a notice, or fails in
    /// CI.
    pub(super) fn start() -> Option<Slapd> {
        if !Path::new(SERVER).exists() {
            assert!(std::env::var("CI").as_deref() != Ok("true"), "{SERVER} is missing: install slapd");
            println!("NOT CHECKED: {SERVER} is missing; install slapd");
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let path_of = |name: &str| folder.path().join(name);
        let ca_pem = write_certificates(folder.path());
        let [bind_dn, password] = SEARCH_ACCOUNT;
        let instance_settings = [
            ("TLSCACertificateFile", path_of("ca.pem").display().to_string()),
            ("TLSCertificateFile", path_of("server.pem").display().to_string()),
            ("TLSCertificateKeyFile", path_of("server.key").display().to_string()),
            ("database", "mdb".to_owned()),
            ("suffix", "\"dc=example,dc=org\"".to_owned()),
            ("rootdn", format!("{bind_dn:?}")),
            ("rootpw", format!("{password:?}")),
            ("directory", path_of("data").display().to_string()),
        ];
        let instance_settings: String = instance_settings.iter().map(|(name, value)| format!("{name} {value}\n")).collect();
        std::fs::write(path_of("slapd.conf"), format!("{SETTINGS}{instance_settings}")).unwrap();
        std::fs::write(path_of("entries"), ENTRIES).unwrap();
        std::fs::create_dir(path_of("data")).unwrap();
        let mut slapadd = Command::new("/usr/sbin/slapadd");
        let added = slapadd.arg("-f").arg(path_of("slapd.conf")).arg("-l").arg(path_of("entries")).output().unwrap();
        assert!(added.status.success(), "{}", String::from_utf8_lossy(&added.stderr));
        let port = cluster_tests::ports::free();
        // The server exits with the test process, even if that is killed. It allocates memory for every file descriptor that it
        // may open, so their number is limited.
        let mut server_command = Command::new("setpriv");
        server_command.args(["--pdeathsig", "KILL", "prlimit", "--nofile=1024", SERVER, "-d", "0"]);
        server_command.args(["-h", &format!("ldap://127.0.0.1:{port}/"), "-f"]);
        let log = std::fs::File::create(path_of("log")).unwrap();
        let server = server_command.arg(path_of("slapd.conf")).stderr(log).spawn().unwrap();
        let directory = Slapd { port, ca_pem, server, _folder: folder };
        for _ in 0..600 {
            if TcpStream::connect(("127.0.0.1", port)).is_ok() {
                return Some(directory);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("slapd did not start in time");
    }
}

impl Drop for Slapd {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// Writes a certificate and key for the server. Returns the CA certificate.
fn write_certificates(folder: &Path) -> String {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &ca).unwrap();
    let ca = ca.as_ref().pem();
    for (name, pem) in [("ca.pem", &ca), ("server.pem", &certificate.pem()), ("server.key", &key.serialize_pem())] {
        std::fs::write(folder.join(name), pem).unwrap();
    }
    ca
}
