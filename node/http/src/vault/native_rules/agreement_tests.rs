//! What policies become, held against their texts as Vault reads them, and against what the services ask.
//!
//! Of every policy that is not refused, these hold: what its text denies at a path, its rules deny, whatever else the same thing is called. What its rules allow at
//! a path, its text allows there, or implies through a broader native capability.
//!
//! Left out are paths of the system, rights to list that come along, and what rights other than to read reach among keys.

use super::tests::parse;
use super::*;
use node_domain::areas::{pki, ssh, transit};
use node_domain::ids::{EnvironmentName, PkiName, PolicyName, SecretPath, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::{Capability, ConditionContext, Grants, Policy, Verdict};
use node_services::api::policy_rules;
use std::cmp::Reverse;
use std::sync::Arc;

const POLICIES: usize = 200;
const REQUESTS: usize = 24;

const WORDS: [&str; 5] = ["create", "read", "update", "delete", "list"];
const NAMES: [&str; 7] = ["a", "b", "A", "ab", "a b", "é", ".x"];

/// Chance that is the same in every run: SplitMix64.
struct Dice(u64);

impl Dice {
    /// A number below `end`.
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((mixed ^ (mixed >> 31)) % end as u64) as usize
    }

    fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len())]
    }

    fn name(&mut self) -> String {
        let first = *self.pick(&NAMES);
        if self.below(3) == 0 { format!("{first}/{}", self.pick(&NAMES)) } else { first.to_owned() }
    }

    /// A pattern about something that there is, as people write it.
    fn pattern(&mut self, rows: &[Row]) -> String {
        let path = format!("{}{}", self.pick(rows).start, self.name());
        let mut segments: Vec<&str> = path.split('/').collect();
        if self.below(3) == 0 {
            let at = self.below(segments.len());
            segments[at] = "+";
        }
        let mut pattern = segments.join("/");
        match self.below(8) {
            0 => pattern.push('/'),
            1..=4 => {
                let ends: Vec<usize> = pattern.char_indices().map(|(at, _)| at).collect();
                pattern.truncate(*self.pick(&ends));
                pattern = format!("{}*", pattern.trim_end_matches('+'));
            }
            _ => {}
        }
        pattern
    }

    /// A path that fits a pattern of the text, or any other.
    fn path(&mut self, text: &Text, rows: &[Row]) -> String {
        if self.below(2) == 0 {
            return format!("{}{}", self.pick(rows).start, self.name());
        }
        let patterns: Vec<&String> = text.lines.keys().collect();
        let pattern = *self.pick(&patterns);
        let named = |segment: &str| if segment == "+" { (*self.pick(&NAMES)).to_owned() } else { segment.to_owned() };
        let path = pattern.trim_end_matches('*').split('/').map(named).collect::<Vec<_>>().join("/");
        if pattern.ends_with('*') { path + &self.name() } else { path }
    }
}

/// A policy as Vault reads it.
#[derive(Default)]
struct Text {
    written: String,
    lines: BTreeMap<String, BTreeSet<&'static str>>,
}

type Line<'a> = (&'a String, &'a BTreeSet<&'static str>);

impl Text {
    fn random(dice: &mut Dice, rows: &[Row]) -> Text {
        let mut text = Text::default();
        for _ in 0..=dice.below(4) {
            let pattern = dice.pattern(rows);
            let is_denial = dice.below(3) == 0;
            let words: Vec<&'static str> =
                if is_denial { vec!["deny"] } else { WORDS.into_iter().filter(|_| dice.below(2) == 0).collect() };
            let case = |word: &&'static str| if dice.below(4) == 0 { word.to_uppercase() } else { (*word).to_owned() };
            let quoted: Vec<String> = words.iter().map(case).map(|word| format!("{word:?}")).collect();
            text.written += &format!("path {pattern:?} {{ capabilities = [{}] }}\n", quoted.join(", "));
            let known = text.lines.entry(pattern).or_default();
            known.extend(words);
            if known.contains("deny") {
                known.retain(|word| *word == "deny");
            }
        }
        text
    }

    /// The line of the most specific pattern that a path fits: it decides alone.
    fn says(&self, path: &str) -> Option<Line<'_>> {
        self.lines.iter().filter(|(pattern, _)| fits(pattern, path)).max_by(|(one, _), (two, _)| rank(one).cmp(&rank(two)))
    }

    /// The same for a list. Its path has a slash at its end, or none.
    fn says_of_list(&self, path: &str) -> Option<Line<'_>> {
        let slashed = format!("{path}/");
        let exact = self.lines.get_key_value(&slashed).or_else(|| self.lines.get_key_value(path));
        exact.or_else(|| self.says(&slashed)).or_else(|| self.says(path))
    }
}

