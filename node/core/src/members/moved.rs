//! The file in which an operator gives members' new addresses when they cannot find each other. A node reads it while it has no
//! leader.

use crate::network::check_address;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use storage::Disk;
use storage::disk::{read_all, replace};

const FILE: &str = "moved.json";
/// The maximum file size.
const BYTES_MAX: u64 = 1 << 16;

/// Reads peer addresses by node id. Returns an empty map if there is no file.
///
/// # Errors
/// If the file is unreadable or malformed.
pub(super) fn read(disk: &dyn Disk, data: &Path) -> io::Result<BTreeMap<u64, String>> {
    let file = match disk.open(&data.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        file => file?,
    };
    let bytes = read_all(&*file, BYTES_MAX)?;
    Ok(serde_json::from_slice(&bytes)?)
}

/// Parses a node id and peer address, such as `2=10.1.0.2:7200`.
///
/// # Errors
/// If the text has another form.
pub fn parse(text: &str) -> Result<(u64, String), String> {
    let wrong = || format!("{text:?} is not ID=ADDRESS, such as 2=10.1.0.2:7200 or 2=node2.example.com:7200");
    let (id, address) = text.split_once('=').ok_or_else(wrong)?;
    let id = id.parse::<u64>().map_err(|_| wrong())?;
    check_address(address).map_err(|why| format!("{text:?} is not ID=ADDRESS: {why}"))?;
    Ok((id, address.to_owned()))
}

/// Writes members' addresses to the data directory `data`, whose node may be running. The file is given to the directory's owner.
///
/// # Errors
/// If the file cannot be written or its owner cannot be changed.
pub fn write(disk: &dyn Disk, data: &Path, members: &BTreeMap<u64, String>) -> io::Result<()> {
    replace(disk, &data.join(FILE), &serde_json::to_vec_pretty(members)?)?;
    crate::ownership::chown_to_owner(data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::RealDisk;

    #[test]
    fn moved_members_are_parsed_and_stored_as_id_and_address() {
        assert_eq!(parse("2=10.1.0.2:7200"), Ok((2, "10.1.0.2:7200".to_owned())));
        for wrong in ["2", "x=10.1.0.2:7200", "2=10.1.0.2", "2=:7200", "2=a b:1", "2=a:0", "2=a:99999", "2=fd00::2:7200"] {
            assert!(parse(wrong).unwrap_err().contains("ID=ADDRESS"), "{wrong}");
        }
        let directory = tempfile::tempdir().unwrap();
        assert!(read(&RealDisk, directory.path()).unwrap().is_empty());
        let members = BTreeMap::from([(2, "10.1.0.2:7200".to_owned())]);
        write(&RealDisk, directory.path(), &members).unwrap();
        assert_eq!(read(&RealDisk, directory.path()).unwrap(), members);
    }
}
