//! `holdfastd check`: what would keep a node from starting or working, in plain words, each with what mends it.
//!
//! Nothing is changed. A node that does not start prints the same.

mod members;
mod owner;

use node_core::certificates::{Certificates, Left, Lifetimes, covers, lacking_purpose};
use node_core::config::Config;
use node_core::network::{self, check_address};
use node_core::platform::{self, Ambient};
use node_core::seal::manager::own_seal;
use node_core::seal::unseal::open_by_key_file;
use node_services::file_limit;
use node_services::health::{Grade, disk_space::Room, file_permissions};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::fmt;
use std::path::Path;
use storage::identity::IdentityError;
use storage::{DataDirLock, Disk, Identity};
use storage_crypto::seal_file::{SealFile, SealKind};

/// How something was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// As it should be.
    Good,
    /// It works; somebody should look.
    Warning,
    /// The node does not start or does not work.
    Wrong,
}

/// One thing that was looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What it is about: `disk`, `clock`.
    pub about: &'static str,
    /// How it is.
    pub verdict: Verdict,
    /// What was found.
    pub says: String,
    /// What mends it; empty where nothing is to be done.
    pub mend: String,
}

impl Finding {
    fn good(about: &'static str, says: impl Into<String>) -> Finding {
        Finding { about, verdict: Verdict::Good, says: says.into(), mend: String::new() }
    }

    fn warning(about: &'static str, says: impl Into<String>, mend: impl Into<String>) -> Finding {
        Finding { about, verdict: Verdict::Warning, says: says.into(), mend: mend.into() }
    }

    fn wrong(about: &'static str, says: impl Into<String>, mend: impl Into<String>) -> Finding {
        Finding { about, verdict: Verdict::Wrong, says: says.into(), mend: mend.into() }
    }

    /// Whether it belongs to why a node did not start. The port for clients is the first that it takes: once it has it, that port and those that
    /// followed are in use by the node itself.
    #[must_use]
    pub fn explains(&self, why: &str) -> bool {
        let is_own_port =
            self.about.starts_with("listen") && !["listen.client", self.about].iter().any(|port| why.contains(port));
        self.verdict == Verdict::Wrong && !is_own_port
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = match self.verdict {
            Verdict::Good => "good",
            Verdict::Warning => "warning",
            Verdict::Wrong => "WRONG",
        };
        write!(formatter, "{word:8} {:21} {}", self.about, self.says)?;
        if self.mend.is_empty() { Ok(()) } else { write!(formatter, "\n{:30} -> {}", "", self.mend) }
    }
}

/// Looks at the node itself: its files, its machine, its ports.
#[must_use]
pub fn node(config: &Config, ambient: &Ambient) -> Vec<Finding> {
    let runs = DataDirLock::is_held(&config.node.data);
    if config.scaling.is_read_node() {
        return read_node(config, ambient, runs);
    }
    let mut found = vec![
        data(config, &*ambient.disk, runs),
        room(&config.node.data),
        seal(config, &*ambient.disk),
        rights(config),
        owner::files(config),
    ];
    found.extend(certificates(config, ambient));
    // A fenced node keeps its ports, but not the lock.
    let is_fenced = node_core::fencing::check_marker(&config.node.data).is_err();
    found.extend(if runs || is_fenced { Vec::new() } else { ports(config) });
    found.extend(advertised(config).into_iter().chain(certificate_names(config)));
    found.extend([open_files(config), locked_memory(), snapshots(config)]);
    found
}

/// A read node has no data and no id until it starts, and finds its own address.
fn read_node(config: &Config, ambient: &Ambient, runs: bool) -> Vec<Finding> {
    let mut config = config.clone();
    config.node.id = raft::READ_NODE_IDS.start;
    let mut found = vec![seal(&config, &*ambient.disk), rights(&config), open_files(&config), locked_memory()];
    found.extend(certificates(&config, ambient));
    found.extend(if runs { Vec::new() } else { ports(&config) });
    found
}

