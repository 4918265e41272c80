//! Refuses a feature level below this build's outside the migration and the readers of stored data. Nothing else may depend on one.
//!
//! Raising `NEWEST_LEVEL` therefore turns the previous release's gates into findings.

use std::collections::HashSet;

use crate::{
    finding::Finding,
    source::{Source, Token},
    workspace::Workspace,
};

const RULE: &str = "levels";
const SERVER: [&str; 3] = ["node/", "raft/", "storage/"];
/// The name of the constant with this build's level.
const CURRENT: &str = "NEWEST_LEVEL";
const ADVICE: &str =
    "delete the gate if it serves a decision. If stored data needs it, name a predicate in the crate's `stored/`";

/// The definition of a constant whose name has the word `LEVEL`.
struct Constant<'a> {
    name: &'a str,
    value: &'a str,
}

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let is_server = |source: &&Source| SERVER.iter().any(|folder| source.path.starts_with(folder));
    let sources: Vec<&Source> = workspace.product_sources().filter(is_server).collect();
    let constants: Vec<Constant<'_>> = sources.iter().flat_map(|source| constants_in(source)).collect();
    let Some(current) = value_of(CURRENT, &constants) else {
        return vec![Finding::new(RULE, "node", 0, format!("no constant `{CURRENT}` gives this build's feature level"))];
    };
    let is_old = |level: u32| (1..current).contains(&level);
    let names = constants.iter().map(|constant| constant.name);
    let old_names: HashSet<&str> = names.filter(|name| value_of(name, &constants).is_some_and(is_old)).collect();
    let mut findings = Vec::new();
    for source in sources.into_iter().filter(|source| !source.is_in_module("stored") && !source.is_in_module("migration")) {
        for (index, token) in source.tokens.iter().enumerate() {
            let is_old_number = token.text.parse().is_ok_and(is_old) && is_used_as_level(&source.tokens, index);
            if (is_old_number || old_names.contains(token.text.as_str())) && !source.is_test_line(token.line) {
                let advice = format!("`{}` is a feature level below {current}: {ADVICE}", token.text);
                findings.push(Finding::new(RULE, &source.path, token.line, advice));
            }
        }
    }
    findings
}

fn constants_in(source: &Source) -> impl Iterator<Item = Constant<'_>> {
    source.tokens.array_windows().filter_map(|[keyword, name, _, kind, _, value]| {
        let is_level = keyword.text == "const" && kind.text == "u32" && name.text.split('_').any(|word| word == "LEVEL");
        is_level.then_some(Constant { name: &name.text, value: &value.text })
    })
}

/// Follows constants that are defined as other constants.
fn value_of(name: &str, constants: &[Constant<'_>]) -> Option<u32> {
    let value = constants.iter().find(|constant| constant.name == name && constant.value != name)?.value;
    value.parse().ok().or_else(|| value_of(value, constants))
}

/// Whether the number at `index` is compared with, assigned to or passed to a name such as `level` or `require_level`.
fn is_used_as_level(tokens: &[Token], index: usize) -> bool {
    let follows_level = tokens[..index].iter().rfind(|token| !is_connective(token)).is_some_and(is_level_name);
    // As in `19 <= state.members().level()`.
    let rest = &tokens[index + 1..];
    let is_compared = rest.first().is_some_and(|next| ["<", ">", "=", "!"].contains(&next.text.as_str()));
    let is_in_operand = |token: &&Token| is_connective(token) || token.text.starts_with(char::is_lowercase);
    follows_level || (is_compared && rest.iter().take_while(is_in_operand).any(is_level_name))
}

fn is_connective(token: &Token) -> bool {
    ["<", ">", "=", "!", "(", ")", ".", ":", "min", "max"].contains(&token.text.as_str())
}

fn is_level_name(token: &Token) -> bool {
    token.text == "level" || token.text.ends_with("_level")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    const CONSTANTS: &str = "const NEWEST_LEVEL: u32 = 20; const NEW_LEVEL: u32 = NEWEST_LEVEL; const LEVEL_MIN: u32 = 19; \
                             const PEOPLE_LEVEL: u32 = 12; const KEYS_LEVEL: u32 = PEOPLE_LEVEL;";

    fn is_refused(path: &str, code: &str) -> bool {
        let sources = vec![source("node/domain/src/stored/levels.rs", CONSTANTS), source(path, &format!("fn a() {{ {code} }}"))];
        !check(&Workspace::of(sources)).is_empty()
    }

    #[test]
    fn an_old_level_is_allowed_only_in_the_migration_and_the_readers_of_stored_data() {
        let gates = [
            "state.level() >= PEOPLE_LEVEL",
            "level < KEYS_LEVEL",
            "level < LEVEL_MIN",
            "const OWN_LEVEL: u32 = 7;",
            "state.members().level() >= 19",
            "19 <= state.members().level()",
            "common_level.max(10)",
            "LevelRaised { level: 5 }",
            "require_level(14)",
        ];
        for gate in gates {
            assert!(is_refused("node/services/src/api/login.rs", gate), "{gate}");
            assert!(!is_refused("node/domain/src/migration.rs", gate), "{gate}");
            assert!(!is_refused("node/core/src/stored/markers.rs", gate), "{gate}");
        }
    }

    #[test]
    fn the_current_level_an_empty_state_and_other_numbers_are_allowed() {
        for code in ["level >= NEW_LEVEL", "level < 20", "level == 0", "level >= NEWEST_LEVEL && tries < 3", "f(3, level)"] {
            assert!(!is_refused("node/core/src/engine.rs", code), "{code}");
        }
    }

    #[test]
    fn the_rule_fails_if_it_cannot_find_the_current_level() {
        assert_eq!(check(&Workspace::of(vec![source("node/src/a.rs", "")])).len(), 1);
    }
}
