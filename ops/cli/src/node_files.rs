//! Packs a new node's files into one blob, for transfer from the kit to the node's machine.
//!
//! Format: `"HFN1"`, the file count (one byte), then for each file: name length (one byte), name, content length (four bytes, big
//! endian), contents. Names and modes come from a fixed list, so a package cannot write to any other path. A package with a file
//! that is new to the list needs a newer ticket version (`ticket.rs`), because the package is seen only after its
//! ticket is consumed.

use std::{
    collections::BTreeMap,
    fs::{File, OpenOptions},
    io::{self, Read, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use zeroize::Zeroizing;

const MAGIC: &[u8] = b"HFN1";
/// The server's size limit for data in a wrapping token.
const PACKAGE_BYTES_MAX: usize = 60 << 10;
/// The node's settings.
pub(crate) const SETTINGS: &str = "holdfast.toml";
/// The seal file, with the encrypted root key. A node without it must receive it through `holdfast operator adopt`.
pub(crate) const SEAL: &str = "seal.json";
/// The setup code, which an uninitialized node requires before it accepts keys. Unknown to releases that write version 1 tickets.
pub(crate) const SETUP_CODE: &str = "data/setup-code";
/// Unknown to releases that write only version 1 and 2 tickets.
pub(crate) const PUBLIC_CERTIFICATE: &str = "tls/public-certificate.pem";
/// The subdirectories of a node's directory.
pub(crate) const DIRECTORIES: [&str; 2] = ["tls", "data"];

/// A file that `holdfastd kit --add` creates: its name, its mode, and whether it is required.
type FileSpec = (&'static str, u32, bool);

const FILES: [FileSpec; 12] = [
    (SETTINGS, 0o644, true),
    (SEAL, 0o600, false),
    ("seal.key", 0o600, false),
    ("tls/ca.pem", 0o644, true),
    ("tls/peer.pem", 0o644, true),
    ("tls/peer.key", 0o600, true),
    ("tls/client.pem", 0o644, true),
    ("tls/client.key", 0o600, true),
    (PUBLIC_CERTIFICATE, 0o600, false),
    ("tls/public-certificate.key", 0o600, false),
    ("data/identity.json", 0o600, false),
    (SETUP_CODE, 0o600, false),
];

/// Files that a kit creates only for the nodes that bootstrap a cluster.
const BOOTSTRAP_FILES: [&str; 2] = ["data/bootstrap.sealed", "data/plan.json"];

/// The files of one node. Not `Debug`, because they include keys.
pub(crate) struct NodeFiles(BTreeMap<&'static str, Zeroizing<Vec<u8>>>);

impl NodeFiles {
    /// Reads the files in a node's directory.
    ///
    /// # Errors
    /// If it is not a directory as `holdfastd kit --add` creates it. The message completes "cannot invite the node in DIR: ".
    pub(crate) fn read(node_dir: &Path) -> Result<NodeFiles, String> {
        let kind = std::fs::symlink_metadata(node_dir).map_err(|error| error.to_string())?.file_type();
        if !kind.is_dir() {
            return Err("it is not a directory".into());
        }
        let mut found = BTreeMap::new();
        for directory in ["", DIRECTORIES[0], DIRECTORIES[1]] {
            for name in list_files(node_dir, directory)? {
                let known = known_name(&name).ok_or_else(|| unexpected_file(&name))?;
                found.insert(known, read(&node_dir.join(known)).map_err(|error| format!("{name}: {error}"))?);
            }
        }
        let files = NodeFiles::from_files(found)?;
        let bytes = files.packed_len();
        let limit = PACKAGE_BYTES_MAX;
        if bytes > limit {
            Err(format!("its files have {bytes} bytes, but a ticket can carry at most {limit}"))
        } else {
            Ok(files)
        }
    }

    /// The inverse of [`pack`](NodeFiles::pack).
    ///
    /// # Errors
    /// If the package is invalid or truncated, or contains an unexpected file. The error never quotes its contents.
    pub(crate) fn parse(package: &[u8]) -> Result<NodeFiles, String> {
        let mut rest = package;
        if take(&mut rest, MAGIC.len())? != MAGIC {
            return Err("these are not the files of a node, or they are from another version".into());
        }
        let count = take(&mut rest, 1)?[0];
        let mut found = BTreeMap::new();
        for _ in 0..count {
            let length = take(&mut rest, 1)?[0];
            let name = std::str::from_utf8(take(&mut rest, length.into())?).ok();
            let known = name.and_then(known_name).ok_or("it contains a file that does not belong to a new node")?;
            let length = u32::from_be_bytes(take(&mut rest, 4)?.try_into().expect("four bytes are four"));
            let contents = take(&mut rest, usize::try_from(length).unwrap_or(usize::MAX))?.to_vec();
            if found.insert(known, Zeroizing::new(contents)).is_some() {
                return Err(format!("{known} appears twice"));
            }
        }
        if rest.is_empty() { NodeFiles::from_files(found) } else { Err("there is extra data after its files".into()) }
    }

    fn from_files(found: BTreeMap<&'static str, Zeroizing<Vec<u8>>>) -> Result<NodeFiles, String> {
        let missing = FILES.iter().find(|(name, _, required)| *required && !found.contains_key(name));
        missing.map_or(Ok(NodeFiles(found)), |(name, ..)| Err(format!("{name} is missing")))
    }

    pub(crate) fn pack(&self) -> Zeroizing<Vec<u8>> {
        // Allocate the final size, so that no reallocation leaves a copy of the keys behind.
        let mut package = Zeroizing::new(Vec::with_capacity(self.packed_len()));
        package.extend_from_slice(MAGIC);
        package.push(u8::try_from(self.0.len()).expect("there are few places"));
        for (name, contents) in &self.0 {
            package.push(u8::try_from(name.len()).expect("names are short"));
            package.extend_from_slice(name.as_bytes());
            package.extend_from_slice(&u32::try_from(contents.len()).expect("a package is small").to_be_bytes());
            package.extend_from_slice(contents);
        }
        package
    }

    fn packed_len(&self) -> usize {
        let file = |(name, contents): (&&str, &Zeroizing<Vec<u8>>)| 1 + name.len() + 4 + contents.len();
        MAGIC.len() + 1 + self.0.iter().map(file).sum::<usize>()
    }

    /// Returns the contents of a file.
    pub(crate) fn file(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name).map(|contents| contents.as_slice())
    }

    /// Writes and syncs the files in a directory set up by [`prepare_dirs`].
    pub(crate) fn write(&self, node_dir: &Path) -> io::Result<()> {
        proto_file::exclude_from_git(node_dir)?;
        for (name, mode, _) in FILES {
            let Some(contents) = self.0.get(name) else { continue };
            let path = node_dir.join(name);
            let mut file = if mode == proto_file::MODE_PRIVATE {
                proto_file::create_new(&path)?
            } else {
                OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?
            };
            file.write_all(contents)?;
            file.sync_all()?;
        }
        DIRECTORIES.iter().try_for_each(|directory| File::open(node_dir.join(directory))?.sync_all())?;
        File::open(node_dir)?.sync_all()?;
        let parent = node_dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        File::open(parent)?.sync_all()
    }
}

/// Creates a new node's directories, and tests that there is space for its files. `node_dir` may exist if it is empty. Returns
/// whether it was created.
///
/// # Errors
/// If it is not empty or not writable. Any directories that were created are removed again.
pub(crate) fn prepare_dirs(node_dir: &Path) -> io::Result<bool> {
    let is_new = match create_private_dir(node_dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => false,
        created => created.map(|()| true)?,
    };
    if !is_new && std::fs::read_dir(node_dir)?.next().is_some() {
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, "it is not empty"));
    }
    let result = DIRECTORIES.iter().try_for_each(|directory| create_private_dir(&node_dir.join(directory))).and_then(|()| {
        let probe = node_dir.join("trial");
        let written = File::create_new(&probe).and_then(|mut file| {
            file.write_all(&[0; PACKAGE_BYTES_MAX])?;
            file.sync_all()
        });
        let removed = std::fs::remove_file(&probe);
        written.and(removed)
    });
    result.inspect_err(|_| remove_dirs(node_dir, is_new)).map(|()| is_new)
}

/// Removes the directories that [`prepare_dirs`] created.
pub(crate) fn remove_dirs(node_dir: &Path, is_new: bool) {
    // Only empty directories are removed. The next attempt reports any leftovers.
    for directory in DIRECTORIES {
        let _ = std::fs::remove_dir(node_dir.join(directory));
    }
    if is_new {
        let _ = std::fs::remove_dir(node_dir);
    }
}

fn create_private_dir(path: &Path) -> io::Result<()> {
    std::os::unix::fs::DirBuilderExt::mode(&mut std::fs::DirBuilder::new(), 0o700).create(path)
}

/// Looks up `name` in [`FILES`].
fn known_name(name: &str) -> Option<&'static str> {
    FILES.iter().map(|(known, ..)| *known).find(|known| *known == name)
}

