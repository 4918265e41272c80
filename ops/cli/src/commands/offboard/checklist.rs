//! The offboarding checklist: secret values that were exposed to a person, to be rotated or signed off.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::{Client, v1};

use super::report::{Action, Step};
use crate::{
    commands::exposure::qualified_path,
    exit::{ErrorContext, Exit},
    settings::Session,
};

/// Selects every open secret in `--sign-off`.
pub(super) const ALL_SECRETS: &str = "secrets";

#[derive(Default)]
pub(super) struct Checklist {
    pub(super) list: v1::ListExposuresResponse,
    /// Why the list could not be fetched. This is not fatal: a caller without the `audit` capability can still revoke.
    pub(super) error: Option<String>,
}

impl Checklist {
    pub(super) async fn fetch(client: &Client, principals: &[String]) -> Checklist {
        let mut list = v1::ListExposuresResponse::default();
        let mut listed = BTreeSet::new();
        for principal in principals {
            let request = v1::ListExposuresRequest { person: principal.clone(), environment: String::new() };
            let found = match client.exposures().list(request).await.context(|| format!("list what {principal} knows")) {
                Ok(found) => found,
                // The principal has never made a request.
                Err(failure) if failure.exit == Exit::NotFound => continue,
                Err(failure) => return Checklist { list, error: Some(failure.why().to_owned()) },
            };
            list.exposures
                .extend(found.exposures.into_iter().filter(|entry| listed.insert((qualified_path(entry), entry.cause.clone()))));
            let gaps = &mut list.coverage.get_or_insert_default().gaps;
            for gap in found.coverage.into_iter().flat_map(|coverage| coverage.gaps) {
                if !gaps.iter().any(|existing| existing.text == gap.text) {
                    gaps.push(gap);
                }
            }
        }
        Checklist { list, error: None }
    }

    /// The entries whose value is in use, and not signed off.
    pub(super) fn open_entries(&self) -> impl Iterator<Item = &v1::ExposedValue> {
        self.list.exposures.iter().filter(|entry| {
            matches!(entry.state(), Some(v1::ExposureState::Open | v1::ExposureState::Known | v1::ExposureState::Rotating))
        })
    }

    /// Returns the distinct (environment, principal) pairs of the open entries.
    fn rotation_scopes(&self) -> BTreeSet<(&str, &str)> {
        self.open_entries().map(|entry| (entry.environment.as_str(), exposed_to(entry))).collect()
    }

    /// Whether this `--sign-off` argument matches an open secret, or an item that can be signed off.
    pub(super) fn can_sign_off(&self, inventory: &v1::OffboardingInventory, selector: &str) -> bool {
        let selectors = &[selector.to_owned()];
        self.open_entries().any(|entry| is_selected(entry, selectors))
            || !accounts(inventory, selectors).is_empty()
            || !other_items(inventory, selectors).is_empty()
    }

    pub(super) async fn sign_off(
        &self,
        client: &Client,
        inventory: &v1::OffboardingInventory,
        selectors: &[String],
        reason: &str,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        let entries: Vec<&v1::ExposedValue> = self.open_entries().filter(|entry| is_selected(entry, selectors)).collect();
        for entry in entries {
            let item = qualified_path(entry);
            if entry.state() == Some(v1::ExposureState::Known) {
                steps.push(Step::failed(Action::SignOff, &item, "they have not left yet: run --revoke or --rotate first"));
                continue;
            }
            let v1::ExposedValue { environment, path, version, cause, .. } = entry.clone();
            let request =
                v1::SignOffExposureRequest { environment, path, version, causes: vec![cause], reason: reason.to_owned() };
            steps.push(Step::from_result(
                Action::SignOff,
                &item,
                client.exposures().sign_off(request).await.context(|| format!("sign off {item}")),
            ));
        }
        for item in accounts(inventory, selectors) {
            let request = v1::SignOffAccountRequest {
                name: item.trim_start_matches("account:").to_owned(),
                principals: inventory.principals.clone(),
                reason: reason.to_owned(),
            };
            let response = client.exposures().sign_off_account(request).await;
            steps.push(Step::from_result(Action::SignOff, item, response.context(|| format!("sign off {item}"))));
        }
        for item in other_items(inventory, selectors) {
            let request = v1::ApplyOffboardingRequest {
                name: inventory.name.clone(),
                item: item.to_owned(),
                action: v1::OffboardingAction::SignOff.to_string(),
                new_owner: String::new(),
                reason: reason.to_owned(),
            };
            let response = client.offboarding().apply(request).await;
            steps.push(Step::from_result(Action::SignOff, item, response.context(|| format!("sign off {item}"))));
        }
        steps
    }

