//! `holdfastd check`: finds problems that would keep a node from starting or working, each with its fix.
//!
//! It changes nothing. A node that fails to start prints the failed checks too.

mod members;
mod owner;

use node_core::certificates::{Certificates, Lifetimes, Validity, covers, missing_key_usage};
use node_core::config::Config;
use node_core::network::{self, check_address};
use node_core::platform::{self, BootError, Platform};
use node_core::seal::manager::load_node_seal;
use node_core::seal::unseal::open_by_key_file;
use node_services::connections::file_limit;
use node_services::health::{Grade, disk_space::DiskSpace, file_permissions};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::fmt;
use std::path::Path;
use storage::identity::IdentityError;
use storage::{DataDirLock, Disk, Identity};
use storage_crypto::seal_file::{SealFile, SealKind};

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The check passed.
    Good,
    /// The node works, but needs attention.
    Warning,
    /// The node does not start or does not work.
    Failed,
}

/// The report of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What was checked, such as `disk` or `clock`.
    pub subject: &'static str,
    /// The result.
    pub verdict: Verdict,
    /// What was found.
    pub message: String,
    /// How to fix it; empty if no action is needed.
    pub fix: String,
}

impl Finding {
    fn good(subject: &'static str, message: impl Into<String>) -> Finding {
        Finding { subject, verdict: Verdict::Good, message: message.into(), fix: String::new() }
    }

    fn warning(subject: &'static str, message: impl Into<String>, fix: impl Into<String>) -> Finding {
        Finding { subject, verdict: Verdict::Warning, message: message.into(), fix: fix.into() }
    }

    fn failed(subject: &'static str, message: impl Into<String>, fix: impl Into<String>) -> Finding {
        Finding { subject, verdict: Verdict::Failed, message: message.into(), fix: fix.into() }
    }

    /// Whether this finding may explain a startup error. A port failure is ignored unless the error is about that port or the
    /// client port (which is bound first), because the node itself may be holding the port.
    #[must_use]
    pub fn explains(&self, error: &BootError) -> bool {
        let is_own_port =
            self.subject.starts_with("listen") && ![Some("listen.client"), Some(self.subject)].contains(&error.setting);
        self.verdict == Verdict::Failed && !is_own_port
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = match self.verdict {
            Verdict::Good => "good",
            Verdict::Warning => "warning",
            Verdict::Failed => "WRONG",
        };
        write!(formatter, "{word:8} {:21} {}", self.subject, self.message)?;
        if self.fix.is_empty() { Ok(()) } else { write!(formatter, "\n{:30} -> {}", "", self.fix) }
    }
}

/// Checks the local node: its files, host and ports.
#[must_use]
pub fn node(config: &Config, platform: &Platform) -> Vec<Finding> {
    let is_running = DataDirLock::is_held(&config.node.data);
    if config.scaling.is_read_node() {
        return read_node(config, platform, is_running);
    }
    let mut findings = vec![
        check_data_dir(config, &*platform.disk, is_running),
        check_disk_space(&config.node.data),
        check_seal(config, &*platform.disk),
        check_permissions(config),
        owner::check_files(config),
    ];
    findings.extend(certificates(config, platform));
    // A fenced node keeps its ports, but not the lock.
    let is_fenced = node_core::fencing::check_marker(&config.node.data).is_err();
    findings.extend(if is_running || is_fenced { Vec::new() } else { ports(config) });
    findings.extend(check_advertised(config).into_iter().chain(certificate_names(config)));
    findings.extend([open_files(config), locked_memory(), snapshots(config)]);
    findings
}

/// A read node has no data and no id until it starts, and finds its own address.
fn read_node(config: &Config, platform: &Platform, is_running: bool) -> Vec<Finding> {
    let mut config = config.clone();
    config.node.id = raft::READ_NODE_IDS.start;
    let mut findings =
        vec![check_seal(&config, &*platform.disk), check_permissions(&config), open_files(&config), locked_memory()];
    findings.extend(certificates(&config, platform));
    findings.extend(if is_running { Vec::new() } else { ports(&config) });
    findings
}

