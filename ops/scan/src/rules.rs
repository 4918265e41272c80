//! Rules as data: the built-in files in `rules/`, and users' files in the same format.

use std::{collections::BTreeMap, path::Path, sync::OnceLock};

use regex_automata::{meta::Regex, util::syntax};
use regex_syntax::hir::literal::Extractor;
use serde::Deserialize;

use crate::{error::Error, glob::Globs, limits::REGEX_BYTES, settings_file, validation::Check};

const BUILTIN: [&str; 4] = [
    include_str!("../rules/prefixed.toml"),
    include_str!("../rules/context.toml"),
    include_str!("../rules/generic.toml"),
    include_str!("../rules/files.toml"),
];

/// The ids of the rules that are code, and their descriptions.
pub(crate) const GENERIC_PASSWORD: (&str, &str) = ("generic-password", "Password in an assignment");
pub(crate) const GENERIC_SECRET: (&str, &str) = ("generic-secret", "Key or token in an assignment");
pub(crate) const KUBERNETES_SECRET: (&str, &str) = ("kubernetes-secret-value", "Value of a Kubernetes Secret");
pub(crate) const TERRAFORM_SECRET: (&str, &str) = ("terraform-sensitive-value", "Sensitive value in Terraform state");
pub(crate) const SECURE_PARAMETER: (&str, &str) = ("secure-string-parameter", "Value of a SecureString parameter");

/// One kind of secret.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    #[serde(skip)]
    pub(crate) id: String,
    pub(crate) name: String,
    pattern: String,
    /// Literals within the secret, for a pattern that does not begin with one.
    #[serde(default)]
    pub(crate) contains: Vec<String>,
    /// Words of which one must precede a secret that has no literal at all.
    #[serde(default)]
    pub(crate) near: Vec<String>,
    /// Patterns of the only paths in which the rule applies. It needs no literal there.
    #[serde(default)]
    files: Vec<String>,
    #[serde(skip)]
    pub(crate) paths: Globs,
    #[serde(default)]
    pub(crate) check: Check,
    pub(crate) finds: Vec<String>,
    #[serde(default)]
    pub(crate) ignores: Vec<String>,
    /// Every match begins with one of these.
    #[serde(skip)]
    pub(crate) prefixes: Vec<Vec<u8>>,
    #[serde(skip)]
    pub(crate) is_custom: bool,
    #[serde(skip)]
    regex: OnceLock<Regex>,
}

impl Rule {
    /// Compiled on first use: most rules never meet their literal.
    pub(crate) fn regex(&self) -> &Regex {
        self.regex
            .get_or_init(|| self.compile().expect("built-in patterns are tested, and others are compiled when they are added"))
    }

    fn compile(&self) -> Result<Regex, String> {
        let config = Regex::config().utf8_empty(false).dfa(false).auto_prefilter(false).nfa_size_limit(Some(REGEX_BYTES));
        Regex::builder().configure(config).syntax(ascii()).build(&self.pattern).map_err(|_| "its pattern is too large".to_owned())
    }

    fn prepare(&mut self) -> Result<(), String> {
        if self.contains.iter().chain(&self.near).any(|literal| literal.len() < 2) {
            return Err("each entry of `contains` and `near` needs at least 2 characters".to_owned());
        }
        if !self.contains.is_empty() && !self.near.is_empty() {
            return Err("it has both `contains` and `near`; keep one".to_owned());
        }
        let has_literals = !self.contains.is_empty() || !self.near.is_empty();
        if has_literals && !self.files.is_empty() {
            return Err("a rule with `files` searches the whole file; remove `contains` and `near`".to_owned());
        }
        self.files.iter().try_for_each(|glob| self.paths.add(glob)).map_err(|error| error.to_string())?;
        let needs_prefixes = !has_literals && self.files.is_empty();
        if !needs_prefixes && !self.is_custom {
            return Ok(());
        }
        let tree = syntax::parse_with(&self.pattern, &ascii()).map_err(|error| format!("its pattern is invalid: {error}"))?;
        if needs_prefixes {
            let mut literals = Extractor::new().limit_class(6).limit_literal_len(12).limit_total(64).extract(&tree);
            // Two bytes occur too often. A class of digits after them is worth spelling out.
            if literals.min_literal_len() == Some(2) {
                literals = Extractor::new().limit_class(16).limit_literal_len(3).limit_repeat(1).extract(&tree);
            }
            literals.minimize_by_preference();
            let literals = literals.literals().filter(|all| !all.is_empty() && all.iter().all(|literal| literal.len() >= 2));
            let literals = literals
                .ok_or("its pattern does not begin with 2 literal characters; add `contains` or `near`, or select `files`")?;
            self.prefixes = literals.iter().map(|literal| literal.as_bytes().to_vec()).collect();
        }
        Ok(())
    }
}

fn ascii() -> syntax::Config {
    syntax::Config::new().unicode(false).utf8(false)
}

/// The rules of a scan.
pub struct RuleSet {
    pub(crate) rules: Vec<Rule>,
}

impl RuleSet {
    /// The rules that Holdfast comes with.
    pub fn builtin() -> RuleSet {
        let mut set = RuleSet { rules: Vec::new() };
        for text in BUILTIN {
            set.add(text, false).expect("the built-in rules are tested");
        }
        set
    }

    /// Adds the rules of a TOML file. [`test_rules`](crate::test_rules) runs their test cases.
    ///
    /// # Errors
    /// If the file cannot be read, has no rule, or has one that is invalid or whose id is taken.
    pub fn add_file(&mut self, path: &Path) -> Result<(), Error> {
        self.add(&settings_file::read(path)?, true)
    }

    /// The id and description of every rule.
    pub fn descriptions(&self) -> Vec<(&str, &str)> {
        let mut all: Vec<_> = self.rules.iter().map(|rule| (rule.id.as_str(), rule.name.as_str())).collect();
        all.extend([GENERIC_PASSWORD, GENERIC_SECRET, KUBERNETES_SECRET, TERRAFORM_SECRET, SECURE_PARAMETER]);
        all.sort_unstable();
        all
    }

    fn add(&mut self, text: &str, is_custom: bool) -> Result<(), Error> {
        let rules: BTreeMap<String, Rule> = toml::from_str(text).map_err(|error| {
            let line = error.span().map_or(0, |span| text.bytes().take(span.start).filter(|byte| *byte == b'\n').count()) + 1;
            Error(format!("line {line}: {}", error.message()))
        })?;
        if rules.is_empty() {
            return Err(Error("the file has no rule".to_owned()));
        }
        for (id, mut rule) in rules {
            let refuse = |why: &str| Error(format!("rule {id}: {why}"));
            if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
                return Err(refuse("an id has only letters, digits, `-` and `_`"));
            }
            // Rule files of release 0.2 may use the ids of the built-in rules for file types.
            self.rules.retain(|other| !is_custom || other.is_custom || other.paths.is_empty() || other.id != id);
            if is_custom && self.descriptions().iter().any(|(taken, _)| *taken == id) {
                return Err(refuse("another rule has this id"));
            }
            if rule.finds.is_empty() {
                return Err(refuse("`finds` needs at least one test case"));
            }
            rule.id = id.clone();
            rule.is_custom = is_custom;
            rule.prepare().map_err(|why| refuse(&why))?;
            if is_custom {
                rule.regex = rule.compile().map_err(|why| refuse(&why))?.into();
            }
            self.rules.push(rule);
        }
        Ok(())
    }
}
