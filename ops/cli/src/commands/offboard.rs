//! `holdfast offboard`: lists a departing person's items (logins, credentials and owned objects), revokes, pauses or transfers
//! them, and rotates the secrets that the person has seen.

mod checklist;
mod reads;
mod report;
mod verdict;

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::{Client, v1};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{coverage, display_names, mask::sanitize},
    risk::{self, Risk},
    settings::Session,
};
use checklist::Checklist;
use reads::Reads;
use report::{Action, Report, Step};

const EXAMPLES: &str = "\
Examples:
  holdfast offboard ana
  holdfast offboard ana@example.org --revoke --pause
  holdfast offboard ana --transfer-to ben --only route:production:team --only store:production:team
  holdfast offboard ana --rotate
  holdfast offboard ana --sign-off production:shop/public-key --reason 'it is public'

Without a flag, nothing is changed. All environments are covered. The exit code is 9 if the list has a gap, if something that was asked for was not done,
and 3 if nobody has the name.";

/// Kinds of items through which a person could learn a new value.
const GIVES_ACCESS: [v1::OffboardingKind; 12] = [
    v1::OffboardingKind::User,
    v1::OffboardingKind::Login,
    v1::OffboardingKind::Duplicate,
    v1::OffboardingKind::Tokens,
    v1::OffboardingKind::OrphanToken,
    v1::OffboardingKind::SecretId,
    v1::OffboardingKind::Machine,
    v1::OffboardingKind::Pipeline,
    v1::OffboardingKind::Route,
    v1::OffboardingKind::Store,
    v1::OffboardingKind::Connection,
    v1::OffboardingKind::Proxy,
];
/// Kinds of items whose revocation removes other items.
const CASCADING: [v1::OffboardingKind; 3] = [v1::OffboardingKind::User, v1::OffboardingKind::Entity, v1::OffboardingKind::Tokens];

/// The arguments of `holdfast offboard`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Offboard {
    /// A person, by user name, email address, full name or entity, or a principal such as jwt/idp/00u1a2b3.
    name: String,
    /// Disable their user and entity, and revoke the tokens, wrapping tokens and secret ids that they hold or issued.
    #[arg(long)]
    revoke: bool,
    /// Pause their routes, stores, connections, pipelines and proxies.
    #[arg(long)]
    pause: bool,
    /// Make this person or principal the owner of their routes, stores, connections, schedules, pipelines and proxies.
    #[arg(long, value_name = "PRINCIPAL", value_parser = NonEmptyStringValueParser::new())]
    transfer_to: Option<String>,
    /// Then rotate the secrets whose current values they have read or entered, unless they could still get the new values.
    #[arg(long)]
    rotate: bool,
    /// With --rotate: revoke the old values immediately, without a grace period.
    #[arg(long)]
    emergency: bool,
    /// Accept this as it is: ENVIRONMENT:PATH, an item such as account:NAME, or all open ones with secrets or a kind of item; repeatable.
    #[arg(long, value_name = "ITEM", requires = "reason")]
    sign_off: Vec<String>,
    /// With --sign-off: why that is safe. It is recorded in the audit log.
    #[arg(long, value_name = "TEXT", requires = "sign_off", value_parser = NonEmptyStringValueParser::new())]
    reason: Option<String>,
    /// Change only this item, or items of this kind; repeatable.
    #[arg(long, value_name = "ITEM")]
    only: Vec<String>,
    /// Leave this item, or items of this kind, as they are, and let --rotate ignore them; repeatable.
    #[arg(long = "exclude", value_name = "ITEM")]
    except: Vec<String>,
}