/// Checks that the other members are reachable from this machine, and compares clocks with them.
pub async fn members(config: &Config, platform: &Platform) -> Vec<Finding> {
    if config.scaling.is_read_node() { Vec::new() } else { members::check_all(config, platform).await }
}

fn check_data_dir(config: &Config, disk: &dyn Disk, is_running: bool) -> Finding {
    let directory = config.node.data.display();
    let good =
        |message: String| match rustix::fs::statfs(&config.node.data).ok().and_then(|stat| ephemeral_reason(stat.f_type as _)) {
            Some(what) => {
                Finding::warning("data", format!("{directory} will be lost {what}"), "put it on a persistent volume or disk")
            }
            None => Finding::good("data", message),
        };
    if let Ok(Some(marker)) = node_core::fencing::Marker::read(&config.node.data) {
        return Finding::failed("data", marker.reason, "let the machine rejoin the live cluster, or undo the fence");
    }
    if is_running {
        return good(format!("a running node is using {directory}"));
    }
    match Identity::exists(disk, &config.node.data) {
        Ok(true) => {}
        // A node from a kit without keys has no identity until it is initialized.
        Ok(false) if config.node.data.join(node_core::seal::PLAN_FILE).exists() => {
            return Finding::good("data", format!("{directory} belongs to a new node that is not initialized yet"));
        }
        Ok(false) => {
            let fix = "check that its volume is mounted. For a new node, copy data/ of its kit there. If the data is elsewhere, \
                 correct node.data or the variable HOLDFAST_NODE_DATA, which overrides it. A node that has lost its data must \
                 rejoin under a new node id";
            return Finding::failed("data", format!("{directory} is not the data directory of a node"), fix);
        }
        Err(error) => {
            let fix = match &error {
                IdentityError::Io { source, .. } => data_dir_advice(source, &config.node.data),
                _ => "check the setting node.data".to_owned(),
            };
            return Finding::failed("data", error.to_string(), fix);
        }
    }
    match tempfile::tempfile_in(&config.node.data) {
        Ok(_) => good(format!("{directory} can be written")),
        Err(error) => {
            let fix = data_dir_advice(&error, &config.node.data);
            Finding::failed("data", format!("{directory} cannot be written: {error}"), fix)
        }
    }
}

/// The remedy for an error in the data directory.
fn data_dir_advice(error: &std::io::Error, data: &Path) -> String {
    use std::io::ErrorKind;
    match error.kind() {
        ErrorKind::PermissionDenied => format!("make the node's user its owner (chown -R holdfast: {})", data.display()),
        ErrorKind::ReadOnlyFilesystem => "mount its disk read-write; if the kernel made it read-only, check the disk".to_owned(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "free space on its disk, or enlarge it".to_owned(),
        ErrorKind::NotFound | ErrorKind::NotADirectory => "check the setting node.data".to_owned(),
        _ => "check its disk and the kernel's log (dmesg); if the disk has failed, replace the node".to_owned(),
    }
}

/// For an ephemeral file system, identified by its Linux magic number, describes when its files are lost.
fn ephemeral_reason(kind: u32) -> Option<&'static str> {
    match kind {
        // tmpfs and ramfs.
        0x0102_1994 | 0x8584_58F6 => Some("when this machine stops: it is on an in-memory file system"),
        // overlayfs.
        0x794C_7630 => Some("with this container: it is not on a volume"),
        _ => None,
    }
}

fn check_disk_space(data: &Path) -> Finding {
    let Ok(space) = DiskSpace::measure(data) else {
        return Finding::failed("disk", format!("{} cannot be accessed", data.display()), "is its disk mounted?");
    };
    let message = format!("{} MiB are free below {}{}", space.free >> 20, data.display(), space.inode_warning());
    let fix = "free up space or enlarge the volume: a node cannot work with a full disk";
    match space.grade() {
        Grade::Fail => Finding::failed("disk", message, fix),
        Grade::Warn => Finding::warning("disk", message, fix),
        Grade::Pass => Finding::good("disk", message),
    }
}

