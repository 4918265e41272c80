//! Issues and renews a kit's certificates. For automatic renewal, a key file also holds successors: certificates issued in
//! advance.

use super::ca::{self, Bundle};
use super::public_certificate::{file_covers, host, read_settings};
use super::{KitError, node_directory, read, write};
use crate::certificates::renewal::kit_issuer;
use crate::certificates::successors::{INTERVAL_DAYS, RENEW_AT_DAYS, SEPARATOR};
use crate::certificates::{LOOPBACK_NAMES, host_names};
use jiff::{Timestamp, ToSpan, Unit, ZonedDateTime, tz::TimeZone};
use proto::tls::KIT_CA_NAME;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::CertificateDer;
use std::path::{Path, PathBuf};
use x509_parser::parse_x509_certificate;
use x509_parser::pem::Pem;

/// How long the first certificate of a node is valid.
const NODE_DAYS: i64 = 365;
/// Validity of the CA certificate, which is only replaced manually.
const CA_DAYS: i64 = 10 * 365;

/// A node's peer and client certificates with their keys, as PEM.
pub(super) struct NodeCertificates {
    peer: (String, String),
    client: (String, String),
}

impl NodeCertificates {
    /// New certificates of node `id`, which clients reach by `names`, with the successors that the next `days` need.
    pub(super) fn new(
        id: u64,
        names: &[String],
        authority: &Issuer<'_, KeyPair>,
        days: i64,
    ) -> Result<NodeCertificates, KitError> {
        let peer_name = raft::transport::grpc::peer_name(id);
        let peer = with_successors(std::slice::from_ref(&peer_name), &peer_name, authority, days)?;
        let subject = if raft::is_read_node(id) { "holdfast read node".to_owned() } else { format!("holdfast node {id}") };
        let client = with_successors(names, &subject, authority, days)?;
        Ok(NodeCertificates { peer, client })
    }

    /// Name, mode and contents of each file.
    pub(super) fn files(&self) -> [(&'static str, u32, &str); 4] {
        [
            ("peer.pem", 0o644, &self.peer.0),
            ("peer.key", 0o600, &self.peer.1),
            ("client.pem", 0o644, &self.client.0),
            ("client.key", 0o600, &self.client.1),
        ]
    }
}

/// For which nodes a name is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameScope {
    /// For all, so later nodes get it too.
    Shared,
    /// Only for the nodes that get it now. It is shared nonetheless once two members have it.
    Own,
}

/// The result of a renewal.
#[derive(Debug, Default)]
pub struct RenewalReport {
    /// The nodes that have new certificates.
    pub ids: Vec<u64>,
    /// Certificates of another CA, which were left alone.
    pub foreign: Vec<PathBuf>,
    /// Whether the new certificates have successors.
    pub is_automatic: bool,
    /// Days until the kit's CA expires; negative once it has.
    pub ca_days: i64,
}

/// Renews the certificates of `ids`, or of all nodes if it is empty, with the kit's CA and the same names. Returns the renewed
/// nodes. A running node loads the files a few seconds after they are copied to it.
///
/// # Errors
/// If the kit is incomplete. Nodes before the failing one are already renewed.
pub fn renew(directory: &Path, ids: &[u64]) -> Result<Vec<u64>, KitError> {
    Ok(renew_for(directory, ids, &[], None)?.ids)
}

/// Like [`renew`], with extra names or addresses, such as a load balancer's. `automatic` turns automatic renewal on or off.
///
/// # Errors
/// As [`renew`].
pub fn renew_for(
    directory: &Path,
    ids: &[u64],
    extra_names: &[String],
    automatic: Option<bool>,
) -> Result<RenewalReport, KitError> {
    reissue(directory, ids, extra_names, NameScope::Shared, automatic)
}

