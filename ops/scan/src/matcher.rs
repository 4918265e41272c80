//! Finds the secrets in one piece of text, and in what that text encodes.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range, sync::Arc};

use regex_automata::{Anchored, Input};

use crate::{
    assignment::{self, Assignment},
    context, credential, decode,
    detector::Detector,
    documents, layout,
    limits::{CONTEXT_BYTES, DECODE_DEPTH},
    literals::Literals,
    names::{self, Kind},
    origin::{FileType, Origin},
    private_key, randomness,
    report::Confidence,
    rules::{GENERIC_PASSWORD, GENERIC_SECRET, Rule, RuleSet},
    validation::Check,
};

/// How far before and after its literal a `contains` rule looks, and how far before a value a `near` word may be.
const NEARBY_BYTES: usize = 256;
/// The specificity of a rule with `contains`.
const CONTAINS_SPECIFICITY: usize = 4;

/// A secret at a position in the text.
pub(crate) struct Match {
    pub(crate) rule: String,
    pub(crate) description: String,
    pub(crate) confidence: Confidence,
    pub(crate) fingerprint: String,
    /// The bytes that it occupies.
    pub(crate) span: Range<usize>,
    /// The position to report: for base64 and hex, the start of the run.
    pub(crate) at: usize,
    pub(crate) encodings: Vec<&'static str>,
    rank: Rank,
    /// The length of the rule's literal: `sk-ant-` says more than `sk-`.
    specificity: usize,
}

/// Of overlapping matches, the one with the highest rank is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Known from the format around it. Any other rule names the finding, so that baselines keep matching.
    Fallback,
    Assignment,
    Generic,
    Context,
    Format,
    Detector,
}

impl Match {
    fn new(rule: &str, description: &str, rank: Rank, confidence: Confidence, span: Range<usize>, value: &[u8]) -> Match {
        let hash = blake3::Hasher::new().update(rule.as_bytes()).update(&[0]).update(value).finalize();
        let rule = rule.to_owned();
        let description = description.to_owned();
        let fingerprint = hash.to_hex()[..32].to_owned();
        Match { rule, description, confidence, fingerprint, at: span.start, span, encodings: Vec::new(), rank, specificity: 0 }
    }
}

/// What to do where a literal is.
#[derive(Clone, Copy)]
enum Trigger {
    Prefix(usize),
    Contains(usize),
    Near(usize),
    Name,
}

/// The rules, with one table of all their literals.
pub(crate) struct Matcher {
    pub(crate) rules: Vec<Rule>,
    pub(crate) detectors: Vec<Arc<dyn Detector>>,
    literals: Literals<Trigger>,
    /// The indices of the rules with `files`.
    file_rules: Vec<usize>,
}

impl Matcher {
    pub(crate) fn new(RuleSet { rules }: RuleSet) -> Matcher {
        let mut all: Vec<(Vec<u8>, Trigger)> = Vec::new();
        for (index, rule) in rules.iter().enumerate() {
            all.extend(rule.prefixes.iter().map(|prefix| (prefix.clone(), Trigger::Prefix(index))));
            all.extend(rule.contains.iter().map(|literal| (literal.clone().into_bytes(), Trigger::Contains(index))));
            let words = rule.near.iter().filter(|word| word.len() >= 5 || rule.is_custom);
            all.extend(words.flat_map(|word| spellings(word)).map(|word| (word, Trigger::Near(index))));
        }
        all.extend(names::ANCHORS.iter().flat_map(|word| spellings(word)).map(|word| (word, Trigger::Name)));
        let file_rules = (0..rules.len()).filter(|index| !rules[*index].paths.is_empty()).collect();
        Matcher { rules, file_rules, detectors: Vec::new(), literals: Literals::new(all) }
    }

    /// `path` is relative to the project. A member of an archive is selected by its path within it.
    pub(crate) fn file_type(&self, path: &str) -> FileType {
        let own_path = path.rsplit('!').next().unwrap_or(path);
        let rules = self.file_rules.iter().copied().filter(|index| self.rules[*index].paths.matches(own_path)).collect();
        FileType { origin: Origin::of(path), rules }
    }

