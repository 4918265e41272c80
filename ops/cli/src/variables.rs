//! Maps secret paths and fields to environment variables.
//!
//! `db/api-key` becomes `DB_API_KEY`. A structured secret is JSON in `DB_LOGIN`, and each field also gets its own variable, such
//! as `DB_LOGIN_USER`. A null field sets no variable.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::{exit::Failure, value::Plain};

/// Converts `name` to an upper-case variable name that is valid in every shell.
pub(crate) fn variable_name(name: &str) -> String {
    identifier(name).to_ascii_uppercase()
}

fn identifier(name: &str) -> String {
    let text: String = name.chars().map(|ch| if ch.is_ascii_alphanumeric() { ch } else { '_' }).collect();
    if text.starts_with(|ch: char| ch.is_ascii_digit()) { format!("_{text}") } else { text }
}

/// Variables from which interpreters and `make` load code or options, whichever program they run.
const INTERPRETER_VARIABLES: [&str; 16] = [
    "BASH_ENV",
    "BUN_OPTIONS",
    "DOTNET_STARTUP_HOOKS",
    "ELIXIR_ERL_OPTIONS",
    "GNUMAKEFLAGS",
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "MAKEFLAGS",
    "NODE_OPTIONS",
    "PERL5DB",
    "PERL5OPT",
    "PS4",
    "PYTHONWARNINGS",
    "RUBYOPT",
    "SHELLOPTS",
    "_JAVA_OPTIONS",
];

/// Prefixes of more such variables. For example, npm passes `NPM_CONFIG_NODE_OPTIONS` to its children as `NODE_OPTIONS`.
const SYSTEM_PREFIXES: [&str; 5] = ["LD_", "DYLD_", "LUA_INIT", "NPM_CONFIG_", "PNPM_CONFIG_"];

/// Whether this variable controls how programs are found, loaded or started.
pub(crate) fn is_system_variable(name: &str) -> bool {
    ["PATH", "HOME", "SHELL", "IFS"].contains(&name)
        || INTERPRETER_VARIABLES.contains(&name)
        || SYSTEM_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        // Options of Erlang, such as `ERL_AFLAGS`.
        || (name.starts_with("ERL_") && name.ends_with("FLAGS"))
}

/// A variable's value; `None` for a null field.
type VariableValue = Option<Zeroizing<Vec<u8>>>;

/// Variables by name, each with the secret that it comes from.
#[derive(Clone, Default)]
pub(crate) struct Variables(BTreeMap<String, (String, VariableValue)>, Case);

/// The case of the letters in a variable's name.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Case {
    #[default]
    Upper,
    Preserved,
}

impl Variables {
    /// Creates an empty set. With `keep_case`, names keep the case of their paths.
    pub(crate) fn with_case(keep_case: bool) -> Variables {
        Variables(BTreeMap::new(), if keep_case { Case::Preserved } else { Case::Upper })
    }

    /// The name of the variable for a path or field.
    pub(crate) fn name(&self, name: &str) -> String {
        if self.1 == Case::Upper { variable_name(name) } else { identifier(name) }
    }

    /// The value of a variable. A null field has none.
    pub(crate) fn get(&self, name: &str) -> Option<&[u8]> {
        Some(self.0.get(name)?.1.as_ref()?.as_slice())
    }

    /// Whether the variable has a value, or is a null field.
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Adds `other`, whose variables override those of the same name.
    pub(crate) fn overlay(&mut self, other: Variables) {
        self.0.extend(other.0);
    }

    /// Sets or overrides the variable with exactly this name.
    pub(crate) fn set(&mut self, name: &str, value: VariableValue) {
        self.0.insert(name.to_owned(), (name.to_owned(), value));
    }

    /// Removes the variables whose names match, and returns those names.
    pub(crate) fn remove_if(&mut self, matches: impl Fn(&str) -> bool) -> Vec<String> {
        self.0.extract_if(.., |name, _| matches(name)).map(|(name, _)| name).collect()
    }

    /// Adds the variables for the secret at `path` and its fields, named after `name`.
    ///
    /// # Errors
    /// If another secret or field already maps to one of these variables.
    pub(crate) fn add(&mut self, path: &str, name: &str, plain: &Plain) -> Result<(), Failure> {
        self.insert(self.name(name), path.to_owned(), Some(plain.raw()))?;
        self.add_fields(path, &format!("{name}/"), plain)
    }

    /// Adds variables for the fields only, with `prefix` before each name.
    ///
    /// # Errors
    /// As `add`.
    pub(crate) fn add_fields(&mut self, path: &str, prefix: &str, plain: &Plain) -> Result<(), Failure> {
        for field in plain.field_names() {
            self.add_field(self.name(&format!("{prefix}{field}")), path, field, plain)?;
        }
        Ok(())
    }

    /// Adds the variable `name` for one field.
    ///
    /// # Errors
    /// As `add`.
    pub(crate) fn add_field(&mut self, name: String, path: &str, field: &str, plain: &Plain) -> Result<(), Failure> {
        self.insert(name, format!("{path} ({field})"), plain.field(field).filter(|_| !plain.is_null(field)))
    }

    /// Adds the variable with exactly this name. `source` is for the error.
    ///
    /// # Errors
    /// As `add`.
    pub(crate) fn insert(&mut self, name: String, source: String, value: VariableValue) -> Result<(), Failure> {
        if let Some((other, _)) = self.0.get(&name) {
            let why = format!("{other} and {source} would both be {name}");
            return Err(Failure::usage("cannot name the variables", why, "give a narrower folder, or move one of them"));
        }
        self.0.insert(name, (source, value));
        Ok(())
    }