fn check_seal(config: &Config, disk: &dyn Disk) -> Finding {
    let key = &config.seal.key_file;
    match load_node_seal(config) {
        Err(error) => Finding::failed("seal", error, "copy seal.json from another node: it is the same on all nodes"),
        Ok(None) => Finding::warning(
            "seal",
            format!("{} is not there: the node is not initialized yet", config.seal.file.display()),
            "run holdfast operator init for a new cluster, or holdfast operator adopt to join an existing one",
        ),
        Ok(Some(file)) => match (file.kind(), std::fs::read(key).map(zeroize::Zeroizing::new)) {
            (SealKind::KeyFile, Ok(_)) if file.has_kms() && open_by_key_file(key, &file).is_err() => {
                let message = format!("{} does not open the seal, so the node depends on its KMS keys", key.display());
                Finding::warning("seal", message, "put the key of the current seal there, or delete the file")
            }
            (SealKind::KeyFile, Err(error)) if !file.has_kms() => {
                let message = format!("its key file {} cannot be read: {error}", key.display());
                let fix =
                    file_advice(&[key], "put the key file there, or unseal the node with holdfast operator unseal < seal.key");
                Finding::failed("seal", message, fix)
            }
            (SealKind::KeyFile, Ok(_)) => check_key_file(config, disk, &file),
            _ if file.has_kms() => {
                let kinds: Vec<_> = file.kinds().map(SealKind::name).collect();
                Finding::good("seal", format!("kind {}: unseals automatically", kinds.join("+")))
            }
            _ => Finding::good("seal", format!("kind {}: must be unsealed manually after each start", file.kind())),
        },
    }
}

/// Opens the seal with its key file, and then the node's identity, as startup does.
fn check_key_file(config: &Config, disk: &dyn Disk, file: &SealFile) -> Finding {
    let unsealed = match open_by_key_file(&config.seal.key_file, file) {
        Ok(unsealed) => unsealed,
        Err(why) => {
            let fix =
                "put the key of the current seal there: after holdfast operator rekey --key-file, every node needs the new one";
            return Finding::failed("seal", why.to_string(), fix);
        }
    };
    let data = &config.node.data;
    let id = config.node.id;
    match Identity::open(disk, data, unsealed.keyring.identity(), Some(&file.cluster())) {
        Ok(identity) if identity.node != id => {
            let message = format!("{} is the data of node {}, not of node {id}", data.display(), identity.node);
            Finding::failed("seal", message, "correct node.id or node.data")
        }
        Err(error @ (IdentityError::OtherCluster { .. } | IdentityError::WrongKey { .. })) => {
            Finding::failed("seal", error.to_string(), "put seal.json and the key of another node of this cluster there")
        }
        Err(error @ (IdentityError::Damaged { .. } | IdentityError::Newer { .. })) => {
            Finding::failed("seal", error.to_string(), "where that cannot be done, replace the node: holdfast cluster replace")
        }
        // Missing or unreadable data has its own finding.
        _ => Finding::good("seal", format!("kind {}: unseals automatically", file.kind())),
    }
}

fn check_permissions(config: &Config) -> Finding {
    let exposed = file_permissions::private_paths(config).into_iter().filter(|path| file_permissions::is_world_readable(path));
    let exposed: Vec<String> = exposed.map(|path| path.display().to_string()).collect();
    if exposed.is_empty() {
        return Finding::good("rights", "the keys, seal and data are not world-readable");
    }
    let exposed = exposed.join(" ");
    Finding::warning("rights", format!("every user of this machine may read {exposed}"), format!("chmod o-rwx {exposed}"))
}