/// Looks for the other members, from this machine, and compares clocks with them.
pub async fn members(config: &Config, ambient: &Ambient) -> Vec<Finding> {
    if config.scaling.is_read_node() { Vec::new() } else { members::look(config, ambient).await }
}

fn data(config: &Config, disk: &dyn Disk, runs: bool) -> Finding {
    let place = config.node.data.display();
    let good = |says: String| match rustix::fs::statfs(&config.node.data).ok().and_then(|found| lost_with(found.f_type as u32)) {
        Some(what) => Finding::warning("data", format!("{place} will be lost {what}"), "put it on a persistent volume or disk"),
        None => Finding::good("data", says),
    };
    if let Ok(Some(marker)) = node_core::fencing::Marker::read(&config.node.data) {
        return Finding::wrong("data", marker.reason, "let the machine rejoin the live cluster, or undo the fence");
    }
    if runs {
        return good(format!("a running node is using {place}"));
    }
    match Identity::exists(disk, &config.node.data) {
        Ok(true) => {}
        // A node of a kit without keys gets its identity with them.
        Ok(false) if config.node.data.join(node_core::seal::PLAN_FILE).exists() => {
            return Finding::good("data", format!("{place} belongs to a new node that is not initialized yet"));
        }
        Ok(false) => {
            let mend = "check that its volume is mounted. For a new node, copy data/ of its kit there. If the data is elsewhere, \
                 correct node.data or the variable HOLDFAST_NODE_DATA, which overrides it. A node that has lost its data must \
                 rejoin under a new node id";
            return Finding::wrong("data", format!("{place} is not the data directory of a node"), mend);
        }
        Err(error) => {
            return Finding::wrong("data", error.to_string(), "make the user who runs the node the owner of the directory");
        }
    }
    match tempfile::tempfile_in(&config.node.data) {
        Ok(_) => good(format!("{place} can be written")),
        Err(error) => {
            let mend = format!("make the node's user its owner (chown -R holdfast: {place}), or mount its disk read-write");
            Finding::wrong("data", format!("{place} cannot be written: {error}"), mend)
        }
    }
}

/// With what the files of a file system go that does not last, by its kind as Linux numbers it.
fn lost_with(kind: u32) -> Option<&'static str> {
    match kind {
        // tmpfs and ramfs.
        0x0102_1994 | 0x8584_58F6 => Some("when this machine stops: it is on an in-memory file system"),
        // overlayfs.
        0x794C_7630 => Some("with this container: it is not on a volume"),
        _ => None,
    }
}

fn room(data: &Path) -> Finding {
    let Ok(room) = Room::of(data) else {
        return Finding::wrong("disk", format!("{} cannot be accessed", data.display()), "is its disk mounted?");
    };
    let says = format!("{} MiB are free below {}{}", room.free >> 20, data.display(), room.for_files());
    let mend = "free up space or enlarge the volume: a node cannot work with a full disk";
    match room.grade() {
        Grade::Fail => Finding::wrong("disk", says, mend),
        Grade::Warn => Finding::warning("disk", says, mend),
        Grade::Pass => Finding::good("disk", says),
    }
}

fn seal(config: &Config, disk: &dyn Disk) -> Finding {
    let key = &config.seal.key_file;
    match own_seal(config) {
        Err(error) => Finding::wrong("seal", error, "copy seal.json from another node: it is the same on all nodes"),
        Ok(None) => Finding::warning(
            "seal",
            format!("{} is not there: the node is not initialized yet", config.seal.file.display()),
            "run holdfast operator init for a new cluster, or holdfast operator adopt to join an existing one",
        ),
        Ok(Some(file)) => match (file.kind(), std::fs::read(key).map(zeroize::Zeroizing::new)) {
            (SealKind::KeyFile, Ok(_)) if file.has_kms() && open_by_key_file(key, &file).is_err() => {
                let says = format!("{} does not open the seal, so the node depends on its KMS keys", key.display());
                Finding::warning("seal", says, "put the key of the current seal there, or delete the file")
            }
            (SealKind::KeyFile, Err(error)) if !file.has_kms() => {
                let says = format!("its key file {} cannot be read: {error}", key.display());
                let mend = mend(&[key], "put the key file there, or unseal the node with holdfast operator unseal < seal.key");
                Finding::wrong("seal", says, mend)
            }
            (SealKind::KeyFile, Ok(_)) => seal_with_key(config, disk, &file),
            _ if file.has_kms() => {
                let kinds: Vec<_> = file.kinds().map(SealKind::name).collect();
                Finding::good("seal", format!("kind {}: unseals automatically", kinds.join("+")))
            }
            _ => Finding::good("seal", format!("kind {}: must be unsealed manually after each start", file.kind())),
        },
    }
}