    /// Keeps only `names`. `unread` lists the variables of secrets that were skipped, for the error message.
    ///
    /// # Errors
    /// If one of `names` is missing. The error lists the available names.
    pub(crate) fn retain_only(&mut self, names: &[String], unread: &[String]) -> Result<(), Failure> {
        const SHOWN: usize = 20;
        if let Some(missing) = names.iter().find(|name| !self.0.contains_key(*name)) {
            let mut known: Vec<_> = self.0.keys().chain(unread).map(String::as_str).collect();
            known.sort_unstable();
            let why = match variable_name(missing) {
                name if name != *missing && known.contains(&name.as_str()) => format!("variables are named as {name} is"),
                _ if known.is_empty() => "there is none".to_owned(),
                _ if known.len() > SHOWN => format!("there are {} and {} more", known[..SHOWN].join(", "), known.len() - SHOWN),
                _ => format!("there are {}", known.join(", ")),
            };
            let hint = "name variables that exist: `holdfast ls` shows the secrets that they come from";
            return Err(Failure::usage(format!("there is no variable {missing}"), why, hint));
        }
        self.0.retain(|name, _| names.contains(name));
        Ok(())
    }

    /// Removes system variables, and returns their names. Overriding `PATH` would break program lookup, and a user who can write
    /// a secret `ld-preload` could run their own code.
    pub(crate) fn remove_system_variables(&mut self) -> Vec<String> {
        self.remove_if(is_system_variable)
    }

    /// Names and values, by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &Zeroizing<Vec<u8>>)> {
        self.0.iter().filter_map(|(name, (_, value))| Some((name.as_str(), value.as_ref()?)))
    }

    /// Returns the names of the variables for null fields.
    pub(crate) fn without_value(&self) -> Vec<&str> {
        self.0.iter().filter(|(_, (_, value))| value.is_none()).map(|(name, _)| name.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn names(variables: &Variables) -> Vec<String> {
        variables.iter().map(|(name, value)| format!("{name}={}", String::from_utf8_lossy(value))).collect()
    }

    #[test]
    fn names_of_variables_are_what_shells_take() {
        assert_eq!(variable_name("api-key.v2"), "API_KEY_V2");
        assert_eq!(variable_name("2fa"), "_2FA");
    }

    #[test]
    fn a_secret_is_one_variable_and_each_of_its_fields_is_one_more() {
        let mut variables = Variables::default();
        variables.add("app/db/api-key", "db/api-key", &Plain::bytes("k")).unwrap();
        let login = crate::value::plain(&json!({ "user": "ana", "port": 5432 }));
        variables.add("app/login", "login", &login).unwrap();
        assert_eq!(
            names(&variables),
            ["DB_API_KEY=k", r#"LOGIN={"port":5432,"user":"ana"}"#, "LOGIN_PORT=5432", "LOGIN_USER=ana"]
        );
        let message = variables.retain_only(&["NONE".into()], &["HOST".into()]).unwrap_err().to_string();
        assert!(message.contains("DB_API_KEY, HOST, LOGIN, LOGIN_PORT, LOGIN_USER"), "{message}");
        variables.retain_only(&["LOGIN_USER".into()], &[]).unwrap();
        assert_eq!(names(&variables), ["LOGIN_USER=ana"]);
    }

    #[test]
    fn a_field_that_is_null_is_no_variable() {
        let mut variables = Variables::default();
        variables.add("login", "login", &crate::value::plain(&json!({ "user": "ana", "password": null }))).unwrap();
        assert_eq!(names(&variables), [r#"LOGIN={"password":null,"user":"ana"}"#, "LOGIN_USER=ana"]);
        assert_eq!(variables.without_value(), ["LOGIN_PASSWORD"]);
        variables.retain_only(&["LOGIN_PASSWORD".into()], &[]).unwrap();
        assert_eq!((names(&variables).len(), variables.without_value().len()), (0, 1));
    }

    #[test]
    fn two_secrets_never_become_one_variable() {
        let mut variables = Variables::default();
        variables.add("app/a-b", "a-b", &Plain::bytes("1")).unwrap();
        let failure = variables.add("app/a_b", "a_b", &Plain::bytes("2")).unwrap_err();
        assert!(failure.to_string().contains("app/a-b and app/a_b would both be A_B"));
        let fields = crate::value::plain(&json!({ "b": "3" }));
        assert!(variables.add("app/a", "a", &fields).unwrap_err().to_string().contains("app/a (b) would both be A_B"));
    }

    #[test]
    fn no_secret_changes_how_programs_are_found_and_loaded() {
        let mut variables = Variables::default();
        let orders = ["node-options", "npm-config-node-options", "erl-aflags", "makeflags"];
        for name in ["path", "db/path", "ld-preload", "home", "old/home"].into_iter().chain(orders) {
            variables.add(name, name, &Plain::bytes("x")).unwrap_or_else(|failure| panic!("{failure}"));
        }
        let spared = ["ERL_AFLAGS", "HOME", "LD_PRELOAD", "MAKEFLAGS", "NODE_OPTIONS", "NPM_CONFIG_NODE_OPTIONS", "PATH"];
        assert_eq!(variables.remove_system_variables(), spared);
        assert_eq!(variables.iter().map(|(name, _)| name).collect::<Vec<_>>(), ["DB_PATH", "OLD_HOME"]);
    }
}