/// Like [`renew_for`], and records in the certificates for which nodes the extra names are meant.
///
/// # Errors
/// As [`renew`].
pub fn reissue(
    directory: &Path,
    ids: &[u64],
    extra_names: &[String],
    scope: NameScope,
    automatic: Option<bool>,
) -> Result<RenewalReport, KitError> {
    let (issuer, _) = load_issuer(directory)?;
    let ids = if ids.is_empty() { node_ids(directory)? } else { ids.to_vec() };
    let days = days_to_cover(directory, automatic)?;
    let (kit_ca, _) = ca::signer(directory)?;
    let mut renewed = RenewalReport { is_automatic: days > 0, ca_days: ca::days_left(&kit_ca), ..RenewalReport::default() };
    for id in ids {
        let tls = node_directory(directory, id).join("tls");
        let foreign: Vec<PathBuf> =
            ["peer.pem", "client.pem"].iter().map(|name| tls.join(name)).filter(|path| is_foreign(path, &kit_ca)).collect();
        let client = tls.join("client.pem");
        if foreign.contains(&client) && !extra_names.iter().all(|name| file_covers(&client, name)) {
            return Err(KitError::Plan(format!("{} is from another CA: have that CA add the names", client.display())));
        }
        let own_host = read_settings(&node_directory(directory, id)).map(|config| host(&config)).unwrap_or_default();
        let names = with_names(names_in(&client)?, &own_host, extra_names, scope);
        let issued = NodeCertificates::new(id, &names, &issuer, days)?;
        for (name, mode, contents) in issued.files() {
            if !foreign.contains(&tls.join(name).with_extension("pem")) {
                replace(&tls.join(name), contents.as_bytes(), mode)?;
            }
        }
        renewed.ids.extend((foreign.len() < 2).then_some(id));
        renewed.foreign.extend(foreign);
    }
    Ok(renewed)
}

/// A node's own names come first, and shared ones last, after `localhost` (see `certificates/names.rs`). Its `host` stays.
fn with_names(mut names: Vec<String>, host: &str, extra_names: &[String], scope: NameScope) -> Vec<String> {
    for name in extra_names {
        let found = names.iter().position(|known| known.eq_ignore_ascii_case(name));
        match (scope, found) {
            (_, Some(_)) if LOOPBACK_NAMES.contains(&name.as_str()) || name.eq_ignore_ascii_case(host) => {}
            (NameScope::Shared, _) => {
                let name = found.map_or_else(|| name.clone(), |at| names.remove(at));
                if let Some(at) = names.windows(LOOPBACK_NAMES.len()).position(|known| known == LOOPBACK_NAMES) {
                    names[at..].rotate_left(1);
                }
                names.push(name);
            }
            (NameScope::Own, Some(at)) => names[..=at].rotate_right(1),
            (NameScope::Own, None) => names.insert(0, name.clone()),
        }
    }
    names
}

/// Returns how many days the successors of new certificates must cover: until the CA expires, or 0 without automatic renewal. If
/// `automatic` is `None`, renewal is automatic unless the kit has nodes and none of them has successors.
pub(super) fn days_to_cover(directory: &Path, automatic: Option<bool>) -> Result<i64, KitError> {
    let is_automatic = automatic.unwrap_or_else(|| {
        let key = |id| std::fs::read_to_string(node_directory(directory, id).join("tls/peer.key")).ok();
        let keys: Vec<String> = node_ids(directory).unwrap_or_default().into_iter().filter_map(key).collect();
        keys.is_empty() || keys.iter().any(|key| key.contains(SEPARATOR))
    });
    // At least one successor, so that automatic renewal stays enabled in the CA's last year.
    Ok(if is_automatic { ca::days_left(&ca::signer(directory)?.0).clamp(NODE_DAYS, CA_DAYS) } else { 0 })
}

/// Whether the certificate in a file is neither from `kit_ca` nor from another CA that a kit generated.
pub(super) fn is_foreign(path: &Path, kit_ca: &CertificateDer<'_>) -> bool {
    let Some(leaf) = Bundle::read(path).ok().and_then(|file| file.certificates().into_iter().next()) else { return false };
    let (Ok((_, parsed)), Ok((_, kit_ca))) = (parse_x509_certificate(&leaf), parse_x509_certificate(kit_ca)) else {
        return false;
    };
    kit_issuer(&leaf).is_none() && parsed.issuer().as_raw() != kit_ca.subject().as_raw()
}

