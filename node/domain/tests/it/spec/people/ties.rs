//! The table of ties. Every way to get hold of a login meets every other, for each purpose.

use super::parties::{admit_token, ci_role, job_login, new_password, staffed_company, token_of};
use super::*;
use crate::golden::assert_golden;
use node_domain::decide::two_person::{Link, Meeting, Party, Purpose, Row, TIES, Tie};
use std::collections::BTreeSet;

const PURPOSES: [(Purpose, &str); 7] = [
    (Purpose::Headcount, "Counting approvers, and vouching for a login"),
    (Purpose::Approval, "Approving any request"),
    (Purpose::Administration, "Approving a grant, or another change of access"),
    (Purpose::GroupMember, "Approving or reviewing break-glass as a member of a group"),
    (Purpose::AccessReview, "Reviewing someone's access"),
    (Purpose::IncidentReview, "Reviewing a break-glass incident"),
    (Purpose::Separation, "Deciding that two other logins are two people"),
];

/// The holders of tokens. `una` is behind those that begin with `una`, and a CI job behind those that begin with `job`. Each kind that
/// can occur on both sides of a request exists twice. Nobody is behind `uma`, and `una-provider-later` made its request
/// before the change.
const HOLDERS: [&str; 23] = [
    "uma",
    "una",
    "una-created",
    "una-created2",
    "una-invited",
    "una-invited2",
    "una-created-reset",
    "una-created-reset2",
    "una-reset",
    "una-reset2",
    "una-token",
    "una-token2",
    "una-provider",
    "una-provider2",
    "una-provider-later",
    "job",
    "job2",
    "job-created",
    "job-invited",
    "job-reset",
    "job-token",
    "job-provider",
    "una-bot",
];

fn with_user(world: World, creator: &'static str, name: &'static str, resetter: Option<&'static str>) -> World {
    let world = world.and(by(creator, create_user(name, &["basic"]))).and(done(no_owner(name)));
    resetter.into_iter().fold(world, |world, resetter| world.and(by(resetter, new_password(name)))).and(logged_in(name))
}

/// `is_protected`: a folder is protected halfway, so that the cluster uses approvals and no longer trusts `una`.
fn holders(is_protected: bool) -> World {
    let world = staffed_company().without_invariant_checks().and(done(ci_role("shop", "admin")));
    let mut world = world.and(done(job_login("job"))).and(done(job_login("job2"))).and(done(sso("colleague")));
    for (creator, name, resetter) in [
        ("una", "una-created", None),
        ("una", "una-created2", None),
        ("una", "una-created-reset", Some("una")),
        ("una", "una-created-reset2", Some("una")),
        ("root", "una-reset", Some("una")),
        ("root", "una-reset2", Some("una")),
        ("job", "job-created", None),
        ("root", "job-reset", Some("job")),
    ] {
        world = with_user(world, creator, name, resetter);
    }
    if is_protected {
        world = world.and(done(crate::spec::changes::protect("pay/", 1, &[])));
    }
    for (creator, name) in [("una", "una-invited"), ("una", "una-invited2"), ("job", "job-invited")] {
        world = with_user(world, creator, name, None);
    }
    for (issuer, name) in [("una", "una-token"), ("una", "una-token2"), ("job", "job-token"), ("una", "una-bot")] {
        world.token_for(issuer, name, vec![policy("basic")], 60_000);
    }
    world.establish_all([admit_token("una-bot")]);
    let world = world.and(by("una", oidc_role("people", "https://una.example.org")));
    let world = world.and(done(sso("una-provider"))).and(done(sso("una-provider2"))).and(done(sso("una-provider-later")));
    world.and(by("job", oidc_role("more", "https://job.example.org"))).and(done(sso_as(
        "job-provider",
        "more",
        stated("job-provider"),
    )))
}

/// The ties between two holders, as the product describes the parties for that purpose.
fn ties(world: &World, purpose: Purpose, caller: &str, other: &str) -> Vec<Tie> {
    let has_requested_earlier = other == "una-provider-later";
    let [caller, other] = [caller, other].map(|holder| token_of(world, holder).unwrap());
    let creators = if has_requested_earlier { Vec::new() } else { world.state.recorded_creators(other) };
    let requester = Party::requester(&other.principal, &creators);
    let [own, named] = [caller, other].map(|token| Party::named(&token.principal));
    let (caller, other) = match purpose {
        Purpose::Headcount => (own.with_tokens(world.now), named.with_tokens(world.now)),
        Purpose::Approval => (Party::holding(caller), requester.with_any_session()),
        Purpose::Administration => (own.with_tokens(world.now).without_admission(), requester.with_any_creators_token()),
        Purpose::GroupMember => (own, named),
        Purpose::AccessReview | Purpose::IncidentReview | Purpose::Separation => (Party::holding(caller), named),
    };
    world.state.ties(purpose, caller, other)
}