fn certificates(config: &Config, platform: &Platform) -> Vec<Finding> {
    let loaded = match Certificates::load(&config.tls, config.node.id) {
        Ok(loaded) => loaded,
        Err(error) => {
            let message = error.to_string();
            let tls = &config.tls;
            let public = tls.public_files();
            let configured = [&tls.ca, &tls.peer_certificate, &tls.peer_key, &tls.client_certificate, &tls.client_key];
            let files: Vec<_> = configured.into_iter().chain(public.iter().flatten()).map(|file| file.as_path()).collect();
            let advice = match error.setting == Some("tls.public_certificate") {
                true => "install the public certificate and its own key, as unencrypted PEM with the server's certificate first",
                false => "copy tls/ of the node's kit here, all files together",
            };
            let fix = file_advice(&files, advice);
            return vec![Finding::failed("certificates", message, fix)];
        }
    };
    let Lifetimes { certificates, renewal, .. } = loaded.lifetimes(&*platform.clock);
    let evaluate = |(name, remaining): (&'static str, Validity)| {
        let command = renewal.command(name).unwrap_or_else(|| "renew it with the CA that issued it".to_owned());
        let message = renewal.describe(name, remaining);
        let renew = format!("{command}, then copy the node's tls/ here; no restart is needed");
        match remaining.days {
            days if days < 0.0 => Finding::failed(name, message, format!("if this machine's date is correct: {renew}")),
            _ if renewal.is_due(name, remaining) => Finding::warning(name, message, renew),
            _ => Finding::good(name, message),
        }
    };
    let peer = platform::read_setting_file("tls.peer_certificate", &config.tls.peer_certificate).unwrap_or_default();
    let missing_usage = missing_key_usage(&peer).map(|purpose| {
        let message = format!("the certificate is not valid for {purpose}: other nodes refuse it");
        Finding::warning("certificate-peer", message, "have your CA issue it for serverAuth and clientAuth")
    });
    certificates.into_iter().map(evaluate).chain(missing_usage).collect()
}

/// Warns where the certificate for clients does not name the host that this node advertises. After a move it may still name the old one.
fn certificate_names(config: &Config) -> Option<Finding> {
    let address = config.member().client_address;
    check_address(&address).ok()?;
    let host = address.rsplit_once(':')?.0.trim_matches(['[', ']']);
    let pem = platform::read_setting_file("tls.client_certificate", &config.tls.client_certificate).ok()?;
    if covers(&CertificateDer::from_pem_slice(&pem).ok()?, host) {
        return None;
    }
    let message = format!("clients that connect to {host} refuse the node: its certificate is for other names");
    let fix = format!("holdfastd kit --out kit --renew --id {} --name {host}, then copy the node's tls/ here", config.node.id);
    Some(Finding::warning("certificate names", message, fix))
}

fn ports(config: &Config) -> Vec<Finding> {
    let listen = &config.listen;
    let health = listen.health.iter().map(|address| ("listen.health", address));
    let all = [("listen.client", &listen.client), ("listen.peer", &listen.peer)].into_iter().chain(health);
    let probe = |(setting, address): (&'static str, &String)| match network::listen(address) {
        Ok(_) => Finding::good(setting, format!("{address} is free")),
        Err(error) => {
            let fix = match error.kind() {
                std::io::ErrorKind::AddrInUse => "`ss -ltnp` shows which process listens there: stop it, or choose another port",
                std::io::ErrorKind::AddrNotAvailable => "this machine has no such address: `ip address` shows those that it has",
                std::io::ErrorKind::PermissionDenied => "choose a port of 1024 or higher",
                _ => "choose another address",
            };
            Finding::failed(setting, format!("cannot listen on {address}: {error}"), fix)
        }
    };
    all.map(probe).collect()
}

/// Warns of advertised addresses that cannot be connected to.
fn check_advertised(config: &Config) -> Vec<Finding> {
    let settings = [("advertise.client", &config.advertise.client), ("advertise.peer", &config.advertise.peer)];
    let wrong = settings.into_iter().filter_map(|(setting, address)| Some((setting, check_address(address.as_ref()?).err()?)));
    wrong
        .map(|(setting, why)| Finding::warning(setting, why, "until then, other nodes use the address that they already know"))
        .collect()
}

fn open_files(config: &Config) -> Finding {
    let wanted = config.limits.connections_max;
    let allowed = file_limit::connections_for(config.limits.connections_max);
    if allowed >= wanted as usize {
        return Finding::good("open files", format!("enough for {wanted} connections"));
    }
    let message = format!("the open-file limit allows {allowed} connections, but limits.connections_max is {wanted}");
    Finding::warning("open files", message, "set LimitNOFILE=65536 in the systemd unit, or raise ulimit -n")
}

fn locked_memory() -> Finding {
    if storage_crypto::arena::memory_protection().locked {
        return Finding::good("memory", "keys stay out of swap");
    }
    Finding::warning("memory", "keys may be swapped out", "set LimitMEMLOCK=64M in the systemd unit, or raise ulimit -l")
}