fn fits(pattern: &str, path: &str) -> bool {
    let (stem, is_open) = pattern.strip_suffix('*').map_or((pattern, false), |stem| (stem, true));
    let wanted: Vec<&str> = stem.split('/').collect();
    let found: Vec<&str> = path.split('/').collect();
    let is_last = |at: usize| is_open && at + 1 == wanted.len();
    let is_long_enough = if is_open { found.len() >= wanted.len() } else { found.len() == wanted.len() };
    let mut pairs = wanted.iter().zip(&found).enumerate();
    is_long_enough && pairs.all(|(at, (want, found))| *want == "+" || want == found || (is_last(at) && found.starts_with(*want)))
}

/// Exact ones first; then the later wildcard, no `*`, fewer `+`, the longer one, the greater one.
fn rank(pattern: &str) -> (bool, usize, bool, Reverse<usize>, usize, &str) {
    let wild = pattern.find(['+', '*']);
    let pluses = pattern.matches('+').count();
    (wild.is_none(), wild.unwrap_or(0), !pattern.ends_with('*'), Reverse(pluses), pattern.len(), pattern)
}

/// Something that is asked at paths that begin so, and what it takes on the same name in a folder.
struct Row {
    start: String,
    word: &'static str,
    needs: &'static str,
    mount: Mount,
}

fn rows<'a>(mounts: impl Iterator<Item = &'a Mount>) -> Vec<Row> {
    let mut rows = Vec::new();
    for mount in mounts {
        let parts: Vec<(Mount, capability_map::Table)> =
            if mount.engine().is_none() { vec![(mount.clone(), table(mount))] } else { capability_map::parts(mount).collect() };
        for (part, table) in parts {
            for &(needs, asked) in table {
                rows.extend(asked.iter().map(|&(operation, word)| {
                    let start = format!("{}{operation}", part.path);
                    Row { start, word, needs, mount: part.clone() }
                }));
            }
        }
    }
    rows
}

fn made(path: &str, kind: &str, is_versioned: bool) -> Mount {
    let place = Location { environment: VAULT_ENV.to_owned(), folder: format!("{kind}/{path}") };
    let about = if kind == "kv" { BTreeMap::new() } else { [("type".to_owned(), kind.to_owned())].into() };
    Mount { path: path.to_owned(), location: place, is_versioned, entry: about }
}

fn random_mounts(dice: &mut Dice, is_of_cluster: bool) -> BTreeMap<String, Mount> {
    let mut all = vec![made("Old/", "kv", false), made("team/app/", "kv", true)];
    if is_of_cluster {
        all.extend(
            [("pay/", "transit"), ("hosts/", "ssh"), ("ca/", "pki"), ("db/", "database")]
                .map(|(path, kind)| made(path, kind, false)),
        );
        let environments = [("secret/", "production"), ("production/", "production"), ("staging/", "staging")];
        all.extend(environments.map(|(path, environment)| Mount::for_environment(path, environment)));
    } else {
        let inside = Mount::for_namespace("staging").into_iter();
        all.extend(inside.map(|mount| Mount { path: mount.path["staging/".len()..].to_owned(), ..mount }));
    }
    let kept = all.into_iter().filter(|mount| mount.path == "team/app/" || dice.below(3) > 0);
    kept.map(|mount| (mount.path.clone(), mount)).collect()
}

/// Mounts by all their names. `later` is an environment that is not there yet.
fn by_all_names(mounts: &BTreeMap<String, Mount>, is_of_cluster: bool, later: Option<&str>) -> Vec<Mount> {
    let environments = mounts.values().filter(|mount| !mount.is_user_created()).map(|mount| mount.location.environment.as_str());
    let environments: BTreeSet<&str> = environments.chain(later).filter(|_| is_of_cluster).collect();
    let whole = environments.iter().map(|name| Mount::for_environment(&format!("{name}/"), name));
    let whole = whole.filter(|mount| !mounts.contains_key(&mount.path));
    whole.chain(environments.iter().flat_map(|name| Mount::for_namespace(name))).chain(mounts.values().cloned()).collect()
}

/// A policy that is not refused, and what it became.
struct Trial {
    text: Text,
    mounts: BTreeMap<String, Mount>,
    is_of_cluster: bool,
    own: Vec<Row>,
    grants: Grants,
}

const CIRCUMSTANCES: ConditionContext =
    ConditionContext { address: None, now: Stamp(1), clock: node_domain::ids::ClockTime(1), mfa: false, token_created: Stamp(1) };

