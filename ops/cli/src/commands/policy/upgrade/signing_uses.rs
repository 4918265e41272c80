//! Reads from the audit log who has signed with a certificate authority (CA) or changed one, and by which rules.

use std::collections::BTreeMap;

use proto_client::v1;

use crate::{
    commands::audit::{access, search},
    exit::Failure,
    settings::Session,
};

pub(super) const FOLDERS: [&str; 2] = ["pki/", "ssh/"];
/// Each capability, with the operations of CAs that need it.
pub(super) const OPERATIONS: [(&str, &str); 4] = [
    (
        "update",
        "pki.create pki.import pki.configure pki-role.put pki.issue pki.sign pki.sign-any pki.revoke pki.tidy ssh.sign \
         ssh-password.create",
    ),
    ("delete", "pki-role.delete"),
    ("destroy", "pki.delete ssh-authority.delete ssh-role.delete"),
    ("governance", "ssh-authority.put ssh-role.put"),
];

/// A capability on one path of a CA.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Permission {
    pub(super) environment: String,
    pub(super) path: String,
    pub(super) capability: &'static str,
}

/// The requests of one principal that needed one permission.
pub(super) struct Use {
    pub(super) permission: Permission,
    pub(super) actor: String,
    pub(super) requests: Requests,
    /// The principal's logins and tokens that had the permission last.
    pub(super) holders: Vec<v1::AccessEntry>,
}

pub(super) struct Requests {
    pub(super) count: u64,
    first_ms: u64,
    pub(super) last_ms: u64,
}

/// Returns the uses, and adds the gaps of the audit log to `coverage`.
pub(super) async fn fetch(session: &Session, coverage: &mut v1::Coverage) -> Result<Vec<Use>, Failure> {
    let mut uses = Vec::new();
    for (permission, actors) in search_records(session, coverage).await? {
        let request = v1::ListAccessRequest {
            environment: permission.environment.clone(),
            path: permission.path.clone(),
            capabilities: vec![permission.capability.to_owned()],
            from_ms: actors.values().map(|requests| requests.first_ms).min().unwrap_or_default(),
            ..Default::default()
        };
        let (entries, summary) = access::fetch(session, request).await?;
        add_gaps(coverage, summary.coverage.unwrap_or_default());
        for (actor, requests) in actors {
            let own = || entries.iter().filter(|entry| entry.name == actor);
            let last_ms = own().map(|entry| entry.to_ms).max();
            let holders = own().filter(|entry| Some(entry.to_ms) == last_ms).cloned().collect();
            uses.push(Use { permission: permission.clone(), actor, requests, holders });
        }
    }
    Ok(uses)
}

/// The successful requests, by permission and principal.
async fn search_records(
    session: &Session,
    coverage: &mut v1::Coverage,
) -> Result<BTreeMap<Permission, BTreeMap<String, Requests>>, Failure> {
    let mut found = BTreeMap::<Permission, BTreeMap<String, Requests>>::new();
    for (capability, operations) in OPERATIONS {
        for operation in operations.split(' ') {
            let operation = operation.to_owned();
            let request = v1::QueryRequest { operation, outcome: "done".to_owned(), limit: u32::MAX, ..Default::default() };
            let covered = search::for_each(session, request, |record| {
                let at_ms = record.stamp_ms;
                let actors = found.entry(Permission { environment: record.environment, path: record.subject, capability });
                let none = Requests { count: 0, first_ms: at_ms, last_ms: at_ms };
                let requests = actors.or_default().entry(record.actor).or_insert(none);
                requests.count += 1;
                requests.first_ms = requests.first_ms.min(at_ms);
                requests.last_ms = requests.last_ms.max(at_ms);
                Ok(())
            });
            add_gaps(coverage, covered.await?);
        }
    }
    Ok(found)
}

fn add_gaps(coverage: &mut v1::Coverage, part: v1::Coverage) {
    coverage.complete &= part.complete;
    coverage.to_ms = coverage.to_ms.max(part.to_ms);
    for gap in part.gaps {
        if !coverage.gaps.iter().any(|known| known.text == gap.text) {
            coverage.gaps.push(gap);
        }
    }
}
