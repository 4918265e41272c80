//! Validation of connections to rotation targets: the address, the admin secret and the CA certificates.

use super::*;

fn system(kind: SystemKind, address: &str, tls: SystemTls) -> Connection {
    let usual = *connection(Some("db/admin"));
    Connection { kind, address: address.into(), tls, ..usual }
}

fn verified() -> SystemTls {
    SystemTls::Verified { authorities: String::new() }
}

#[test]
fn an_address_is_a_host_with_its_port_or_a_url_without_a_password() {
    for good in ["db:5432", "[::1]:5432", "10.0.0.7:1"] {
        assert_eq!(system(SystemKind::Postgres, good, verified()).check(), Ok(()), "{good}");
    }
    for bad in ["db", "db:", ":5432", "db:0", "db:70000", "postgres://db:5432", "ana:secret@db:5432", "db:5432\n"] {
        assert!(system(SystemKind::Postgres, bad, verified()).check().is_err(), "{bad}");
    }
    let webhook = |address: &str, tls| system(SystemKind::Webhook, address, tls).check().is_ok();
    assert!(webhook("https://hooks.example.org/rotate", verified()) && webhook("http://localhost:9/x", SystemTls::Off));
    for bad in ["http://hooks.example.org/", "https://", "https://ana:secret@hooks.example.org/", "hooks.example.org"] {
        assert!(!webhook(bad, verified()), "{bad}");
    }
}

#[test]
fn a_database_needs_an_admin_secret_and_a_ca_bundle_must_not_contain_a_private_key() {
    let nobody = Connection { admin: None, ..system(SystemKind::Redis, "cache:6379", SystemTls::Off) };
    assert!(nobody.check().unwrap_err().to_string().contains("(admin)"));
    let pasted = "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n";
    let keyed = system(SystemKind::Postgres, "db:5432", SystemTls::Verified { authorities: pasted.into() });
    assert!(keyed.check().is_err());
}
