//! The names, paths, patterns, networks, schedules and keywords that users write in requests.

use crate::input::text;
use node_domain::areas::{administration::Grantee, changes::Exception, exposures::ExposureCause};
use node_domain::guard::{AlertKind, CharacterClasses, Reuse, Severity};
use node_domain::identity::NameGlob;
use node_domain::ids::{
    Accessor, ClockTime, EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName, RuleName, SecretPath, SinkName,
};
use node_domain::operation::Operation;
use node_domain::policy::{Capabilities, Capability, Hours, PathPattern};
use node_domain::secret::SecretType;
use node_domain::{networks, redaction};

/// Gives each line to every parser and checks its round trip. Then matches each line that is a pattern against all lines.
pub(super) fn run(bytes: &[u8]) {
    let lines: Vec<&str> = text(bytes).lines().take(8).collect();
    for line in &lines {
        parse_line(line);
    }
    for pattern in lines.iter().filter_map(|line| PathPattern::parse(line).ok()) {
        for line in &lines {
            let is_match = pattern.matches(line);
            let all = pattern.matches_all_under(line);
            let some = pattern.matches_some_under(line);
            assert!(!all || some, "a pattern claims to match both all paths and no path under {line:?}");
            let _ = (is_match, pattern.to_string());
        }
    }
    for glob in lines.iter().filter_map(|line| NameGlob::parse(line).ok()) {
        for line in &lines {
            let _ = glob.matches(line);
        }
    }
}

fn parse_line(line: &str) {
    if let Some(timeline) = proto::Timeline::parse(line) {
        assert_eq!(proto::Timeline::parse(&timeline.to_string()), Some(timeline), "a timeline changes in a round trip");
    }
    if let Ok(path) = SecretPath::parse(line) {
        assert_eq!(path.as_str(), line, "parsing changes a path");
        assert_eq!(redaction::path_or_placeholder(line), line, "a valid path is redacted");
        let pattern = PathPattern::parse(line).expect("every path is a valid pattern");
        assert!(pattern.matches(line), "a path does not match itself");
    }
    if let Ok(pattern) = PathPattern::parse(line) {
        assert_eq!(PathPattern::parse(&pattern.to_string()).ok(), Some(pattern), "a pattern changes in a round trip");
    }
    if let Ok(hours) = Hours::parse(line) {
        assert_eq!(Hours::parse(&hours.to_string()).ok(), Some(hours), "a time window changes in a round trip");
        for day in 0..8u64 {
            let _ = hours.contains(ClockTime(day * 86_400_000_000));
        }
        let _ = hours.contains(ClockTime(u64::MAX));
    }
    if let Ok(accessor) = Accessor::parse(line) {
        assert_eq!(Accessor::parse(&accessor.to_string()).ok(), Some(accessor), "an accessor changes in a round trip");
    }
    if let Some(network) = networks::parse(line) {
        assert_eq!(networks::parse(&network.to_string()), Some(network), "a network changes in a round trip");
    }
    if node::fuzzing::is_cron_expression(line) {
        assert!(line.contains('@') || line.split_whitespace().count() == 5, "a cron expression does not have five fields");
    }
    drop((EnvironmentName::parse(line), IdentityName::parse(line), PolicyName::parse(line), PrincipalName::parse(line)));
    drop((RoleName::parse(line), RuleName::parse(line), SinkName::parse(line), SecretType::parse(line)));
    drop((Capability::parse(line), Capabilities::parse(line.split(',')), CharacterClasses::parse(line.split(','))));
    drop((Grantee::parse(line), Exception::parse(line), ExposureCause::parse(line)));
    let _ = (AlertKind::parse(line), Severity::parse(line), Reuse::parse(line));
    drop(line.parse::<u16>().map(Operation::try_from));
    drop((redaction::prefix_or_placeholder(line), redaction::vault_path_or_placeholder(line)));
    let _ = proto_text::correct_typo(line, ["production", "staging"]);
    let _ = node::fuzzing::is_jwks_url(line);
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "db/password\ndb/*\n+/password\n*",
        "user/ana\ngroup/on call\ncert-role/web\nroute:eu\nschedule:db/\nschedule:type:password",
        "mon-fri/08:00-18:00\n22:00-06:00\nsat,sun/00:00-24:00",
        "0123456789abcdef01234567\nproduction\nread,write",
        "*.example.com\nspiffe://example.com/*\nana@example.com\na.example.com",
        "https://issuer.example.com/keys\nhttp://127.0.0.1:80/\nhttp://[::1]/",
        "10.0.0.0/8\n192.168.001.0/24\n::ffff:010.0.0.0/104\n1:2:3:4::5:6:7:8/128",
        "0 3 * * mon-fri\n,0 3,,15 15W5,L jan +5#2L,\n@daily",
        "password\nviolation\ncritical\nrefuse\nlower,upper,digit,symbol\n12",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}