/// Reissues the nodes' certificates with `extra_names`, if there are any.
///
/// # Errors
/// As [`renew`].
pub fn add_names(directory: &Path, ids: &[u64], extra_names: &[String], scope: NameScope) -> Result<(), KitError> {
    if extra_names.is_empty() { Ok(()) } else { reissue(directory, ids, extra_names, scope, None).map(drop) }
}

/// Loads an existing kit's CA as an issuer, with the contents of `ca.pem`.
pub(super) fn load_issuer(directory: &Path) -> Result<(Issuer<'static, KeyPair>, String), KitError> {
    let (certificate, key) = ca::signer(directory)?;
    Ok((Issuer::from_ca_cert_der(&certificate, key)?, Bundle::read(&directory.join("ca.pem"))?.text))
}

pub(super) fn new_ca() -> Result<CertifiedIssuer<'static, KeyPair>, KitError> {
    new_ca_named(KIT_CA_NAME)
}

pub(super) fn new_ca_named(name: &str) -> Result<CertifiedIssuer<'static, KeyPair>, KitError> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity(&mut params, 0, CA_DAYS)?;
    Ok(CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?)
}

/// The contents of a certificate file for `names`, and of its key file with the successors that the next `days` need.
fn with_successors(
    names: &[String],
    common_name: &str,
    authority: &Issuer<'_, KeyPair>,
    days: i64,
) -> Result<(String, String), KitError> {
    let issue = |from: i64| {
        let mut params = CertificateParams::new(names.to_vec())?;
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.use_authority_key_identifier_extension = true;
        // Apple's verifier requires `serverAuth`. A node also connects to other nodes, which then require `clientAuth`.
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        // A successor is valid a year early, so that a node whose clock is in the wrong year stays reachable. Apple allows 825 days in all.
        let early = from.min(NODE_DAYS);
        set_validity(&mut params, from - early, early + NODE_DAYS)?;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok::<_, KitError>((params.signed_by(&key, authority)?.pem(), key.serialize_pem()))
    };
    let (first, mut keys) = issue(0)?;
    let mut from = 0;
    if days > 0 {
        keys.push_str(&first);
    }
    while from + NODE_DAYS - RENEW_AT_DAYS <= days {
        from += INTERVAL_DAYS;
        let (certificate, key) = issue(from)?;
        keys.extend([SEPARATOR, "\n", key.as_str(), certificate.as_str()]);
    }
    Ok((first, keys))
}

/// Sets a validity of `days`, starting `from` days after today. It is backdated by one day for clocks that are behind.
fn set_validity(params: &mut CertificateParams, from: i64, days: i64) -> Result<(), KitError> {
    let today = Timestamp::now().to_zoned_datetime(TimeZone::UTC);
    let to_date = |day: Result<ZonedDateTime, jiff::Error>| {
        let day = day
            .and_then(|day| day.round(Unit::Second))
            .map_err(|error| KitError::Plan(format!("this machine's clock: {error}")))?;
        Ok::<_, KitError>(rcgen::date_time_ymd(i32::from(day.year()), day.month().unsigned_abs(), day.day().unsigned_abs()))
    };
    params.not_before = to_date(today.checked_add((from - 1).days()))?;
    params.not_after = to_date(today.checked_add((from + days).days()))?;
    Ok(())
}

