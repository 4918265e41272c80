//! The table of ties: which links make two parties count as one person, for each purpose. The manual's list is generated from it.

/// How someone came to be able to act in a name. One person can have several links to the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Link {
    /// It is their own name.
    Own,
    /// They created the user or machine, one of its secret ids or a valid token in its name, or they created its creator.
    Created,
    /// They created the user after the first folder was protected, and so may have kept the login. It implies `Created`.
    Invited,
    /// They issued the token that made the request, or that is admitted as an approver. It implies `Created`.
    IssuedToken,
    /// They reset the user's credentials, or those of someone who issued a token in the name.
    Reset,
    /// They reset a user whom they had not created. It implies `Reset`.
    ResetOthers,
    /// They changed its identity provider, and nobody has confirmed the change.
    ChangedProvider,
    /// They changed its provider without being unrestricted, or in a cluster that uses approvals. It implies `ChangedProvider`.
    UntrustedChange,
}

/// Why two parties must be different people.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// Counting approvers, and vouching for a login.
    Headcount,
    /// Approving a change, a promotion, an emergency rotation or break-glass.
    Approval,
    /// Approving a grant or another administrative change. It is checked in addition to `Approval`.
    Administration,
    /// Approving or reviewing break-glass as a member of a group. It is checked in addition to `Approval`.
    GroupMember,
    /// Reviewing someone's access. An invitation is no tie here: otherwise nobody could review the administrator who invited everyone.
    AccessReview,
    /// Reviewing what someone did under break-glass.
    IncidentReview,
    /// Deciding that two other logins belong to different people.
    Separation,
}

/// What the two links of a tie lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Meeting {
    /// The same person, as far as Holdfast can tell.
    Person,
    /// A workload, and another workload or someone who manages logins. Nobody can tell who runs a workload.
    Workload,
}

/// One row: each link of the first list ties with each link of the second.
#[derive(Debug)]
pub struct Row {
    /// The purpose, which passes the row on to those that extend it.
    pub purpose: Purpose,
    /// What the links lead to.
    pub meeting: Meeting,
    /// The links to the caller: the approver or reviewer.
    pub caller: &'static [Link],
    /// The links to the other party: the requester, an earlier approver, or the subject of a review.
    pub other: &'static [Link],
}

impl Purpose {
    /// The purpose whose rows apply to this one too.
    #[must_use]
    pub fn extends(self) -> Option<Purpose> {
        matches!(self, Purpose::Approval | Purpose::Administration | Purpose::GroupMember).then_some(Purpose::Headcount)
    }

    /// The rows that apply.
    pub fn rows(self) -> impl Iterator<Item = &'static Row> {
        TIES.iter().filter(move |row| row.purpose == self || Some(row.purpose) == self.extends())
    }
}

/// Every tie. A common creator is none for most purposes, because in most teams one administrator has created every account.
/// A refusal names the first row that matches.
pub const TIES: &[Row] = {
    use Link::{ChangedProvider, Created, Invited, IssuedToken, Own, Reset, ResetOthers, UntrustedChange};
    use Meeting::{Person, Workload};
    use Purpose::{AccessReview, Administration, Approval, GroupMember, Headcount, IncidentReview, Separation};
    const fn row(purpose: Purpose, meeting: Meeting, caller: &'static [Link], other: &'static [Link]) -> Row {
        Row { purpose, meeting, caller, other }
    }
    &[
        row(Headcount, Person, &[Own], &[Own]),
        row(Approval, Person, &[Own, IssuedToken, UntrustedChange], &[ChangedProvider]),
        row(Approval, Person, &[ChangedProvider], &[Own]),
        row(Approval, Person, &[UntrustedChange], &[Created, Reset]),
        row(Headcount, Person, &[Created, Reset], &[Own]),
        row(Headcount, Person, &[Own], &[Created, Reset]),
        row(Headcount, Person, &[Reset], &[Reset]),
        row(Headcount, Person, &[ResetOthers], &[Created]),
        row(Headcount, Person, &[Created], &[ResetOthers]),
        row(Approval, Person, &[Invited, IssuedToken], &[Reset, IssuedToken]),
        row(Approval, Person, &[Reset], &[Invited, IssuedToken]),
        row(Approval, Workload, &[Own, Reset, UntrustedChange], &[Own, Reset, IssuedToken, Invited]),
        row(Approval, Workload, &[Invited], &[Own, Reset, IssuedToken]),
        row(Administration, Person, &[Created], &[Created]),
        row(Administration, Workload, &[Own], &[Own, Created, Reset]),
        row(GroupMember, Person, &[Created], &[Created]),
        row(AccessReview, Person, &[Own, Reset, UntrustedChange], &[Own]),
        row(AccessReview, Workload, &[Reset, UntrustedChange], &[Own]),
        row(IncidentReview, Person, &[Own, Created, Reset], &[Own]),
        row(IncidentReview, Person, &[Own, Reset], &[Reset]),
        row(IncidentReview, Person, &[ResetOthers], &[Created]),
        row(IncidentReview, Person, &[Created], &[ResetOthers]),
        row(Separation, Person, &[Own, Created, Reset, UntrustedChange], &[Own]),
        row(Separation, Workload, &[Invited, Reset, UntrustedChange], &[Own]),
    ]
};