/// Opens a seal by its key file, and the node's identity by that, as a start does.
fn seal_with_key(config: &Config, disk: &dyn Disk, file: &SealFile) -> Finding {
    let unsealed = match open_by_key_file(&config.seal.key_file, file) {
        Ok(unsealed) => unsealed,
        Err(why) => {
            let mend =
                "put the key of the current seal there: after holdfast operator rekey --key-file, every node needs the new one";
            return Finding::wrong("seal", why.to_string(), mend);
        }
    };
    let (data, id) = (&config.node.data, config.node.id);
    match Identity::open(disk, data, unsealed.ring.identity(), Some(&file.cluster())) {
        Ok(identity) if identity.node != id => {
            let says = format!("{} is the data of node {}, not of node {id}", data.display(), identity.node);
            Finding::wrong("seal", says, "correct node.id or node.data")
        }
        Err(error @ (IdentityError::OtherCluster { .. } | IdentityError::WrongKey { .. })) => {
            Finding::wrong("seal", error.to_string(), "put seal.json and the key of another node of this cluster there")
        }
        Err(error @ (IdentityError::Damaged { .. } | IdentityError::Newer { .. })) => {
            Finding::wrong("seal", error.to_string(), "where that cannot be done, replace the node: holdfast cluster replace")
        }
        // Data that is missing or does not read has a finding of its own.
        _ => Finding::good("seal", format!("kind {}: unseals automatically", file.kind())),
    }
}

fn rights(config: &Config) -> Finding {
    let open = file_permissions::private_paths(config).into_iter().filter(|path| file_permissions::is_open_to_all(path));
    let open: Vec<String> = open.map(|path| path.display().to_string()).collect();
    if open.is_empty() {
        return Finding::good("rights", "the keys, seal and data are not world-readable");
    }
    let open = open.join(" ");
    Finding::warning("rights", format!("every user of this machine may read {open}"), format!("chmod o-rwx {open}"))
}

fn certificates(config: &Config, ambient: &Ambient) -> Vec<Finding> {
    let loaded = match Certificates::load(&config.tls, config.node.id) {
        Ok(loaded) => loaded,
        Err(error) => {
            let (says, tls) = (error.to_string(), &config.tls);
            let public = tls.public_files();
            let own = [&tls.ca, &tls.peer_certificate, &tls.peer_key, &tls.client_certificate, &tls.client_key];
            let files: Vec<_> = own.into_iter().chain(public.iter().flatten()).map(|file| file.as_path()).collect();
            let advice = match says.contains("tls.public_certificate") {
                true => "install the public certificate and its own key, as unencrypted PEM with the server's certificate first",
                false => "copy tls/ of the node's kit here, all files together",
            };
            let mend = mend(&files, advice);
            return vec![Finding::wrong("certificates", says, mend)];
        }
    };
    let Lifetimes { certificates, renewal, .. } = loaded.lifetimes(&*ambient.clock);
    let judge = |(name, left): (&'static str, Left)| {
        let command = renewal.command(name).unwrap_or_else(|| "renew it with the CA that issued it".to_owned());
        let (says, renew) =
            (renewal.describe(name, left), format!("{command}, then copy the node's tls/ here; no restart is needed"));
        match left.days {
            days if days < 0.0 => Finding::wrong(name, says, format!("if this machine's date is correct: {renew}")),
            _ if renewal.is_due(name, left) => Finding::warning(name, says, renew),
            _ => Finding::good(name, says),
        }
    };
    let peer = platform::read("tls.peer_certificate", &config.tls.peer_certificate).unwrap_or_default();
    let lacking = lacking_purpose(&peer).map(|purpose| {
        let says = format!("the certificate is not valid for {purpose}: other nodes refuse it");
        Finding::warning("certificate-peer", says, "have your CA issue it for serverAuth and clientAuth")
    });
    certificates.into_iter().map(judge).chain(lacking).collect()
}

