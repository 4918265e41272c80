//! Requests for the permission matrix.

use super::*;
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::keys::KeysSystemCommand;

/// Operations that a profile allows by name. No capability is enough for them, or none is needed, so the matrix shows that even root
/// cannot request or approve.
pub(in crate::spec) const BY_NAME: &[Operation] = &[
    Operation::BreakGlassProfileRead,
    Operation::BreakGlassProfileList,
    Operation::BreakGlassRequest,
    Operation::BreakGlassRead,
    Operation::BreakGlassList,
    Operation::BreakGlassApprove,
    Operation::BreakGlassDeny,
    Operation::BreakGlassWithdraw,
    Operation::BreakGlassActivate,
    Operation::BreakGlassEnd,
    Operation::BreakGlassReview,
    Operation::BreakGlassReport,
    Operation::ApprovalList,
];

pub(in crate::spec) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use BreakGlassCommand as C;
    use Operation as O;
    let fixed = |asked: BreakGlassCommand| -> Request { Box::new(|_| command(asked)) };
    let requested = || by("ana", request());
    let approved = || [by("ben", approve()), by("cat", approve())];
    let sample = match operation {
        O::BreakGlassProfilePut => {
            Sample::Asked(after([], put_profile(Profile { policies: vec![policy("shared")], ..profile() })))
        }
        O::BreakGlassProfileRead => Sample::Asked(after([], fixed(C::ReadProfile { name: name("db") }))),
        O::BreakGlassProfileList => Sample::Asked(after([], fixed(C::ListProfiles))),
        O::BreakGlassProfileDelete => Sample::Asked(after([], fixed(C::DeleteProfile { name: name("db") }))),
        O::BreakGlassRequest => Sample::Asked(after([], request())),
        O::BreakGlassRead => Sample::Asked(after([requested()], on_newest(|id| C::Read { id }))),
        O::BreakGlassList => Sample::Asked(after([], fixed(C::List))),
        O::BreakGlassApprove => Sample::Asked(after([requested()], approve())),
        O::BreakGlassDeny => Sample::Asked(after([requested()], deny())),
        O::BreakGlassWithdraw => Sample::Asked(after([requested()], withdraw())),
        O::BreakGlassActivate => Sample::Asked(after(std::iter::once(requested()).chain(approved()), activate())),
        O::BreakGlassEnd => Sample::Asked(after([activated()], end())),
        O::BreakGlassReview => Sample::Asked(after([activated(), by("ana", end())], review())),
        O::BreakGlassReport => Sample::Asked(after([requested()], on_newest(|id| C::Report { id }))),
        O::ApprovalList => Sample::Asked(after([], fixed(C::ListApprovals))),
        O::BreakGlassRemind => Sample::Itself(after([requested(), later_ms(6 * MINUTE_MS)], advance())),
        O::BreakGlassExpire => Sample::Itself(after([requested(), later_ms(2 * HOUR_MS)], advance())),
        O::BreakGlassCleanUp => Sample::Itself(after([activated(), by("ana", end())], advance())),
        O::BreakGlassRoot => {
            Sample::Itself(after([], keys::system_command(KeysSystemCommand::MintRoot { token: [8; 32], ttl_ms: 0 })))
        }
        O::BreakGlassPasswordReset => Sample::Offline,
        O::UserCredentials => {
            Sample::SideEffectOf(Box::new(with_profile(profile()).without_invariant_checks()), set_password("ben"))
        }
        O::BreakGlassUse => {
            let mut world = active();
            world.use_token("root", world.credential("grant"));
            Sample::SideEffectOf(Box::new(world), read("db/password"))
        }
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// Creates the users and the profile, applies `facts`, and then builds the request.
fn after(facts: impl IntoIterator<Item = Fact>, request: Request) -> Request {
    let facts: Vec<Fact> = [people(), done(put_profile(profile()))].into_iter().chain(facts).collect();
    Box::new(|world| {
        facts.into_iter().for_each(|fact| fact(world));
        request(world)
    })
}
