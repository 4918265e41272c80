//! The nouns that identify kinds of objects in a rejection. They are stored, so they never change.

use super::ObjectKind;

const IRREGULAR_NOUNS: [(ObjectKind, &str); 10] = [
    (ObjectKind::BreakGlassProfile, "break-glass profile"),
    (ObjectKind::BreakGlassRequest, "break-glass request"),
    (ObjectKind::Certificate, "certificate with serial"),
    (ObjectKind::CredentialRole, "role for credentials"),
    (ObjectKind::PdcaCycle, "PDCA cycle"),
    (ObjectKind::PkiRole, "role for certificates"),
    (ObjectKind::RotationSchedule, "rotation schedule for"),
    (ObjectKind::SshAuthority, "SSH authority"),
    (ObjectKind::SshRole, "SSH role"),
    (ObjectKind::ValueRule, "rule for values"),
];

/// What identifies a kind of object in `Rejection::NotFound` and `Rejection::Exists`.
pub(super) fn noun_of(kind: ObjectKind) -> String {
    let irregular = IRREGULAR_NOUNS.iter().find(|(known, _)| *known == kind);
    irregular.map_or_else(|| kind.word().replace('-', " "), |(_, noun)| (*noun).to_owned())
}

/// The inverse of [`noun_of`].
pub(crate) fn object_kind(noun: &str) -> Option<ObjectKind> {
    let irregular = IRREGULAR_NOUNS.iter().find(|(_, known)| *known == noun).map(|(kind, _)| *kind);
    irregular.or_else(|| ObjectKind::parse(&noun.replace(' ', "-")).filter(|kind| noun_of(*kind) == noun))
}