/// Calls `visit` with a description and the ties of every question.
fn for_each_question(mut visit: impl FnMut(String, Purpose, &'static str, Vec<Tie>)) {
    for (cluster, world) in [("trusting", holders(false)), ("protected", holders(true))] {
        for (purpose, _) in PURPOSES {
            for caller in HOLDERS {
                for other in HOLDERS {
                    visit(format!("{cluster} {purpose:?} {caller}"), purpose, other, ties(&world, purpose, caller, other));
                }
            }
        }
    }
}

#[test]
fn every_way_to_hold_a_login_is_tied_to_the_reviewed_others() {
    let mut lines: Vec<(String, String)> = Vec::new();
    for_each_question(|question, _, other, ties| {
        if other == HOLDERS[0] {
            lines.push((question, "tied to".to_owned()));
        }
        if !ties.is_empty() {
            lines.last_mut().unwrap().1.extend([" ", other]);
        }
    });
    assert_golden("ties", &lines);
}

/// So removing any entry changes a verdict of the test above.
#[test]
fn every_entry_of_the_table_is_the_only_tie_of_some_pair() {
    let entry = |row: &Row, caller: Link, other: Link| (row.purpose, row.meeting, caller, other);
    let mut unneeded = BTreeSet::new();
    for row in TIES {
        for caller in row.caller {
            for other in row.other {
                assert!(unneeded.insert(entry(row, *caller, *other)), "{row:?} repeats an entry");
            }
        }
    }
    for_each_question(|_, _, _, ties| {
        let entries: BTreeSet<_> = ties.iter().map(|tie| entry(tie.row, tie.caller.link, tie.other.link)).collect();
        if entries.len() == 1 {
            unneeded.retain(|it| !entries.contains(it));
        }
    });
    assert_eq!(unneeded, BTreeSet::new());
}

#[test]
fn two_tokens_of_one_administrator_cannot_approve_for_each_other() {
    use crate::spec::guard::promotions::{approve, plan};
    let approval = |requester| {
        let world = holders(false).and(by(requester, plan(&[("app/db", "app/db")])));
        let id = world.state.guard().promotions.plans().next().unwrap().id;
        world.when("una-bot", approve(id))
    };
    approval("una-token").then_fails_with("una may hold a token of una-bot, and una may hold a token of una-token");
    approval("una-created").then_is_done();
}

#[test]
fn a_provider_change_ties_a_login_to_the_invitees_of_a_user_whom_its_author_reset() {
    use crate::spec::guard::promotions::{approve, plan};
    let world = with_user(staffed_company().and(done(sso("colleague"))), "max", "invitee", None);
    let world = world.and(by("ida", oidc_role("people", "https://ida.example.org"))).and(done(sso("ben")));
    let world = world.and(by("invitee", plan(&[("app/db", "app/db")])));
    let id = world.state.guard().promotions.plans().next().unwrap().id;
    world.clone().when("ben", approve(id)).then_is_done();
    world.and(by("ida", new_password("max"))).when("ben", approve(id)).then_fails_with("ida reset the credentials of max");
}

const PAGE: &str = "\
# Ties between logins

Two logins are **tied** if one person may control both, and then [count as one person](../use/two-person-rule.md). This page is generated from
the table that decides it, `node/domain/src/decide/two_person/table.rs`, by `cargo xtask bless`.

## Links

A **link** is a way in which someone may act as a login. One person can have several links to the same login.

| link | someone has it if |
|---|---|
| own | it is their own login |
| created | they created the user or machine, a secret id of it, or a valid token in its name. So have the creators of their own login |
| invited | they created the user after the first folder was protected, and nobody has confirmed it. A workload that created a requester always has this link |
| issued token | they issued the token that made the request, or that is admitted as an approver |
| reset | they reset the user's password or second factor, and nobody has confirmed the user since |
| reset another's user | they reset a user whom they had not created |
| changed provider | they changed its identity provider, and nobody has confirmed the change |
| untrusted change | they changed its provider in a cluster that uses approvals, or without being an unrestricted administrator |

The root token's links tie it only to its own requests.

## Ties

The **caller** approves or reviews. The **other party** is the requester, an earlier approver, or the person under review. They are tied if a
row names a link to each, and the two links meet:

- in a **person**: both belong to [logins that may be one person's](../use/people.md#one-person-with-several-logins);
- in a **workload**: one belongs to a workload, and the other to a workload or to someone with the capability `identities`. The own
  link of an approving workload does not count as a workload's, because its admission vouches for it. For a change of access, only that
  link does.
";

fn link_names(links: &[Link]) -> String {
    let name = |link: &Link| match link {
        Link::Own => "own",
        Link::Created => "created",
        Link::Invited => "invited",
        Link::IssuedToken => "issued token",
        Link::Reset => "reset",
        Link::ResetOthers => "reset another's user",
        Link::ChangedProvider => "changed provider",
        Link::UntrustedChange => "untrusted change",
    };
    links.iter().map(name).collect::<Vec<_>>().join(", ")
}

#[test]
fn the_manual_lists_the_ties_of_the_table() {
    let mut page = PAGE.to_owned();
    for (purpose, title) in PURPOSES {
        page += &format!("\n### {title}\n\n");
        page += match purpose {
            Purpose::Approval => "The ties for counting approvers apply, and also these:\n\n",
            Purpose::Administration => {
                "The ties for approving any request apply. So do these, unless the approver or the person behind both is unrestricted:\n\n"
            }
            Purpose::GroupMember => "The ties for counting approvers apply, and also this one:\n\n",
            _ => "",
        };
        page += "| link to the caller | link to the other party | they meet in |\n|---|---|---|\n";
        for row in TIES.iter().filter(|row| row.purpose == purpose) {
            let meeting = if row.meeting == Meeting::Person { "a person" } else { "a workload" };
            page += &format!("| {} | {} | {meeting} |\n", link_names(row.caller), link_names(row.other));
        }
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../ops/docs/reference/ties.md");
    if std::env::var_os("HOLDFAST_BLESS").is_some_and(|set| set == "1") {
        std::fs::write(file, &page).unwrap();
    }
    assert_eq!(std::fs::read_to_string(file).unwrap_or_default(), page, "run `cargo xtask bless`");
}