impl Trial {
    fn random(dice: &mut Dice) -> Option<Trial> {
        let is_of_cluster = dice.below(4) > 0;
        let mut mounts = random_mounts(dice, is_of_cluster);
        let text = Text::random(dice, &rows(by_all_names(&mounts, is_of_cluster, Some("later")).iter()));
        // No native pattern is equivalent: the name `.` is encoded, but `.x` is not.
        if text.lines.keys().any(|pattern| pattern.rsplit('/').next() == Some(".*")) {
            return None;
        }
        let lines = parse(&text.written).ok()?;
        if is_of_cluster && mentions_databases(&lines) {
            let databases = Mount::for_databases("production");
            mounts.entry(databases.path.clone()).or_insert(databases);
        }
        let rules = translate(&lines, &mounts, is_of_cluster).ok()?;
        let policy = Policy {
            name: PolicyName::parse("app").unwrap(),
            rules: policy_rules::parse(&rules).ok()?,
            version: 1,
            updated: Stamp(1),
        };
        let own = rows(mounts.values());
        let grants = Grants::compile([Arc::new(policy)]);
        Some(Trial { text, mounts, is_of_cluster, own, grants })
    }

    /// All that can be asked. A denial about `+/…` is about the environments of its day.
    fn rows(&self) -> Vec<Row> {
        let is_about_later = |(pattern, words): Line<'_>| pattern.starts_with("later/") && words.contains("deny");
        let later = self.text.lines.iter().any(is_about_later).then_some("later");
        rows(by_all_names(&self.mounts, self.is_of_cluster, later).iter())
    }

    fn verdict(&self, row: &Row, right: &str, subject: &str) -> Verdict {
        let environment = EnvironmentName::parse(&row.mount.location.environment).unwrap();
        self.grants.evaluate(Capability::parse(right).unwrap(), Some(&environment), subject, &CIRCUMSTANCES)
    }

    /// Whether a line denies what the row is about. One about a whole environment denies secrets by the name of its mount alone.
    fn is_denied(&self, row: &Row, line: Option<Line<'_>>) -> bool {
        let whole = format!("{}/", row.mount.location.environment);
        let is_inside = row.start.strip_prefix(&whole).is_some_and(|rest| rest.starts_with("secret/"));
        let is_about = |pattern: &str| !is_inside || relative_to(pattern, &whole).as_deref() != Some("*");
        line.is_some_and(|(pattern, words)| words.contains("deny") && is_about(pattern))
    }

    /// Checks a request against the policy text. Returns whether it is allowed, and whether it is denied.
    fn check(&self, row: &Row, name: &str) -> [bool; 2] {
        let path = format!("{}{name}", row.start);
        let written = &self.text.written;
        let subject = format!("{}{}", row.mount.location.folder, to_holdfast(name));
        let verdicts: Vec<(&str, Verdict)> =
            row.needs.split(',').map(|right| (right, self.verdict(row, right, &subject))).collect();
        if self.is_denied(row, self.text.says(&path)) {
            let lost = verdicts.iter().find(|(_, verdict)| !matches!(verdict, Verdict::Denied(_)));
            assert!(lost.is_none(), "{lost:?} is not denied at {path}:\n{written}");
            return [false, true];
        }
        if row.word == "list" || !verdicts.iter().all(|(_, verdict)| verdict.is_allowed()) {
            return [false, false];
        }
        let same: Vec<&Row> = self.own.iter().filter(|own| own.mount.location == row.mount.location).collect();
        let is_in_text =
            |own: &Row| self.text.says(&format!("{}{name}", own.start)).is_some_and(|(_, words)| words.contains(own.word));
        for right in row.needs.split(',').filter(|right| *right != "list") {
            let by_text = same.iter().any(|own| own.needs.split(',').any(|one| one == right) && is_in_text(own));
            // Keys and logins are stored among the secrets of an environment.
            let is_reached = row.mount.engine().is_some() && !row.mount.is_user_created();
            assert!(by_text || is_reached, "{right} is allowed at {path}:\n{written}");
        }
        [true, false]
    }

    /// Whoever is denied the list of a folder of secrets is refused it.
    fn check_list(&self, row: &Row, folder: &str) {
        let listed = format!("{}{folder}", row.start);
        if !self.is_denied(row, self.text.says_of_list(listed.trim_end_matches('/'))) {
            return;
        }
        let place = &row.mount.location;
        let prefix = if folder.is_empty() { place.folder.clone() } else { format!("{}{}/", place.folder, to_holdfast(folder)) };
        let is_denied = |subject: &str| matches!(self.verdict(row, "list", subject), Verdict::Denied(_));
        let environment = EnvironmentName::parse(&place.environment).unwrap();
        let is_refused = (!folder.is_empty() && is_denied(prefix.trim_end_matches('/')))
            || is_denied(&prefix)
            || !self.grants.evaluate_listing(&environment, &prefix, &CIRCUMSTANCES).is_allowed();
        assert!(is_refused, "the list of {listed}:\n{}", self.text.written);
    }
}