fn snapshots(config: &Config) -> Finding {
    let Some(to) = &config.backup.to else {
        return Finding::warning(
            "snapshots",
            "no snapshots are saved, so a lost cluster could not be restored",
            "set backup.to on every node",
        );
    };
    let directory = Some(to.strip_prefix("file://").unwrap_or(to)).filter(|to| !to.contains("://")).map(Path::new);
    match directory.map(|directory| owner::check_writable(directory, config)) {
        Some(Err(why)) => {
            let fix = "is its volume mounted, and does it belong to the user who runs the node?";
            Finding::warning("snapshots", format!("snapshots cannot be saved to {to}: {why}"), fix)
        }
        Some(Ok(())) if directory.is_some_and(|directory| directory.starts_with(&config.node.data)) => Finding::warning(
            "snapshots",
            format!("saved to {to}, inside the node's own data directory: both would be lost together"),
            "set backup.to to a directory that all nodes share, or to an object store",
        ),
        Some(Ok(())) => Finding::good("snapshots", format!("saved to {to}")),
        None if storage_backup::without_credentials(to) != *to => Finding::warning(
            "snapshots",
            "snapshots cannot be saved, because backup.to contains credentials",
            "remove them from the URL, and set them in environment variables",
        ),
        None if !cfg!(feature = "s3") => Finding::warning(
            "snapshots",
            format!("snapshots cannot be saved to {to}: this holdfastd was built without S3 and other object stores"),
            "build it with `cargo build --release`",
        ),
        // An object store is not tried: the service has the credentials for it, and the user who runs this check may have others.
        None => Finding::good("snapshots", format!("to be saved to {to}: `holdfast snapshot save` shows whether that works")),
    }
}