    /// Requests the rotation of the open secrets, and returns a step with the outcome for each.
    pub(super) async fn rotate(&self, session: &Session, client: &Client, name: &str, is_emergency: bool) -> Vec<Step> {
        let mut steps: Vec<Step> = self.error.iter().map(|why| Step::failed(Action::Rotate, "secrets", why)).collect();
        let archived =
            self.list.coverage.iter().flat_map(|coverage| &coverage.gaps).filter(|gap| gap.kind() == Some(v1::GapKind::Archived));
        steps.extend(archived.map(|gap| Step::failed(Action::Rotate, "secrets in archived audit records", &gap.text)));
        let mut started = BTreeSet::<String>::new();
        let mut refusals = BTreeMap::<String, String>::new();
        for (environment, principal) in self.rotation_scopes() {
            let request = v1::RotateNowRequest {
                environment: environment.to_owned(),
                seen_by: principal.to_owned(),
                offboarding: true,
                emergency: is_emergency,
                reason: format!("offboarding of {name}"),
                ..Default::default()
            };
            match client.rotations().now(request).await.context(|| format!("rotate secrets of {environment}")) {
                Ok(response) => {
                    response.warnings.iter().for_each(|warning| session.out.warn(warning));
                    started.extend(response.paths.iter().map(|path| format!("{environment}:{path}")));
                    if let Some(v1::Emergency { id, paths, .. }) = &response.emergency {
                        let why = format!("it waits for another person to run `holdfast rotate approve {id} -e {environment}`");
                        refusals.extend(paths.iter().map(|path| (format!("{environment}:{path}"), why.clone())));
                    }
                    refusals.extend(
                        response.refused.into_iter().map(|refusal| (format!("{environment}:{}", refusal.path), refusal.why)),
                    );
                }
                Err(failure) => refusals.extend([(environment.to_owned(), format!("the request failed: {}", failure.why()))]),
            }
        }
        let secrets: BTreeMap<String, &v1::ExposedValue> =
            self.open_entries().map(|entry| (qualified_path(entry), entry)).collect();
        steps.extend(secrets.iter().map(|(item, entry)| {
            let why = match (entry.manual_reason.as_str(), refusals.get(item).or(refusals.get(&entry.environment))) {
                _ if started.contains(item) || (!is_emergency && entry.state() == Some(v1::ExposureState::Rotating)) => {
                    return Step::done(Action::Rotate, item);
                }
                ("", Some(why)) => why.clone(),
                ("", None) => "it changed meanwhile, or the request was full: run this again".to_owned(),
                (why, _) if entry.needs_proposal() => why.to_owned(),
                (why, _) => format!("no schedule allows replacing it ({why}): replace it by hand, or use --sign-off"),
            };
            Step::failed(Action::Rotate, item, why)
        }));
        steps
    }
}

fn exposed_to(entry: &v1::ExposedValue) -> &str {
    entry.cause.split_once(':').map_or("", |(_, principal)| principal)
}

fn is_selected(entry: &v1::ExposedValue, selectors: &[String]) -> bool {
    selectors.contains(&qualified_path(entry))
        || (entry.state() != Some(v1::ExposureState::Rotating) && selectors.iter().any(|text| text == ALL_SECRETS))
}

fn accounts<'a>(inventory: &'a v1::OffboardingInventory, selectors: &[String]) -> Vec<&'a str> {
    let selected = inventory
        .items
        .iter()
        .filter(|item| item.kind() == Some(v1::OffboardingKind::Account) && super::matches_any(item, selectors));
    selected.map(|item| item.id.as_str()).collect()
}

/// The selected items that `Offboarding.Apply` signs off.
fn other_items<'a>(inventory: &'a v1::OffboardingInventory, selectors: &[String]) -> Vec<&'a str> {
    let has_action =
        |item: &&v1::OffboardingItem| item.actions.iter().any(|action| action == v1::OffboardingAction::SignOff.as_str());
    let selected = inventory.items.iter().filter(has_action).filter(|item| super::matches_any(item, selectors));
    selected.map(|item| item.id.as_str()).collect()
}
