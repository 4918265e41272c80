//! An OpenLDAP of the distribution, for one test.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;
use tempfile::TempDir;

/// Who looks for people, and his password.
pub(super) const FINDER: [&str; 2] = ["cn=finder,dc=example,dc=org", "of the finder"];
/// Of everybody in the directory.
pub(super) const PASSWORD: &str = "of ana and of leo";

const SERVER: &str = "/usr/sbin/slapd";
/// The server takes a name without a password for nobody in particular, and says that all is well.
const SETTINGS: &str = "\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
";
/// Two people, one of whom is in a group.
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
    /// Who has signed for the server, as PEM.
    pub(super) authority: String,
    server: Child,
    _folder: TempDir,
}

impl Slapd {
    /// A directory; none where OpenLDAP is not installed. Then the test is passed over, and says so; where everything is tested it fails.
    pub(super) fn start() -> Option<Slapd> {
        if !Path::new(SERVER).exists() {
            assert!(std::env::var("CI").as_deref() != Ok("true"), "{SERVER} is not here: install slapd");
            println!("NOT CHECKED: {SERVER} is not here; install slapd");
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let authority = certify(folder.path());
        let [finder, password] = FINDER;
        let own = [
            ("TLSCACertificateFile", at("ca.pem").display().to_string()),
            ("TLSCertificateFile", at("server.pem").display().to_string()),
            ("TLSCertificateKeyFile", at("server.key").display().to_string()),
            ("database", "mdb".to_owned()),
            ("suffix", "\"dc=example,dc=org\"".to_owned()),
            ("rootdn", format!("{finder:?}")),
            ("rootpw", format!("{password:?}")),
            ("directory", at("data").display().to_string()),
        ];
        let own: String = own.iter().map(|(name, value)| format!("{name} {value}\n")).collect();
        std::fs::write(at("slapd.conf"), format!("{SETTINGS}{own}")).unwrap();
        std::fs::write(at("entries"), ENTRIES).unwrap();
        std::fs::create_dir(at("data")).unwrap();
        let mut adding = Command::new("/usr/sbin/slapadd");
        let added = adding.arg("-f").arg(at("slapd.conf")).arg("-l").arg(at("entries")).output().unwrap();
        assert!(added.status.success(), "{}", String::from_utf8_lossy(&added.stderr));
        let port = cluster_tests::ports::free();
        // It ends with the test, also when that is killed. It takes memory for every file that it may open.
        let mut serving = Command::new("setpriv");
        serving.args(["--pdeathsig", "KILL", "prlimit", "--nofile=1024", SERVER, "-d", "0"]);
        serving.args(["-h", &format!("ldap://127.0.0.1:{port}/"), "-f"]);
        let log = std::fs::File::create(at("log")).unwrap();
        let server = serving.arg(at("slapd.conf")).stderr(log).spawn().unwrap();
        let directory = Slapd { port, authority, server, _folder: folder };
        for _ in 0..600 {
            if TcpStream::connect(("127.0.0.1", port)).is_ok() {
                return Some(directory);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("slapd never answers");
    }
}

impl Drop for Slapd {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// Writes a certificate for the server. Returns that of its authority.
fn certify(folder: &Path) -> String {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let own = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &authority).unwrap();
    let authority = authority.as_ref().pem();
    for (name, pem) in [("ca.pem", &authority), ("server.pem", &own.pem()), ("server.key", &key.serialize_pem())] {
        std::fs::write(folder.join(name), pem).unwrap();
    }
    authority
}