/// Lists the regular files in `directory`, relative to `node_dir`. Skips the known subdirectories, and rejects anything else.
fn list_files(node_dir: &Path, directory: &str) -> Result<Vec<String>, String> {
    let read_error = |error: io::Error| if directory.is_empty() { error.to_string() } else { format!("{directory}: {error}") };
    let mut names = Vec::new();
    for entry in std::fs::read_dir(node_dir.join(directory)).map_err(read_error)? {
        let entry = entry.map_err(read_error)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let name = if directory.is_empty() { name } else { format!("{directory}/{name}") };
        let kind = entry.file_type().map_err(read_error)?;
        match kind {
            kind if kind.is_symlink() => return Err(format!("{name} is a symbolic link")),
            kind if kind.is_file() => names.push(name),
            kind if kind.is_dir() && DIRECTORIES.contains(&name.as_str()) => {}
            _ => return Err(unexpected_file(&name)),
        }
    }
    Ok(names)
}

/// Returns the error message for a file that `holdfastd kit --add` does not create.
fn unexpected_file(name: &str) -> String {
    if BOOTSTRAP_FILES.contains(&name) {
        return format!("{name} exists: this node initializes a cluster and cannot join one");
    }
    if name.starts_with("data/") {
        return format!("{name} exists: a node has already run here, and its id cannot be used for a second one");
    }
    format!("{name} exists, which `holdfastd kit --add` does not create")
}

fn read(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut contents = Zeroizing::new(Vec::with_capacity(PACKAGE_BYTES_MAX + 1));
    File::open(path)?.take(PACKAGE_BYTES_MAX as u64 + 1).read_to_end(&mut contents)?;
    Ok(contents)
}

fn take<'a>(rest: &mut &'a [u8], length: usize) -> Result<&'a [u8], String> {
    let (taken, left) = rest.split_at_checked(length).ok_or("the files of the node are truncated")?;
    *rest = left;
    Ok(taken)
}

#[cfg(test)]
#[path = "node_files_tests.rs"]
mod tests;