    /// The matches in order of position. No two overlap.
    pub(crate) fn find(&self, text: &[u8], file_type: &FileType) -> Vec<Match> {
        let origin = file_type.origin;
        let mut found = self.find_nested(text, origin, 0);
        found.extend(file_type.rules.iter().flat_map(|index| in_whole_file(&self.rules[*index], text, origin)));
        found.extend(documents::find(text).into_iter().map(|secret| {
            let confidence = if origin.is_test_value(&secret.value) { Confidence::Low } else { secret.confidence };
            let encodings = Vec::from_iter(secret.is_base64.then_some("base64"));
            let (rule, description) = secret.rule;
            Match { encodings, ..Match::new(rule, description, Rank::Fallback, confidence, secret.span, &secret.value) }
        }));
        found.extend(layout::named_values(text, origin).into_iter().filter_map(|(kind, span)| {
            let value = &text[span.clone()];
            let confidence =
                credential::evaluate(kind, value)?.min(if origin.is_test { Confidence::Low } else { Confidence::Medium });
            let (rule, description) = generic_rule(kind);
            Some(Match::new(rule, description, Rank::Assignment, confidence, span, value))
        }));
        without_overlaps(found)
    }

    fn find_nested(&self, text: &[u8], origin: Origin, depth: usize) -> Vec<Match> {
        let mut found = self.find_plain(text, origin);
        let mut hits = Vec::new();
        self.detectors.iter().for_each(|detector| detector.detect(text, &mut hits));
        found.extend(hits.iter().filter_map(|hit| {
            let value = text.get(hit.range.clone())?;
            Some(Match::new(&hit.rule, &hit.description, Rank::Detector, Confidence::High, hit.range.clone(), value))
        }));
        if depth < DECODE_DEPTH {
            decode::each_decoded(text, &mut |decoded| {
                let is_run = matches!(decoded.encoding, "base64" | "hex");
                for mut inner in self.find_nested(
                    &decoded.text,
                    Origin { is_source_code: origin.is_source_code && !is_run, ..origin },
                    depth + 1,
                ) {
                    inner.at = if is_run { decoded.source.start } else { decoded.origin(inner.at) };
                    inner.span = decoded.origin(inner.span.start)..decoded.origin(inner.span.end);
                    inner.encodings.insert(0, decoded.encoding);
                    found.push(inner);
                }
            });
        }
        found
    }

    fn find_plain(&self, text: &[u8], origin: Origin) -> Vec<Match> {
        let mut found = Vec::new();
        // Where each rule's last search ended. Without it, a line full of literals takes quadratic time.
        let mut searched = BTreeMap::<usize, usize>::new();
        let mut name_end = 0;
        self.literals.each(text, |at, trigger| match trigger {
            Trigger::Name if at < name_end => {}
            Trigger::Name => {
                name_end = assignment::name_end(text, at);
                if let Some(parsed) = assignment::parse(text, name_end, origin.is_source_code) {
                    found.extend(self.assigned(text, &parsed, origin));
                    let option = parsed.first_option(text).and_then(|option| self.assigned(text, &option, origin));
                    found.extend(option.map(|option| Match { rank: Rank::Fallback, ..option }));
                }
            }
            Trigger::Prefix(_) if !starts_token(text, at) => {}
            Trigger::Prefix(index) | Trigger::Contains(index) | Trigger::Near(index) => {
                let rule = &self.rules[index];
                let end = searched.entry(index).or_default();
                if at >= *end {
                    *end = match trigger {
                        Trigger::Prefix(_) => prefixed(rule, text, at, &mut found),
                        Trigger::Contains(_) => containing(rule, text, at, &mut found),
                        _ => after_word(rule, text, at, &mut found),
                    };
                }
            }
        });
        found
    }

    /// Judges an assignment. A provider's name nearby, with a value in its format, gives that provider's rule.
    fn assigned(&self, text: &[u8], assignment: &Assignment, origin: Origin) -> Option<Match> {
        let value = &text[assignment.value.clone()];
        let span = assignment.value.clone();
        let kind = context::kind(text, assignment)?;
        let confidence = credential::evaluate(kind, value)?;
        if origin.is_lock_file && value.iter().all(u8::is_ascii_hexdigit) {
            return None;
        }
        if let Some(rule) = self.provider(text, assignment).filter(|_| confidence > Confidence::Low && kind != Kind::Password) {
            return Some(Match::new(&rule.id, &rule.name, Rank::Context, Confidence::Medium, span, value));
        }
        let confidence = if context::is_doubtful(text, assignment, kind, origin) { Confidence::Low } else { confidence };
        let (rule, description) = generic_rule(kind);
        Some(Match::new(rule, description, Rank::Assignment, confidence, span, value))
    }

