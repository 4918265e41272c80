//! Parses `SHOW GRANTS`, and computes the statements that make two accounts' privileges equal.

use std::collections::{BTreeMap, BTreeSet};

use super::quoting::{split, split_once};

const GRANT_OPTION: &str = "GRANT OPTION";
const GLOBAL_SCOPE: &str = "*.*";

/// The privileges and roles of an account.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Grants {
    /// Privileges by object, both in the server's notation.
    privileges: BTreeMap<String, BTreeSet<String>>,
    /// Roles, and whether each has the admin option.
    roles: BTreeMap<String, bool>,
    /// The role that is active at login.
    pub(super) default_role: Option<String>,
    /// Partial revokes cannot be copied to another account.
    pub(super) has_partial_revokes: bool,
}

impl Grants {
    pub(super) fn parse<'l>(lines: impl IntoIterator<Item = &'l str>) -> Grants {
        let mut grants = Grants::default();
        lines.into_iter().for_each(|line| grants.parse_line(line));
        grants
    }

    fn parse_line(&mut self, line: &str) {
        if let Some(role) = line.strip_prefix("SET DEFAULT ROLE ") {
            self.default_role = split_once(role, " FOR ").map(|(role, _)| role.to_owned()).filter(|role| role != "NONE");
        }
        self.has_partial_revokes |= line.starts_with("REVOKE ");
        let Some((granted, grantee)) = line.strip_prefix("GRANT ").and_then(|line| split_once(line, " TO ")) else { return };
        let is_grantable =
            split_once(grantee, " WITH GRANT OPTION").is_some() || split_once(grantee, " WITH ADMIN OPTION").is_some();
        match split_once(granted, " ON ") {
            None => self.roles.extend(split(granted, ",").into_iter().map(|role| (role.to_owned(), is_grantable))),
            // Proxy grants are not application privileges.
            Some(("PROXY", _)) => {}
            Some((privileges, object)) => {
                let privileges = split(privileges, ",")
                    .into_iter()
                    .filter(|privilege| *privilege != "USAGE")
                    .chain(is_grantable.then_some(GRANT_OPTION));
                let privileges: Vec<String> = privileges.map(str::to_owned).collect();
                if !privileges.is_empty() {
                    self.privileges.entry(object.to_owned()).or_default().extend(privileges);
                }
            }
        }
    }

    /// Whether the account has this global privilege.
    pub(super) fn has(&self, privilege: &str) -> bool {
        self.has_on(privilege, GLOBAL_SCOPE)
    }

    /// Whether the privilege was granted on exactly this object, written as the server shows it.
    pub(super) fn has_on(&self, privilege: &str, object: &str) -> bool {
        self.privileges
            .get(object)
            .is_some_and(|privileges| privileges.contains(privilege) || privileges.contains("ALL PRIVILEGES"))
    }

    /// The granted roles, quoted.
    pub(super) fn roles(&self) -> impl Iterator<Item = &str> {
        self.roles.keys().map(String::as_str)
    }

    /// Returns the statements that change `account` from these grants to `wanted`. Matching grants are untouched, because they
    /// may be in use.
    pub(super) fn changes_to(&self, wanted: &Grants, account: &str) -> Vec<String> {
        let mut changes = Vec::new();
        let none = BTreeSet::new();
        for object in self.privileges.keys().chain(wanted.privileges.keys()).collect::<BTreeSet<_>>() {
            let current = self.privileges.get(object).unwrap_or(&none);
            let desired = wanted.privileges.get(object).unwrap_or(&none);
            // One statement each: some privileges cannot be combined with others.
            changes.extend(current.difference(desired).map(|privilege| format!("REVOKE {privilege} ON {object} FROM {account}")));
            // Revoking a broad privilege also revokes the narrower ones, so grant all again.
            if current != desired && !desired.is_empty() {
                changes.push(grant_sql(desired, object, account));
            }
        }
        // Granting a role again does not take its admin option away.
        let excess =
            self.roles.iter().filter(|(role, has_option)| wanted.roles.get(*role).is_none_or(|wanted| **has_option && !wanted));
        changes.extend(excess.map(|(role, _)| format!("REVOKE {role} FROM {account}")));
        let missing = wanted.roles.iter().filter(|(role, is_grantable)| self.roles.get(*role) != Some(is_grantable));
        changes.extend(missing.map(|(role, is_grantable)| {
            format!("GRANT {role} TO {account}{}", if *is_grantable { " WITH ADMIN OPTION" } else { "" })
        }));
        changes
    }
}

fn grant_sql(privileges: &BTreeSet<String>, object: &str, account: &str) -> String {
    let names: Vec<&str> = privileges.iter().map(String::as_str).filter(|privilege| *privilege != GRANT_OPTION).collect();
    let names = if names.is_empty() { "USAGE".to_owned() } else { names.join(", ") };
    let option = if privileges.contains(GRANT_OPTION) { " WITH GRANT OPTION" } else { "" };
    format!("GRANT {names} ON {object} TO {account}{option}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: [&str; 5] = [
        "GRANT `readers` TO `app`@`%`",
        "GRANT USAGE ON *.* TO `app`@`%` IDENTIFIED BY PASSWORD '*14C1 TO '",
        "GRANT SELECT, INSERT ON `shop`.* TO `app`@`%`",
        "GRANT SELECT (`a`, `b`), UPDATE (`b`) ON `shop`.`t` TO `app`@`%` WITH GRANT OPTION",
        "SET DEFAULT ROLE `readers` FOR `app`@`%`",
    ];

    #[test]
    fn a_new_user_gets_all_and_an_equal_one_nothing() {
        let app = Grants::parse(APP);
        assert_eq!(app.default_role.as_deref(), Some("`readers`"));
        assert_eq!(
            Grants::default().changes_to(&app, "`n`@`%`"),
            [
                "GRANT INSERT, SELECT ON `shop`.* TO `n`@`%`",
                "GRANT SELECT (`a`, `b`), UPDATE (`b`) ON `shop`.`t` TO `n`@`%` WITH GRANT OPTION",
                "GRANT `readers` TO `n`@`%`",
            ]
        );
        assert!(Grants::parse(APP).changes_to(&app, "`n`@`%`").is_empty());
    }

    #[test]
    fn what_was_taken_from_the_one_is_taken_from_the_other() {
        let had = Grants::parse(["GRANT ALL PRIVILEGES ON `shop`.* TO `n`@`%`", "GRANT `old`@`%`,`kept`@`%` TO `n`@`%`"]);
        let wanted = Grants::parse(["GRANT SELECT ON `shop`.* TO `a`@`%`", "GRANT `kept`@`%` TO `a`@`%`"]);
        assert_eq!(
            had.changes_to(&wanted, "`n`@`%`"),
            [
                "REVOKE ALL PRIVILEGES ON `shop`.* FROM `n`@`%`",
                "GRANT SELECT ON `shop`.* TO `n`@`%`",
                "REVOKE `old`@`%` FROM `n`@`%`"
            ]
        );
    }

    #[test]
    fn a_right_over_the_whole_server_is_found() {
        assert!(Grants::parse(["GRANT ALL PRIVILEGES ON *.* TO `a`@`%`"]).has("PROCESS"));
        assert!(Grants::parse(["GRANT CREATE USER, PROCESS ON *.* TO `a`@`%`"]).has("PROCESS"));
        assert!(!Grants::parse(["GRANT PROCESS ON `shop`.* TO `a`@`%`"]).has("PROCESS"));
    }
}