/// The advice when one of these files cannot be used.
fn file_advice(files: &[&Path], otherwise: &str) -> String {
    let is_denied = files
        .iter()
        .any(|file| std::fs::File::open(file).is_err_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied));
    if is_denied { "make the user who runs the node its owner".to_owned() } else { otherwise.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::kit::{self, NodePlan};
    use node_core::seal::SealManager;

    fn found(config: &Config, about: &str) -> Finding {
        node(config, &Platform::real()).into_iter().find(|finding| finding.subject == about).unwrap()
    }

    #[test]
    fn only_a_denied_access_advises_a_change_of_owner() {
        use rustix::io::Errno;
        let advice = |errno: Errno| data_dir_advice(&errno.into(), Path::new("/data"));
        assert!(advice(Errno::ACCESS).contains("chown"));
        assert!(advice(Errno::IO).contains("dmesg"));
        assert!([Errno::IO, Errno::ROFS, Errno::NOSPC].into_iter().all(|errno| !advice(errno).contains("chown")));
    }

    #[test]
    fn each_startup_problem_is_reported_with_its_fix() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        let plan = NodePlan { id: 1, zone: "a".into(), client: "127.0.0.1:0".into(), peer: "127.0.0.1:0".into() };
        kit::create(&kit, &[plan]).unwrap();
        let file = kit::node_directory(&kit, 1).join("holdfast.toml");
        let config = Config::load(&file, std::iter::empty(), &[]).unwrap();
        let all = node(&config, &Platform::real());
        assert!(all.iter().all(|finding| finding.verdict != Verdict::Failed), "{all:?}");

        let mut moved = config.clone();
        moved.advertise.client = Some("[fd00::7]:7100".to_owned());
        let other = found(&moved, "certificate names");
        assert!(other.verdict == Verdict::Warning && other.fix.contains("--id 1 --name fd00::7,"), "{other}");
        moved.advertise.client = Some("localhost:7100".to_owned());
        assert!(node(&moved, &Platform::real()).iter().all(|finding| finding.subject != "certificate names"));

        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let mut broken = config.clone();
        broken.listen.client = taken.local_addr().unwrap().to_string();
        broken.node.data = directory.path().to_owned();
        std::fs::remove_file(&broken.seal.key_file).unwrap();
        std::fs::remove_file(&broken.tls.peer_key).unwrap();
        broken.advertise.client = Some("https://secrets.example.com".to_owned());
        let advertised = found(&broken, "advertise.client");
        assert!(advertised.verdict == Verdict::Warning && advertised.message.contains("must not be a URL"), "{advertised}");
        for (about, fix) in [
            ("listen.client", "ss -ltnp"),
            ("data", "HOLDFAST_NODE_DATA"),
            ("seal", "put the key file"),
            ("certificates", "copy tls/"),
        ] {
            let finding = found(&broken, about);
            assert!(finding.verdict == Verdict::Failed && finding.fix.contains(fix), "{finding}");
        }

        std::fs::remove_file(&config.seal.file).unwrap();
        let lost = found(&config, "seal");
        assert!(lost.verdict == Verdict::Failed && lost.fix.contains("from another node"), "{lost}");
        assert!(SealManager::new(&config, &Platform::real(), None).is_err(), "data without its seal waits for no first keys");
    }

    #[test]
    fn a_key_a_seal_or_data_of_another_is_named_before_a_start_finds_it() {
        let directory = tempfile::tempdir().unwrap();
        let [own, other] = ["own", "other"].map(|name| {
            let kit = directory.path().join(name);
            kit::create(&kit, &NodePlan::local(1, 7000)).unwrap();
            Config::load(&kit.join("node1/holdfast.toml"), std::iter::empty(), &[]).unwrap()
        });
        assert_eq!(found(&own, "seal").verdict, Verdict::Good);
        let mut with_key = own.clone();
        let mut with_seal = own.clone();
        let mut with_id = own.clone();
        with_key.seal.key_file.clone_from(&other.seal.key_file);
        with_seal.seal = other.seal;
        with_id.node.id = 2;
        for (config, says) in [(with_key, "seal key"), (with_seal, "belongs to cluster"), (with_id, "is the data of node 1")] {
            let finding = found(&config, "seal");
            assert!(finding.verdict == Verdict::Failed && finding.message.contains(says), "{finding}");
        }
        std::fs::write(own.node.data.join("identity.json"), "{").unwrap();
        let finding = found(&own, "seal");
        assert!(finding.verdict == Verdict::Failed && finding.message.contains("is damaged"), "{finding}");
    }

    #[test]
    fn a_port_that_the_node_has_itself_is_no_reason_why_it_does_not_start() {
        let explains = |about, error: &BootError| Finding::failed(about, "in use", "").explains(error);
        let in_use = |setting| crate::boot::listen_error(setting, "10.0.0.1:7200", &std::io::ErrorKind::AddrInUse.into());
        let taken = in_use("listen.peer");
        assert!(explains("listen.peer", &taken) && explains("data", &taken) && !explains("listen.client", &taken));
        assert!(explains("listen.peer", &in_use("listen.client")));
        assert!(!explains("listen.peer", &BootError::new("unseal", "no key".to_owned())));
        assert!(!Finding::good("seal", "").explains(&taken));
    }

    #[test]
    fn data_in_memory_does_not_last() {
        assert!(ephemeral_reason(0x0102_1994).unwrap().contains("memory"));
        assert_eq!(ephemeral_reason(0xEF53), None, "ext4");
    }

    #[test]
    fn a_place_for_snapshots_that_is_not_there_is_named() {
        let directory = tempfile::tempdir().unwrap();
        kit::create(&directory.path().join("kit"), &NodePlan::local(1, 7000)).unwrap();
        let file = directory.path().join("kit/node1/holdfast.toml");
        let verdict = |to: &str| {
            let to = format!("backup.to={to}");
            snapshots(&Config::load(&file, std::iter::empty(), &[to]).unwrap()).verdict
        };
        let place = directory.path().display();
        assert_eq!([verdict(&format!("{place}/none")), verdict(&format!("{place}/kit/node1/data"))], [Verdict::Warning; 2]);
        assert_eq!([verdict(&place.to_string()), verdict(&format!("file://{place}"))], [Verdict::Good; 2]);
        assert_eq!(verdict("s3://bucket/x"), if cfg!(feature = "s3") { Verdict::Good } else { Verdict::Warning });
    }
}