/// Warns where the certificate for clients does not name the host that this node advertises. After a move it may still name the old one.
fn certificate_names(config: &Config) -> Option<Finding> {
    let address = config.member().client_address;
    check_address(&address).ok()?;
    let host = address.rsplit_once(':')?.0.trim_matches(['[', ']']);
    let pem = platform::read("tls.client_certificate", &config.tls.client_certificate).ok()?;
    if covers(&CertificateDer::from_pem_slice(&pem).ok()?, host) {
        return None;
    }
    let says = format!("clients that connect to {host} refuse the node: its certificate is for other names");
    let mend = format!("holdfastd kit --out kit --renew --id {} --name {host}, then copy the node's tls/ here", config.node.id);
    Some(Finding::warning("certificate names", says, mend))
}

fn ports(config: &Config) -> Vec<Finding> {
    let listen = &config.listen;
    let health = listen.health.iter().map(|address| ("listen.health", address));
    let all = [("listen.client", &listen.client), ("listen.peer", &listen.peer)].into_iter().chain(health);
    let look = |(setting, address): (&'static str, &String)| match network::listen(address) {
        Ok(_) => Finding::good(setting, format!("{address} is free")),
        Err(error) => {
            let mend = match error.kind() {
                std::io::ErrorKind::AddrInUse => "`ss -ltnp` shows which process listens there: stop it, or choose another port",
                std::io::ErrorKind::AddrNotAvailable => "this machine has no such address: `ip address` shows those that it has",
                std::io::ErrorKind::PermissionDenied => "choose a port of 1024 or higher",
                _ => "choose another address",
            };
            Finding::wrong(setting, format!("cannot listen on {address}: {error}"), mend)
        }
    };
    all.map(look).collect()
}

/// Warns of advertised addresses at which nobody can reach this node.
fn advertised(config: &Config) -> Vec<Finding> {
    let settings = [("advertise.client", &config.advertise.client), ("advertise.peer", &config.advertise.peer)];
    let wrong = settings.into_iter().filter_map(|(setting, address)| Some((setting, check_address(address.as_ref()?).err()?)));
    wrong
        .map(|(setting, why)| Finding::warning(setting, why, "until then, other nodes use the address that they already know"))
        .collect()
}