/// Returns the ids of the kit's nodes. Fails if there are none.
pub(super) fn node_ids(directory: &Path) -> Result<Vec<u64>, KitError> {
    let entries = std::fs::read_dir(directory);
    let entries = entries.map_err(|cause| KitError::File { action: "read", path: directory.to_owned(), cause })?;
    let id = |entry: std::fs::DirEntry| entry.file_name().to_str()?.strip_prefix("node")?.parse().ok();
    // After a restore, `node1` has only a copy of the seal.
    let is_node = |entry: &std::fs::DirEntry| ["holdfast.toml", "tls"].iter().any(|name| entry.path().join(name).exists());
    let mut ids: Vec<u64> = entries.filter_map(Result::ok).filter(is_node).filter_map(id).collect();
    ids.extend(Some(raft::READ_NODE_IDS.start).filter(|id| node_directory(directory, *id).exists()));
    ids.sort_unstable();
    if ids.is_empty() {
        return Err(KitError::Plan(format!(
            "{} is not a kit (bootstrap bundle): it has no directory node1",
            directory.display()
        )));
    }
    Ok(ids)
}

/// Returns the DNS names and IP addresses of the certificate in a file.
pub(super) fn names_in(path: &Path) -> Result<Vec<String>, KitError> {
    let invalid = |why: &dyn std::fmt::Display| KitError::Plan(format!("{}: {why}", path.display()));
    let text = read(path.to_owned())?;
    let pem = Pem::iter_from_buffer(&text).next().ok_or_else(|| invalid(&"there is no certificate in it"))?;
    let pem = pem.map_err(|error| invalid(&error))?;
    pem.parse_x509().map_err(|error| invalid(&error))?;
    let names = host_names(&pem.contents);
    if names.is_empty() { Err(invalid(&"the certificate contains no host name")) } else { Ok(names) }
}

/// Replaces a file atomically, by renaming a temporary file.
pub(super) fn replace(path: &Path, contents: &[u8], mode: u32) -> Result<(), KitError> {
    let partial = path.with_extension("partial");
    let file_error = |action| move |cause| KitError::File { action, path: path.to_owned(), cause };
    match std::fs::remove_file(&partial) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(file_error("replace")(error)),
        _ => {}
    }
    write(&partial, contents, mode)?;
    std::fs::rename(&partial, path).map_err(file_error("replace"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::{NodePlan, create_without_keys};

    #[test]
    fn only_a_name_that_is_given_for_all_nodes_follows_localhost() {
        let of_050 = ["localhost", "127.0.0.1", "::1", "host", "a", "b"].map(str::to_owned);
        let add = |name: &str, scope| with_names(of_050.to_vec(), "host", &[name.to_owned()], scope).join(" ");
        assert_eq!(add("a", NameScope::Shared), "127.0.0.1 ::1 host b localhost a");
        assert_eq!(add("a", NameScope::Own), "a localhost 127.0.0.1 ::1 host b");
        assert_eq!(add("host", NameScope::Shared), of_050.join(" "));
    }

    #[test]
    fn renewed_certificates_are_for_the_same_names_and_of_the_same_authority() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        create_without_keys(&kit, &[NodePlan::parse("id=4,client=10.0.0.4:7100,peer=10.0.0.4:7200").unwrap()]).unwrap();
        let tls = kit.join("node4/tls");
        let before: Vec<_> = ["peer.pem", "peer.key", "client.pem", "client.key", "ca.pem"]
            .map(|name| (name, std::fs::read(tls.join(name)).unwrap()))
            .into();
        let names = names_in(&tls.join("client.pem")).unwrap();
        assert_eq!(names, ["localhost", "127.0.0.1", "::1", "10.0.0.4"]);
        assert_eq!(renew(&kit, &[]).unwrap(), [4]);
        assert_eq!(names_in(&tls.join("client.pem")).unwrap(), names);
        assert_eq!(names_in(&tls.join("peer.pem")).unwrap(), ["node-4"]);
        for (name, old) in before {
            assert_eq!(std::fs::read(tls.join(name)).unwrap() == old, name == "ca.pem", "{name}");
        }
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(tls.join("peer.key")).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
        assert!(renew(&kit, &[5]).unwrap_err().to_string().contains("node5"));
        assert!(renew(directory.path(), &[]).is_err(), "no kit");
    }
}
