//! Offline reads, reported to the journal afterwards.
//!
//! A report is an ordinary read of exactly the versions that were used; the values are discarded. So every audit query, such as
//! "what has this user seen since Monday", covers it. Its request id marks it as a report, and encodes when the values were used.

use std::{
    fs::{self, File},
    path::PathBuf,
};

use proto_client::{Client, v1};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::store::{DevSession, remove};
use crate::{
    delivery::{Snapshot, write_private},
    exit::{ErrorContext, Exit, Failure},
    output::time,
};

/// Bytes 6 to 9 of a report's request id: a UUID of version 8 (RFC 9562) that reads `…-80ff-9ead-…`. The time in milliseconds precedes them.
const MARK: [u8; 4] = [0x80, 0xff, 0x9e, 0xad];
/// This many values of 1 MiB each fit into a response of 64 MiB.
const ITEMS_MAX: usize = 50;
const PENDING_MAX: usize = 10_000;

#[derive(Serialize, Deserialize)]
struct Report {
    request_id: Uuid,
    /// Paths and versions.
    items: Vec<(String, u64)>,
}

/// When the values were used offline, if this is the request id of a report. The time is the client's own claim.
pub(crate) fn offline_at_ms(request_id: &[u8]) -> Option<u64> {
    (request_id.get(6..10)? == MARK).then(|| request_id[..6].iter().fold(0, |ms, byte| (ms << 8) | u64::from(*byte)))
}

fn request_id(at_ms: u64) -> Uuid {
    let mut bytes = Uuid::new_v4().into_bytes();
    bytes[..6].copy_from_slice(&at_ms.to_be_bytes()[2..]);
    bytes[6..10].copy_from_slice(&MARK);
    Uuid::from_bytes(bytes)
}

/// Notes on disk that these values are about to be used.
pub(crate) fn record(session: &DevSession, used: &Snapshot) -> Result<(), Failure> {
    if pending(session).len() >= PENDING_MAX {
        let why = format!("{PENDING_MAX} offline reads have not been reported yet");
        return Err(Failure::new(Exit::Unavailable, "cannot use the offline cache", why).hint("reconnect to the cluster"));
    }
    let items: Vec<_> = used.secrets.iter().map(|(id, entry)| (id.path.clone(), entry.version)).collect();
    for items in items.chunks(ITEMS_MAX) {
        let report = Report { request_id: request_id(time::now_ms()), items: items.to_vec() };
        let json = serde_json::to_vec(&report).expect("strings and numbers are valid JSON");
        write_private(&folder(session).join(format!("{}.json", report.request_id)), &json)?;
    }
    Ok(())
}

/// The files of the reports that the cluster does not have yet, oldest first.
pub(crate) fn pending(session: &DevSession) -> Vec<PathBuf> {
    let files = fs::read_dir(folder(session)).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<_> = files.filter(|path| path.extension().is_some_and(|extension| extension == "json")).collect();
    files.sort();
    files
}

/// Sends the pending reports, unless another process is doing that.
pub(super) async fn send(session: &DevSession, client: &Client) -> Result<(), Failure> {
    let Some(_lock) = File::open(folder(session)).ok().filter(|folder| folder.try_lock().is_ok()) else { return Ok(()) };
    for file in pending(session) {
        let what = || format!("cannot read {}", file.display());
        let bytes = fs::read(&file).map_err(|error| Failure::io(what(), &error))?;
        let report: Report = serde_json::from_slice(&bytes)
            .map_err(|error| Failure::new(Exit::Integrity, what(), error.to_string()).hint("delete that file"))?;
        let items = report.items.into_iter().map(|(path, version)| v1::GetManyItem { path, version }).collect();
        let request = v1::GetManyRequest { environment: session.record.environment.clone(), items };
        let sent = client.with_request_id(report.request_id).secrets().get_many(request).await;
        match sent.context(|| "report offline reads".to_owned()) {
            // A denied or not-found read is in the audit log too, so the report was delivered.
            Err(failure) if !matches!(failure.exit, Exit::Denied | Exit::NotFound) => return Err(failure),
            _ => remove(&file)?,
        }
    }
    Ok(())
}

fn folder(session: &DevSession) -> PathBuf {
    session.folder.join("offline-reads")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_request_id_of_a_report_has_an_offline_time() {
        assert_eq!(offline_at_ms(request_id(1_798_000_000_123).as_bytes()), Some(1_798_000_000_123));
        for other in [&Uuid::now_v7().as_bytes()[..], Uuid::new_v4().as_bytes(), &[]] {
            assert_eq!(offline_at_ms(other), None);
        }
    }
}
