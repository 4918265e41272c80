//! The domain may not depend on `proto`, so both name some closed sets. A word that only the domain knew would reach clients as unknown.

use node_domain::areas::{break_glass, changes, offboarding, pipelines, posture, protection, stores};
use node_domain::guard::{DifferenceKind, Reuse};
use node_domain::recovery::TimelineRole;
use node_domain::rotation::{Strategy, SystemKind};
use node_domain::token::Login;
use proto::v1;

/// Asserts that the domain's variants and those of the wire enum have the same words, in the same order.
macro_rules! assert_same_words {
    ($domain:expr, $wire:ty) => {
        let domain: Vec<_> = $domain.iter().map(|variant| variant.word()).collect();
        let wire: Vec<_> = <$wire>::ALL.iter().map(|variant| variant.as_str()).collect();
        assert_eq!(domain, wire, stringify!($wire));
    };
}

#[test]
fn the_domain_and_the_wire_enums_have_the_same_words() {
    assert_same_words!(break_glass::RequestKind::ALL, v1::BreakGlassKind);
    assert_same_words!(break_glass::Status::ALL, v1::BreakGlassState);
    assert_same_words!(break_glass::NextStep::ALL, v1::BreakGlassStep);
    assert_same_words!(changes::ChangeStatus::ALL, v1::RequestState);
    assert_same_words!(changes::RequestStep::ALL, v1::RequestStep);
    assert_same_words!(offboarding::ActionKind::ALL, v1::OffboardingAction);
    assert_same_words!(pipelines::RunState::ALL, v1::PipelineRunState);
    assert_same_words!(offboarding::ItemKind::ALL, v1::OffboardingKind);
    assert_same_words!(posture::Phase::ALL, v1::CyclePhase);
    assert_same_words!(posture::TaskState::ALL, v1::PdcaTaskState);
    assert_same_words!(protection::Action::ALL, v1::ProtectionAction);
    assert_same_words!(stores::CopyState::ALL, v1::CopyState);
    assert_same_words!(stores::Direction::ALL, v1::RouteDirection);
    assert_same_words!(Reuse::ALL, v1::ReusePolicy);
    assert_same_words!(Strategy::ALL, v1::RotationStrategy);
    assert_same_words!(SystemKind::ALL, v1::ConnectionKind);
    assert_same_words!([DifferenceKind::New, DifferenceKind::Changed, DifferenceKind::Same], v1::DifferenceKind);
    assert_same_words!([TimelineRole::Live, TimelineRole::TestCopy, TimelineRole::Superseded], v1::TimelineRole);
    let logins = [Login::Token, Login::Founding, Login::Password, Login::Machine, Login::Certificate, Login::Jwt];
    assert_same_words!(logins, v1::LoginMethod);
}
