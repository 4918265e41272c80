//! Words a tie: what makes two parties count as one person, and the command that shows them to be two.

use super::control::Controller;
use super::provider::provider_remedy;
use super::table::Link;
use super::ties::Tie;
use crate::areas::people::ProviderChange;
use crate::identity::LoginSource;
use crate::state::{Likeness, State};

impl State {
    /// The words after "because". `instead` is what the caller can do at once, such as `: ask another approver`, or is empty.
    pub(crate) fn explain_tie(&self, tie: &Tie, instead: &str) -> String {
        let Tie { caller, other, .. } = tie;
        let is_reset = |it: &Controller| matches!(it.link, Link::Reset | Link::ResetOthers);
        let mut facts: Vec<String> = [caller, other].into_iter().filter_map(|it| self.describe_link(it)).collect();
        facts.dedup();
        if caller.name == other.name && is_reset(caller) && is_reset(other) {
            facts = vec![format!("{} and of {}", facts[0], self.label(&other.over))];
        }
        facts.extend(self.describe_meeting(tie));
        if facts.is_empty() {
            facts.push(format!("{} is the same login", self.label(&caller.name)));
        }
        let remedy = self.remedy(tie).map_or_default(|remedy| format!(". {remedy}"));
        format!("{}{instead}{remedy}", facts.join(", and "))
    }

    fn describe_link(&self, controller: &Controller) -> Option<String> {
        let name = self.label(&controller.name);
        let over = self.label(&controller.over);
        Some(match controller.link {
            Link::Own => return None,
            Link::Created | Link::Invited if self.creators_of(&controller.over).contains(&controller.name) => {
                format!("{name} created the login of {over}")
            }
            Link::Created | Link::Invited | Link::IssuedToken => format!("{name} may hold a token of {over}"),
            Link::Reset | Link::ResetOthers => format!("{name} reset the credentials of {over}"),
            Link::ChangedProvider | Link::UntrustedChange => self.describe_provider_change(self.change_of(controller)?),
        })
    }

    /// `None` if both links lead to the same name.
    fn describe_meeting(&self, tie: &Tie) -> Option<String> {
        let names = [&tie.caller.name, &tie.other.name];
        if names[0] == names[1] {
            return None;
        }
        let [one, two] = names.map(|name| self.label(name));
        Some(match (&tie.likeness, names.map(|name| self.workload_named(name).is_some())) {
            (Some(Likeness::Linked), _) => format!("{one} and {two} are logins of one entity"),
            (Some(Likeness::Duplicate(reason)), _) => format!("{one} and {two} are likely duplicates ({reason})"),
            (Some(Likeness::Unowned), _) => {
                let (login, provider) = self.login_to_settle(names)?;
                format!("{} has no known owner at {provider}, so {one} may be {two}", self.label(&login))
            }
            (None, [true, true]) => format!("the same person may run {one} and {two}"),
            (None, [true, false]) => format!("{two} manages logins, and so may have acted as {one}"),
            (None, [false, _]) => format!("{one} manages logins, and so may have acted as {two}"),
        })
    }

    fn change_of(&self, controller: &Controller) -> Option<&ProviderChange> {
        self.areas.people.provider_change(controller.role.as_ref()?)
    }

    fn remedy(&self, tie: &Tie) -> Option<String> {
        if matches!(tie.likeness, Some(Likeness::Duplicate(_))) {
            return Some("`holdfast entity duplicates` helps an administrator to resolve that".to_owned());
        }
        if tie.likeness == Some(Likeness::Unowned) {
            let (login, _) = self.login_to_settle([&tie.caller.name, &tie.other.name])?;
            return Some(format!("To settle that, {}", self.how_to_settle(&login)));
        }
        let sides = [&tie.caller, &tie.other];
        if let Some(change) = sides.iter().find_map(|it| self.change_of(it)) {
            return Some(provider_remedy(change));
        }
        let is_user =
            |it: &&Controller| it.link != Link::Own && matches!(self.identity.login_source(&it.over), Some(LoginSource::User(_)));
        let user = sides.into_iter().find(is_user)?;
        let name = &user.over;
        if self.creators_of(name).contains(&user.name) || self.resetters(name, None).contains(&&user.name) {
            return Some(format!(
                "If they are two people, have that confirmed for later requests: `holdfast user confirm {name} --propose`"
            ));
        }
        self.confirmed_at(name).map(|_| format!("If the request is older than the confirmation of {name}, cancel and repeat it"))
    }
}