    /// The rule whose word is nearest before the value, and whose format the value has.
    fn provider(&self, text: &[u8], assignment: &Assignment) -> Option<&Rule> {
        let start = assignment.value.start;
        let value = &text[assignment.value.clone()];
        let before = text[start.saturating_sub(NEARBY_BYTES / 2)..start].to_ascii_lowercase();
        let name = names::words(&text[assignment.name.clone()]);
        let position = |word: &String| {
            // A short word occurs in other values by chance, so it must be part of the name.
            let is_eligible = word.len() > 3 || name.iter().any(|part| part.eq_ignore_ascii_case(word));
            is_eligible.then(|| before.windows(word.len()).rposition(|part| part.eq_ignore_ascii_case(word.as_bytes())))?
        };
        let named = self.rules.iter().filter_map(|rule| Some((rule.near.iter().filter_map(position).max()?, rule)));
        let fitting = named.filter(|(_, rule)| rule.regex().find(value).is_some_and(|found| found.len() == value.len()));
        fitting.max_by_key(|(position, _)| *position).map(|(_, rule)| rule)
    }
}

/// The word as it is written, and in lower, upper and title case.
fn spellings(word: &str) -> Vec<Vec<u8>> {
    let mut title = word.to_ascii_lowercase().into_bytes();
    title[0].make_ascii_uppercase();
    let mut all = vec![word.into(), word.to_ascii_lowercase().into_bytes(), word.to_ascii_uppercase().into_bytes(), title];
    all.sort();
    all.dedup();
    all
}

fn generic_rule(kind: Kind) -> (&'static str, &'static str) {
    if kind == Kind::Password { GENERIC_PASSWORD } else { GENERIC_SECRET }
}

/// Whether a token can begin here: not within a word, and not within a long run of base64.
fn starts_token(text: &[u8], at: usize) -> bool {
    let Some(previous) = text[..at].last().filter(|_| text[at].is_ascii_alphanumeric()) else { return true };
    let run = &text[at.saturating_sub(24)..at];
    let is_blob = || {
        run.len() == 24
            && run.iter().all(|byte| decode::is_base64(*byte))
            && run.iter().any(u8::is_ascii_uppercase)
            && !randomness::is_wordy(run)
    };
    !previous.is_ascii_alphanumeric() && !is_blob()
}

fn ends_token(text: &[u8], end: usize) -> bool {
    match text[end..] {
        _ if end > 0 && !decode::is_base64(text[end - 1]) => true,
        [b'_' | b'-' | b'+', next, ..] | [next, ..] => !next.is_ascii_alphanumeric(),
        [] => true,
    }
}

/// Tries a rule at its prefix. This and the next two functions return where the rule's next search may start.
fn prefixed(rule: &Rule, text: &[u8], at: usize, found: &mut Vec<Match>) -> usize {
    let input = Input::new(text).span(at..text.len().min(at + CONTEXT_BYTES)).anchored(Anchored::Yes);
    let Some(end) = rule.regex().search_half(&input).map(|half| half.offset()) else { return at + 1 };
    found.extend(validated(rule, text, at..end));
    end
}

fn containing(rule: &Rule, text: &[u8], at: usize, found: &mut Vec<Match>) -> usize {
    let input = Input::new(text).span(at.saturating_sub(NEARBY_BYTES)..text.len().min(at + 4 * NEARBY_BYTES));
    let matches = rule.regex().find_iter(input).filter(|one| !one.is_empty() && starts_token(text, one.start()));
    found.extend(matches.filter_map(|one| validated(rule, text, one.range())));
    at + NEARBY_BYTES
}

