//! Tokens that a provider generated, so that their last 24 characters are known to be random.

use storage_crypto::scan_tags::WINDOW_BYTES;

/// Each prefix, with the fewest characters that follow it in a real token.
const FORMATS: &[(&str, usize)] = &[
    ("AIzaSy", 33),
    ("GOCSPX-", 28),
    ("SG.", 66),
    ("dckr_pat_", 27),
    ("dop_v1_", 64),
    ("gho_", 36),
    ("ghp_", 36),
    ("ghr_", 36),
    ("ghs_", 36),
    ("ghu_", 36),
    ("github_pat_", 82),
    ("gsk_", 52),
    ("hf_", 34),
    ("hfs_", 64),
    ("hvs.", 24),
    ("lin_api_", 40),
    ("npm_", 36),
    ("pypi-AgE", 100),
    ("rk_live_", 24),
    ("rk_test_", 24),
    ("rubygems_", 48),
    ("shpat_", 32),
    ("shpss_", 32),
    ("sk-ant-", 90),
    ("sk-proj-", 48),
    ("sk-svcacct-", 48),
    ("sk_live_", 24),
    ("sk_test_", 24),
    ("whsec_", 32),
    ("xapp-", 80),
    ("xkeysib-", 81),
    ("xoxb-", 45),
    ("xoxp-", 65),
];

/// The tokens of these formats in `text`.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && !matches!(character, '_' | '-' | '.'));
    words.filter(|word| word.len() > WINDOW_BYTES).filter(|word| {
        FORMATS.iter().any(|(prefix, length_min)| word.strip_prefix(prefix).is_some_and(|rest| rest.len() >= *length_min))
    })
}
