//! Rights as `SHOW GRANTS` lists them, and what makes those of one account equal to those of another.

use std::collections::{BTreeMap, BTreeSet};

use super::quoting::{cut, parts};

const GRANT_OPTION: &str = "GRANT OPTION";
const EVERYWHERE: &str = "*.*";

/// What an account may do.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Grants {
    /// Rights by what they are about, as the server writes both.
    rights: BTreeMap<String, BTreeSet<String>>,
    /// Roles, and whether they may be handed on.
    roles: BTreeMap<String, bool>,
    /// The role that sessions work with.
    pub(super) default_role: Option<String>,
    /// Rights that are taken out of broader ones. They are not handed on.
    pub(super) has_exceptions: bool,
}

impl Grants {
    pub(super) fn read<'l>(lines: impl IntoIterator<Item = &'l str>) -> Grants {
        let mut grants = Grants::default();
        lines.into_iter().for_each(|line| grants.add(line));
        grants
    }

    fn add(&mut self, line: &str) {
        if let Some(role) = line.strip_prefix("SET DEFAULT ROLE ") {
            self.default_role = cut(role, " FOR ").map(|(role, _)| role.to_owned()).filter(|role| role != "NONE");
        }
        self.has_exceptions |= line.starts_with("REVOKE ");
        let Some((given, to)) = line.strip_prefix("GRANT ").and_then(|line| cut(line, " TO ")) else { return };
        let may_hand_on = cut(to, " WITH GRANT OPTION").is_some() || cut(to, " WITH ADMIN OPTION").is_some();
        match cut(given, " ON ") {
            None => self.roles.extend(parts(given, ",").into_iter().map(|role| (role.to_owned(), may_hand_on))),
            // Who may log in as whom is no right of an application.
            Some(("PROXY", _)) => {}
            Some((rights, what)) => {
                let rights =
                    parts(rights, ",").into_iter().filter(|right| *right != "USAGE").chain(may_hand_on.then_some(GRANT_OPTION));
                let rights: Vec<String> = rights.map(str::to_owned).collect();
                if !rights.is_empty() {
                    self.rights.entry(what.to_owned()).or_default().extend(rights);
                }
            }
        }
    }

    /// Whether the account has this right over the whole server.
    pub(super) fn has(&self, right: &str) -> bool {
        self.has_on(right, EVERYWHERE)
    }

    /// Whether the privilege was granted on exactly this object, written as the server shows it.
    pub(super) fn has_on(&self, right: &str, object: &str) -> bool {
        self.rights.get(object).is_some_and(|rights| rights.contains(right) || rights.contains("ALL PRIVILEGES"))
    }

    /// The granted roles, quoted.
    pub(super) fn roles(&self) -> impl Iterator<Item = &str> {
        self.roles.keys().map(String::as_str)
    }

    /// The statements that turn these rights of `account` into `wanted`. Rights that are equal already are not touched: somebody may be using them.
    pub(super) fn changes_to(&self, wanted: &Grants, account: &str) -> Vec<String> {
        let mut changes = Vec::new();
        let none = BTreeSet::new();
        for what in self.rights.keys().chain(wanted.rights.keys()).collect::<BTreeSet<_>>() {
            let (has, wants) = (self.rights.get(what).unwrap_or(&none), wanted.rights.get(what).unwrap_or(&none));
            // One by one: the server takes some of them only alone.
            changes.extend(has.difference(wants).map(|right| format!("REVOKE {right} ON {what} FROM {account}")));
            // To revoke a broad right takes the narrow ones with it: all are given again.
            if has != wants && !wants.is_empty() {
                changes.push(grant(wants, what, account));
            }
        }
        // Granting a role again does not take its admin option away.
        let excess =
            self.roles.iter().filter(|(role, has_option)| wanted.roles.get(*role).is_none_or(|wanted| **has_option && !wanted));
        changes.extend(excess.map(|(role, _)| format!("REVOKE {role} FROM {account}")));
        let missing = wanted.roles.iter().filter(|(role, may_hand_on)| self.roles.get(*role) != Some(may_hand_on));
        changes.extend(missing.map(|(role, may_hand_on)| {
            format!("GRANT {role} TO {account}{}", if *may_hand_on { " WITH ADMIN OPTION" } else { "" })
        }));
        changes
    }
}

fn grant(rights: &BTreeSet<String>, what: &str, account: &str) -> String {
    let names: Vec<&str> = rights.iter().map(String::as_str).filter(|right| *right != GRANT_OPTION).collect();
    let names = if names.is_empty() { "USAGE".to_owned() } else { names.join(", ") };
    let option = if rights.contains(GRANT_OPTION) { " WITH GRANT OPTION" } else { "" };
    format!("GRANT {names} ON {what} TO {account}{option}")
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
        let app = Grants::read(APP);
        assert_eq!(app.default_role.as_deref(), Some("`readers`"));
        assert_eq!(
            Grants::default().changes_to(&app, "`n`@`%`"),
            [
                "GRANT INSERT, SELECT ON `shop`.* TO `n`@`%`",
                "GRANT SELECT (`a`, `b`), UPDATE (`b`) ON `shop`.`t` TO `n`@`%` WITH GRANT OPTION",
                "GRANT `readers` TO `n`@`%`",
            ]
        );
        assert!(Grants::read(APP).changes_to(&app, "`n`@`%`").is_empty());
    }

    #[test]
    fn what_was_taken_from_the_one_is_taken_from_the_other() {
        let had = Grants::read(["GRANT ALL PRIVILEGES ON `shop`.* TO `n`@`%`", "GRANT `old`@`%`,`kept`@`%` TO `n`@`%`"]);
        let wanted = Grants::read(["GRANT SELECT ON `shop`.* TO `a`@`%`", "GRANT `kept`@`%` TO `a`@`%`"]);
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
        assert!(Grants::read(["GRANT ALL PRIVILEGES ON *.* TO `a`@`%`"]).has("PROCESS"));
        assert!(Grants::read(["GRANT CREATE USER, PROCESS ON *.* TO `a`@`%`"]).has("PROCESS"));
        assert!(!Grants::read(["GRANT PROCESS ON `shop`.* TO `a`@`%`"]).has("PROCESS"));
    }
}