/// Finds a value on the line of a provider's name, where there is no name such as `key`: `Provider("value")`.
fn after_word(rule: &Rule, text: &[u8], at: usize, found: &mut Vec<Match>) -> usize {
    const IDENTIFIERS: &[&str] =
        &["id", "sid", "sha", "commit", "hash", "rev", "version", "checksum", "digest", "uuid", "public", "trace", "request"];
    let line = &text[at..text.len().min(at + NEARBY_BYTES)];
    let line = &line[..memchr::memchr(b'\n', line).unwrap_or(line.len())];
    let is_delimited =
        |span: &Range<usize>| span.start > at && b"\"'`=: ".contains(&text[span.start - 1]) && ends_token(text, span.end);
    let matches = rule.regex().find_iter(Input::new(text).span(at..at + line.len()));
    if let Some(span) = matches.map(|one| one.range()).filter(is_delimited).last() {
        let gap = &text[at..span.start];
        let value = &text[span.clone()];
        let words = names::words(gap);
        let is_labelled = words.iter().rev().take(4).any(|word| word == "login" || names::classify(word.as_bytes()).is_some())
            && !gap.contains(&b'=');
        let is_argument = gap.iter().take(32).take_while(|byte| **byte != b' ').any(|byte| *byte == b'(')
            && b"\"'".contains(&text[span.start - 1]);
        let is_own_value = words.len() == 1 && gap.contains(&b'=');
        let is_identifier = words.iter().any(|word| IDENTIFIERS.contains(&word.as_str()));
        let is_secret = if rule.is_custom {
            rule.check.evaluate(value).is_some()
        } else {
            credential::evaluate(Kind::Token, value).is_some()
        };
        if (is_labelled || is_argument || is_own_value || rule.is_custom) && !is_identifier && is_secret {
            found.push(Match::new(&rule.id, &rule.name, Rank::Context, Confidence::Medium, span, value));
        }
    }
    at + line.len().min(NEARBY_BYTES / 4)
}

/// Tries a rule with `files` on all of the text.
fn in_whole_file(rule: &Rule, text: &[u8], origin: Origin) -> Vec<Match> {
    // `^` must match after a byte order mark.
    let body = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let shift = text.len() - body.len();
    let matches = rule.regex().find_iter(body).filter(|one| !one.is_empty());
    let mut found: Vec<Match> = matches.filter_map(|one| validated(rule, body, one.range())).collect();
    for one in &mut found {
        one.at += shift;
        one.span = one.span.start + shift..one.span.end + shift;
        if !rule.is_custom {
            one.rank = Rank::Fallback;
            // `pgpass.go` reads such a file, and is none.
            if origin.is_source_code || origin.is_test_value(&text[one.span.clone()]) {
                one.confidence = Confidence::Low;
            }
        }
    }
    found
}

/// Applies the rule's check to a match of its expression. The value is the first group that took part, or else the whole match.
fn validated(rule: &Rule, text: &[u8], whole: Range<usize>) -> Option<Match> {
    if rule.check == Check::PrivateKey {
        let body = private_key::read(&text[whole.end..])?;
        return Some(Match::new(
            &rule.id,
            &rule.name,
            Rank::Format,
            body.confidence,
            whole.start..whole.end + body.end,
            &body.characters,
        ));
    }
    let mut span = whole.clone();
    if rule.regex().captures_len() > 1 {
        let mut groups = rule.regex().create_captures();
        rule.regex().captures(Input::new(text).span(whole.clone()).anchored(Anchored::Yes), &mut groups);
        span = groups.iter().skip(1).flatten().next().map_or(span, |group| group.range());
    }
    if span.end == whole.end && rule.check != Check::None && !ends_token(text, span.end) {
        return None;
    }
    let value = &text[span.clone()];
    let rank = if rule.check.is_generic() { Rank::Generic } else { Rank::Format };
    let specificity =
        if rule.is_custom { usize::MAX } else { rule.prefixes.iter().map(Vec::len).min().unwrap_or(CONTAINS_SPECIFICITY) };
    Some(Match { specificity, ..Match::new(&rule.id, &rule.name, rank, rule.check.evaluate(value)?, span, value) })
}

fn without_overlaps(mut matches: Vec<Match>) -> Vec<Match> {
    matches.sort_by_key(|one| Reverse((one.rank, one.confidence, one.span.len(), one.specificity, Reverse(one.encodings.len()))));
    let mut kept = BTreeMap::<usize, Match>::new();
    for one in matches {
        match kept.range_mut(..one.span.end.max(one.span.start + 1)).next_back() {
            Some((_, previous)) if previous.span.end > one.span.start => {
                // The format removes the doubt about a vague name.
                if one.rank == Rank::Fallback && previous.rank == Rank::Assignment {
                    previous.confidence = previous.confidence.max(one.confidence);
                }
            }
            _ => drop(kept.insert(one.span.start, one)),
        }
    }
    kept.into_values().collect()
}
