//! What is compared: the work, who does it, and the aims.

use clap::ValueEnum;
use serde::Serialize;

use crate::{plan::MANY, testbed::SECRETS};

/// Where many secrets take a call each: so many of these calls are under way for one caller. With 16 callers they are as many as in the row
/// of single reads.
pub(super) const MANY_AT_ONCE: usize = 4;
/// Tokens outlive the run, so that none ends while something is measured.
pub(super) const TOKEN_HOURS: u64 = 12;

/// A kind of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Work {
    Reads,
    #[serde(rename = "vault-reads")]
    VaultReads,
    Writes,
    Many,
    Lists,
    Logins,
}

/// A part of the comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Part {
    /// A secret of 1 KiB, with a record of who read it
    Reads,
    /// The same through the Vault API of Holdfast and of OpenBao, by the same client
    VaultReads,
    /// A new version of 1 KiB
    Writes,
    /// 32 secrets for one caller
    Many,
    /// The names of 1,000 secrets
    Lists,
    /// A machine shows its credentials and gets a token
    Logins,
    /// Memory and CPU time of idle nodes
    Footprint,
    /// One read by the command line, as a whole process
    Command,
    /// One caller's reads and writes with 1 and 2 ms added to links and syncs
    Delays,
    /// From 40 ms away: start an application, import 1,000 secrets, and start 500 pods
    Tasks,
}

/// Which nodes of a system get the calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Route {
    AllNodes,
    Leader,
}

/// Who does the work of one slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Who {
    Holdfast,
    OpenBao,
    Etcd,
    /// The bare gRPC server, which answers with a constant.
    Echo,
    /// `fdatasync` of 1 KiB.
    Disk,
}

/// Somebody who does the same as Holdfast.
#[derive(Clone, Copy)]
pub(super) struct Rival {
    pub(super) who: Who,
    /// How many times as many calls Holdfast is to answer.
    pub(super) aim: Option<f64>,
}

/// Work with so much of it under way.
pub(super) struct Row {
    pub(super) work: Work,
    pub(super) in_flight: usize,
    pub(super) rivals: &'static [Rival],
    /// What no server can be faster than.
    pub(super) floor: &'static [Who],
}

const fn rival(who: Who, aim: f64) -> Rival {
    Rival { who, aim: Some(aim) }
}

const fn beside(who: Who) -> Rival {
    Rival { who, aim: None }
}

/// All rows, in the order of the report.
pub(super) static ROWS: [Row; 8] = [
    Row { work: Work::Reads, in_flight: 64, rivals: &[rival(Who::OpenBao, 4.0), rival(Who::Etcd, 6.0)], floor: &[Who::Echo] },
    Row { work: Work::Reads, in_flight: 1, rivals: &[beside(Who::OpenBao), rival(Who::Etcd, 2.5)], floor: &[] },
    Row { work: Work::VaultReads, in_flight: 64, rivals: &[beside(Who::OpenBao)], floor: &[] },
    Row { work: Work::Writes, in_flight: 64, rivals: &[beside(Who::OpenBao), rival(Who::Etcd, 2.0)], floor: &[] },
    Row {
        work: Work::Writes,
        in_flight: 1,
        rivals: &[beside(Who::OpenBao), rival(Who::Etcd, 1.3)],
        floor: &[Who::Echo, Who::Disk],
    },
    Row { work: Work::Many, in_flight: 16, rivals: &[rival(Who::OpenBao, 60.0), beside(Who::Etcd)], floor: &[] },
    Row { work: Work::Lists, in_flight: 16, rivals: &[rival(Who::OpenBao, 6.0), rival(Who::Etcd, 5.0)], floor: &[] },
    Row { work: Work::Logins, in_flight: 16, rivals: &[rival(Who::OpenBao, 15.0)], floor: &[] },
];

/// The rows that are also measured with delayed links and syncs.
pub(super) static DELAYED_ROWS: [Row; 2] = [
    Row { work: Work::Reads, in_flight: 1, rivals: &[beside(Who::Etcd)], floor: &[] },
    Row { work: Work::Writes, in_flight: 1, rivals: &[beside(Who::Etcd)], floor: &[] },
];

impl Row {
    /// Everybody who is measured, in the order of the report.
    pub(super) fn everybody(&self) -> Vec<Who> {
        let rivals = self.rivals.iter().map(|rival| rival.who);
        [Who::Holdfast].into_iter().chain(rivals).chain(self.floor.iter().copied()).collect()
    }

    /// As it stands in the report.
    pub(super) fn title(&self) -> String {
        format!("{}, {} in flight", self.work.title(), self.in_flight)
    }
}

impl Work {
    pub(super) fn part(self) -> Part {
        match self {
            Work::Reads => Part::Reads,
            Work::VaultReads => Part::VaultReads,
            Work::Writes => Part::Writes,
            Work::Many => Part::Many,
            Work::Lists => Part::Lists,
            Work::Logins => Part::Logins,
        }
    }

    pub(super) fn title(self) -> String {
        match self {
            Work::Reads => "audited read".to_owned(),
            Work::VaultReads => "Vault API read".to_owned(),
            Work::Writes => "write of 1 KiB".to_owned(),
            Work::Many => format!("{MANY} secrets at once"),
            Work::Lists => "listing of 1,000 names".to_owned(),
            Work::Logins => "login of a machine".to_owned(),
        }
    }
}

impl Who {
    pub(super) fn name(self) -> &'static str {
        match self {
            Who::Holdfast => "Holdfast",
            Who::OpenBao => "OpenBao",
            Who::Etcd => "etcd",
            Who::Echo => "bare echo",
            Who::Disk => "fdatasync",
        }
    }
}

/// One listing, if it has all names in it.
pub(super) fn all_names(found: usize) -> Result<u64, String> {
    if found as u64 == SECRETS { Ok(1) } else { Err(format!("a listing has {found} names, not {SECRETS}")) }
}