impl Offboard {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let is_change = self.rotate || !self.sign_off.is_empty() || !self.actions().is_empty();
        let mut inventory = self.inventory(&client, !is_change).await?;
        let other_readers: Vec<String> = inventory.items.iter().filter_map(reads::principal_of).collect();
        let mut steps = Vec::new();
        if is_change {
            self.check_arguments(session, &inventory)?;
            self.check_sign_offs(&client, &inventory).await?;
            risk::confirm(session, &Risk::Disruption(self.confirmation_prompt(&inventory)))?;
            for kind in CASCADING.into_iter().map(Some).chain([None]) {
                let done = self.apply(&client, &inventory, kind).await;
                if !done.is_empty() {
                    steps.extend(done);
                    inventory = self.reload(&client, inventory, false).await?;
                }
            }
            steps.extend(self.impossible_steps(&inventory));
            if let Some(reason) = &self.reason {
                let checklist = Checklist::fetch(&client, &inventory.principals).await;
                steps.extend(checklist.sign_off(&client, &inventory, &self.sign_off, reason).await);
                inventory = self.reload(&client, inventory, false).await?;
            }
            if self.rotate {
                match self.rotation_blocker(&inventory) {
                    Some(why) => steps.push(Step::failed(Action::Rotate, "secrets", why)),
                    None => {
                        let checklist = Checklist::fetch(&client, &inventory.principals).await;
                        steps.extend(checklist.rotate(session, &client, &self.name, self.emergency).await);
                    }
                }
            }
            inventory = self.reload(&client, inventory, true).await?;
        }
        // The lists are newer than the verdict, so a rotation that ends in between cannot contradict "complete".
        let reads = Reads::fetch(&client, &inventory.principals).await;
        let checklist = Checklist::fetch(&client, &inventory.principals).await;
        let verdict = inventory.verdict.take().unwrap_or_else(|| verdict::from_lists(&inventory, &checklist));
        let has_failed = steps.iter().any(|step| step.error.is_some());
        // A user who selects items has chosen a partial result.
        let is_whole = self.only.is_empty() && self.except.is_empty();
        let covered = coverage::require_complete(verdict.gaps.iter().filter(|_| is_whole));
        Report { inventory, verdict, reads, checklist, steps, other_readers }.show(session)?;
        if has_failed { Err(Failure::silent(Exit::Partial)) } else { covered }
    }

    async fn inventory(&self, client: &Client, with_verdict: bool) -> Result<v1::OffboardingInventory, Failure> {
        let request = v1::GetOffboardingRequest { name: self.name.clone(), with_verdict };
        client.offboarding().get(request).await.context(|| format!("list what {} holds", self.name))
    }

    async fn reload(
        &self,
        client: &Client,
        old: v1::OffboardingInventory,
        with_verdict: bool,
    ) -> Result<v1::OffboardingInventory, Failure> {
        match self.inventory(client, with_verdict).await {
            // If the name belonged only to tokens that were never used, the server no longer finds it once they are revoked.
            Err(failure) if failure.exit == Exit::NotFound => {
                Ok(v1::OffboardingInventory { items: Vec::new(), remaining: String::new(), ..old })
            }
            listed => listed,
        }
    }

    /// Returns the requested actions in execution order. Pausing precedes the transfer, after which the item belongs to someone
    /// else.
    fn actions(&self) -> Vec<v1::OffboardingAction> {
        let all = [
            (v1::OffboardingAction::Revoke, self.revoke),
            (v1::OffboardingAction::Pause, self.pause),
            (v1::OffboardingAction::Transfer, self.transfer_to.is_some()),
        ];
        all.into_iter().filter_map(|(action, is_wanted)| is_wanted.then_some(action)).collect()
    }

    fn is_selected(&self, item: &v1::OffboardingItem) -> bool {
        (self.only.is_empty() || matches_any(item, &self.only)) && !matches_any(item, &self.except)
    }

    fn plan<'a>(&self, inventory: &'a v1::OffboardingInventory) -> Vec<(v1::OffboardingAction, &'a v1::OffboardingItem)> {
        let selected = inventory.items.iter().filter(|item| self.is_selected(item));
        let wanted = selected.flat_map(|item| self.actions().into_iter().map(move |action| (action, item)));
        wanted.filter(|(action, item)| item.actions.iter().any(|possible| possible == action.as_str())).collect()
    }

    /// Rejects selectors and names that match nothing. A mistyped exception would revoke what was meant to stay, and a mistyped
    /// name would look like success.
    fn check_arguments(&self, session: &Session, inventory: &v1::OffboardingInventory) -> Result<(), Failure> {
        let name = &self.name;
        let what = "nothing was done";
        let next = format!("`holdfast offboard {name}` lists the items and their actions");
        let is_listed = |text: &String| inventory.items.iter().any(|item| matches_any(item, std::slice::from_ref(text)));
        if let Some(unknown) = self.only.iter().chain(&self.except).find(|text| !is_listed(text)) {
            return Err(Failure::usage(what, format!("{name} has no item {unknown}"), next));
        }
        let plan = self.plan(inventory);
        if let Some(unaffected) =
            self.only.iter().find(|text| !plan.iter().any(|(_, item)| matches_any(item, std::slice::from_ref(*text))))
        {
            session.out.warn(&format!("the given flags change nothing about {unaffected}"));
        }
        if inventory.items.is_empty() && inventory.omitted == 0 && !self.rotate && self.sign_off.is_empty() {
            let why = format!("{name} has no login, credential or object");
            return Err(Failure::new(Exit::NotFound, what, why).hint("check the name with `holdfast user list`"));
        }
        Ok(())
    }

    async fn check_sign_offs(&self, client: &Client, inventory: &v1::OffboardingInventory) -> Result<(), Failure> {
        let name = &self.name;
        let what = "nothing was done";
        if self.sign_off.is_empty() {
            return Ok(());
        }
        if self.rotate && self.sign_off.iter().any(|text| text == checklist::ALL_SECRETS) {
            return Err(Failure::usage(what, "signing off all secrets leaves none to rotate", "run --rotate first"));
        }
        let checklist = Checklist::fetch(client, &inventory.principals).await;
        let Some(unknown) = self.sign_off.iter().find(|text| !checklist.can_sign_off(inventory, text)) else { return Ok(()) };
        let why = checklist
            .error
            .unwrap_or_else(|| format!("{unknown} names no open secret of {name}, and no item that can be signed off"));
        Err(Failure::usage(what, why, format!("`holdfast offboard {name}` lists what is open")))
    }

    fn confirmation_prompt(&self, inventory: &v1::OffboardingInventory) -> String {
        let mut lines: Vec<String> =
            self.plan(inventory).iter().map(|(action, item)| format!("  {action} {}", item.id)).collect();
        lines.extend(self.sign_off.iter().map(|item| format!("  sign off {}", sanitize(item))));
        lines.extend(self.rotate.then(|| "  rotate the secrets that they have read or entered".to_owned()));
        lines.extend(self.emergency.then(|| "  revoke the old values immediately: clients that use them will fail".to_owned()));
        format!(
            "{}\nThis is the plan for {}, in all environments.",
            lines.join("\n"),
            sanitize(&display_names::label(&self.name, &inventory.display_name))
        )
    }

    /// Applies the actions to the items of the cascading `kind`, or to all non-cascading items if it is `None`. Continues after a
    /// failure, so that the other credentials are still revoked.
    async fn apply(&self, client: &Client, inventory: &v1::OffboardingInventory, kind: Option<v1::OffboardingKind>) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        for (action, item) in self.plan(inventory) {
            // Skip an item whose previous step failed: transferring an item that could not be paused would drop it from this
            // person's inventory.
            let has_failed = steps.last().is_some_and(|last| last.item == item.id && last.error.is_some());
            if has_failed || item.kind().filter(|own| CASCADING.contains(own)) != kind {
                continue;
            }
            let new_owner = self.transfer_to.clone().filter(|_| action == v1::OffboardingAction::Transfer).unwrap_or_default();
            let request = v1::ApplyOffboardingRequest {
                name: self.name.clone(),
                item: item.id.clone(),
                action: action.to_string(),
                new_owner,
                reason: String::new(),
            };
            let response = client.offboarding().apply(request).await;
            steps.push(Step::from_result(Action::Apply(action), &item.id, response.context(|| format!("{action} {}", item.id))));
        }
        steps
    }

    /// Returns a failed step for each requested action that no API call can perform.
    fn impossible_steps(&self, inventory: &v1::OffboardingInventory) -> Vec<Step> {
        let logins = inventory.items.iter().filter(|item| {
            self.revoke && item.kind() == Some(v1::OffboardingKind::Login) && item.active && self.is_selected(item)
        });
        let why = "it can still log in: link it to an entity with `holdfast entity link`, and run this again";
        let mut steps: Vec<Step> =
            logins.map(|item| Step::failed(Action::Apply(v1::OffboardingAction::Revoke), &item.id, why)).collect();
        // A duplicate is another login that probably belongs to the same person, or their own if it has no known owner. It is
        // reported even if --only does not select it, because the person would otherwise seem offboarded while they can log in.
        let duplicates = inventory
            .items
            .iter()
            .filter(|item| self.revoke && item.kind() == Some(v1::OffboardingKind::Duplicate) && item.active);
        let why = "they may have another login: settle this item as its detail and the verdict say, or name it with --exclude";
        steps.extend(
            duplicates
                .filter(|item| !matches_any(item, &self.except))
                .map(|item| Step::failed(Action::Apply(v1::OffboardingAction::Revoke), &item.id, why)),
        );
        if inventory.omitted > 0 && self.only.is_empty() {
            let why = "ask someone who may manage them";
            steps.extend(
                self.actions().into_iter().map(|action| Step::failed(Action::Apply(action), "items that are not listed", why)),
            );
        }
        steps
    }

    fn rotation_blocker(&self, inventory: &v1::OffboardingInventory) -> Option<String> {
        let open =
            inventory.items.iter().filter(|item| item.active && item.kind().is_some_and(|kind| GIVES_ACCESS.contains(&kind)));
        // An orphan token without actions is an identity provider's SCIM token, which reads no value.
        let open = open.filter(|item| item.kind() != Some(v1::OffboardingKind::OrphanToken) || !item.actions.is_empty());
        let mut open: Vec<&str> = open.filter(|item| !matches_any(item, &self.except)).map(|item| item.id.as_str()).collect();
        open.extend((inventory.omitted > 0).then_some("items that are not listed"));
        let advice = "revoke, pause, transfer or sign off those first, or name them with --exclude";
        (!open.is_empty()).then(|| format!("{} could get the new values through {}: {advice}", self.name, open.join(", ")))
    }
}

fn matches_any(item: &v1::OffboardingItem, selectors: &[String]) -> bool {
    selectors.contains(&item.id) || selectors.contains(&item.kind)
}

/// The owner of an object, as listings show it.
pub(super) fn format_owner(name: &str, state: &str) -> String {
    match (name, state) {
        ("", _) => "unknown".to_owned(),
        (_, "active") => name.to_owned(),
        _ => format!("{name} ({state})"),
    }
}