#[test]
fn no_policy_gives_more_than_its_text_says_or_loses_a_denial() {
    let mut dice = Dice(7);
    let mut allowed = 0;
    let mut denied = 0;
    for _ in 0..POLICIES {
        let Some(trial) = Trial::random(&mut dice) else { continue };
        let rows = trial.rows();
        for _ in 0..REQUESTS {
            let path = dice.path(&trial.text, &rows);
            for row in &rows {
                let Some(name) = path.strip_prefix(row.start.as_str()) else { continue };
                // Where names begin alike, they have no folders.
                let is_name =
                    row.mount.location.folder.is_empty() || row.mount.location.folder.ends_with('/') || !name.contains('/');
                if name.is_empty() || name.ends_with('/') || !is_name {
                    continue;
                }
                let [is_allowed, is_denied] = trial.check(row, name);
                allowed += usize::from(is_allowed);
                denied += usize::from(is_denied);
                if row.word == "list" && row.mount.engine().is_none() {
                    ["", name].into_iter().for_each(|folder| trial.check_list(row, folder));
                }
            }
        }
    }
    assert!(allowed > 50 && denied > 50, "{allowed} requests were allowed, and {denied} denied");
}

#[test]
fn a_path_of_an_engine_takes_what_its_service_asks() {
    use transit::KeyOperation;
    let asks = |kind: &str, (path, word): (&str, &str), operation: Operation, subject: &str| {
        let needed = operation.capability().unwrap().word();
        let required = permissions(&made("pay/", kind, false), path).into_iter();
        let mut fitting =
            required.filter(|(of, needs, at)| *of == word && at == subject && needs.split(',').any(|one| one == needed));
        assert!(fitting.next().is_some(), "{word} on {kind}/{path} takes {needed} on {subject}");
    };
    let key = SecretPath::parse("pay/a").unwrap();
    for (path, word, deed) in [
        ("keys/a", "read", KeyOperation::Read),
        ("keys/a", "update", KeyOperation::Create),
        ("keys/a", "delete", KeyOperation::Delete),
        ("keys/a/config", "update", KeyOperation::Configure),
        ("keys/a/rotate", "update", KeyOperation::Rotate),
        ("keys/a/import", "update", KeyOperation::Import),
        ("encrypt/a", "create", KeyOperation::CreateByNeed),
        ("encrypt/a", "update", KeyOperation::Encrypt),
        ("decrypt/a", "update", KeyOperation::Decrypt),
        ("rewrap/a", "update", KeyOperation::Rewrap),
        ("datakey/plaintext/a", "update", KeyOperation::DataKey),
        ("datakey/wrapped/a", "update", KeyOperation::WrappedDataKey),
        ("sign/a", "update", KeyOperation::Sign),
        ("verify/a", "update", KeyOperation::Verify),
        ("hmac/a", "update", KeyOperation::Hmac),
        ("export/signing-key/a", "read", KeyOperation::ExportSigningKey),
        ("backup/a", "read", KeyOperation::Backup),
        ("restore/a", "update", KeyOperation::Restore),
    ] {
        asks("transit", (path, word), deed.operation(), &deed.subject(&key));
    }
    for (path, word, operation, part) in [
        ("config/a", "update", Operation::SshAuthorityPut, ssh::PathKind::Authority),
        ("roles/a", "update", Operation::SshRolePut, ssh::PathKind::Role),
        ("roles/a", "delete", Operation::SshRoleDelete, ssh::PathKind::Role),
        ("sign/a", "update", Operation::SshSign, ssh::PathKind::Sign),
        ("issue/a", "update", Operation::SshSign, ssh::PathKind::Issue),
        ("creds/a", "update", Operation::SshPasswordCreate, ssh::PathKind::Password),
    ] {
        asks("ssh", (path, word), operation, &format!("{}pay/a", part.folder()));
    }
    let role = PkiName::parse("a").unwrap();
    let signing = [pki::SignMode::Issued, pki::SignMode::Requested, pki::SignMode::Verbatim, pki::SignMode::Authority];
    let adding = [pki::CaSource::Root { is_exported: false }, pki::CaSource::Bundle, pki::CaSource::Signed];
    for (operation, path) in signing.map(|one| one.endpoint(Some(&role))).into_iter().chain(adding.map(pki::CaSource::endpoint)) {
        asks("pki", (path.as_str(), "update"), operation, &format!("{}pay/{path}", pki::FOLDER));
    }
}