fn open_files(config: &Config) -> Finding {
    let (wanted, room) = (config.limits.connections_max, file_limit::connections_for(config.limits.connections_max));
    if room >= wanted as usize {
        return Finding::good("open files", format!("enough for {wanted} connections"));
    }
    let says = format!("the open-file limit allows {room} connections, but limits.connections_max is {wanted}");
    Finding::warning("open files", says, "set LimitNOFILE=65536 in the systemd unit, or raise ulimit -n")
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
    match directory.map(|directory| owner::may_write(directory, config)) {
        Some(Err(why)) => {
            let mend = "is its volume mounted, and does it belong to the user who runs the node?";
            Finding::warning("snapshots", format!("snapshots cannot be saved to {to}: {why}"), mend)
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
fn mend(files: &[&Path], otherwise: &str) -> String {
    let is_closed = files
        .iter()
        .any(|file| std::fs::File::open(file).is_err_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied));
    if is_closed { "make the user who runs the node its owner".to_owned() } else { otherwise.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::kit::{self, NodePlan};
    use node_core::seal::SealDesk;

    fn found(config: &Config, about: &str) -> Finding {
        node(config, &Ambient::real()).into_iter().find(|finding| finding.about == about).unwrap()
    }

    #[test]
    fn what_keeps_a_node_from_starting_is_named_with_what_mends_it() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        let plan = NodePlan { id: 1, zone: "a".into(), client: "127.0.0.1:0".into(), peer: "127.0.0.1:0".into() };
        kit::create(&kit, &[plan]).unwrap();
        let file = kit::node_directory(&kit, 1).join("holdfast.toml");
        let config = Config::load(&file, std::iter::empty(), &[]).unwrap();
        let all = node(&config, &Ambient::real());
        assert!(all.iter().all(|finding| finding.verdict != Verdict::Wrong), "{all:?}");

        let mut moved = config.clone();
        moved.advertise.client = Some("[fd00::7]:7100".to_owned());
        let other = found(&moved, "certificate names");
        assert!(other.verdict == Verdict::Warning && other.mend.contains("--id 1 --name fd00::7,"), "{other}");
        moved.advertise.client = Some("localhost:7100".to_owned());
        assert!(node(&moved, &Ambient::real()).iter().all(|finding| finding.about != "certificate names"));

        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let mut broken = config.clone();
        broken.listen.client = taken.local_addr().unwrap().to_string();
        broken.node.data = directory.path().to_owned();
        std::fs::remove_file(&broken.seal.key_file).unwrap();
        std::fs::remove_file(&broken.tls.peer_key).unwrap();
        broken.advertise.client = Some("https://secrets.example.com".to_owned());
        let advertised = found(&broken, "advertise.client");
        assert!(advertised.verdict == Verdict::Warning && advertised.says.contains("must not be a URL"), "{advertised}");
        for (about, mend) in [
            ("listen.client", "ss -ltnp"),
            ("data", "HOLDFAST_NODE_DATA"),
            ("seal", "put the key file"),
            ("certificates", "copy tls/"),
        ] {
            let finding = found(&broken, about);
            assert!(finding.verdict == Verdict::Wrong && finding.mend.contains(mend), "{finding}");
        }

        std::fs::remove_file(&config.seal.file).unwrap();
        let lost = found(&config, "seal");
        assert!(lost.verdict == Verdict::Wrong && lost.mend.contains("from another node"), "{lost}");
        assert!(SealDesk::new(&config, &Ambient::real(), None).is_err(), "data without its seal waits for no first keys");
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
        let (mut with_key, mut with_seal, mut with_id) = (own.clone(), own.clone(), own.clone());
        with_key.seal.key_file.clone_from(&other.seal.key_file);
        with_seal.seal = other.seal;
        with_id.node.id = 2;
        for (config, says) in [(with_key, "seal key"), (with_seal, "belongs to cluster"), (with_id, "is the data of node 1")] {
            let finding = found(&config, "seal");
            assert!(finding.verdict == Verdict::Wrong && finding.says.contains(says), "{finding}");
        }
        std::fs::write(own.node.data.join("identity.json"), "{").unwrap();
        let finding = found(&own, "seal");
        assert!(finding.verdict == Verdict::Wrong && finding.says.contains("is damaged"), "{finding}");
    }

    #[test]
    fn a_port_that_the_node_has_itself_is_no_reason_why_it_does_not_start() {
        let explains = |about, why: &str| Finding::wrong(about, "in use", "").explains(why);
        let taken = "setting listen.peer: listen on 10.0.0.1:7200: Address already in use";
        assert!(explains("listen.peer", taken) && explains("data", taken) && !explains("listen.client", taken));
        assert!(explains("listen.peer", &taken.replace("peer", "client")));
        assert!(!explains("listen.peer", "unseal: no key") && !Finding::good("seal", "").explains(taken));
    }

    #[test]
    fn data_in_memory_does_not_last() {
        assert!(lost_with(0x0102_1994).unwrap().contains("memory"));
        assert_eq!(lost_with(0xEF53), None, "ext4");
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
