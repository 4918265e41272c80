//! The values that a person knows, their rotation, and sign-offs.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::{Client, v1};

use super::report::Step;
use crate::{
    commands::exposure::place,
    exit::{Doing, Exit},
    settings::Session,
};

/// Selects every open secret in `--sign-off`.
pub(super) const ALL_SECRETS: &str = "secrets";

#[derive(Default)]
pub(super) struct Checklist {
    pub(super) list: v1::ListExposuresResponse,
    /// Why there is no list. A caller without `audit` can still revoke.
    pub(super) error: Option<String>,
}

impl Checklist {
    pub(super) async fn of(client: &Client, principals: &[String]) -> Checklist {
        let (mut list, mut listed) = (v1::ListExposuresResponse::default(), BTreeSet::new());
        for principal in principals {
            let request = v1::ListExposuresRequest { person: principal.clone(), environment: String::new() };
            let found = match client.exposures().list(request).await.doing(|| format!("list what {principal} knows")) {
                Ok(found) => found,
                // It has never made a request.
                Err(failure) if failure.exit == Exit::NotFound => continue,
                Err(failure) => return Checklist { list, error: Some(failure.why().to_owned()) },
            };
            list.exposures.extend(found.exposures.into_iter().filter(|entry| listed.insert((place(entry), entry.cause.clone()))));
            let gaps = &mut list.coverage.get_or_insert_default().gaps;
            for gap in found.coverage.into_iter().flat_map(|covered| covered.gaps) {
                if !gaps.iter().any(|known| known.text == gap.text) {
                    gaps.push(gap);
                }
            }
        }
        Checklist { list, error: None }
    }

    /// The entries whose value is in use, and not signed off.
    pub(super) fn open(&self) -> impl Iterator<Item = &v1::ExposedValue> {
        self.list.exposures.iter().filter(|entry| ["open", "known", "rotating"].contains(&entry.state.as_str()))
    }

    /// Each environment with open entries, and the login that knows them.
    pub(super) fn places(&self) -> BTreeSet<(&str, &str)> {
        self.open().map(|entry| (entry.environment.as_str(), login(entry))).collect()
    }

    /// Whether `--sign-off` can close something with this argument.
    pub(super) fn can_sign_off(&self, inventory: &v1::OffboardingInventory, selector: &str) -> bool {
        let selectors = &[selector.to_owned()];
        self.open().any(|entry| is_selected(entry, selectors)) || !accounts(inventory, selectors).is_empty()
    }

    pub(super) async fn sign_off(
        &self,
        client: &Client,
        inventory: &v1::OffboardingInventory,
        selectors: &[String],
        reason: &str,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        let entries: Vec<&v1::ExposedValue> = self.open().filter(|entry| is_selected(entry, selectors)).collect();
        for entry in entries {
            let item = place(entry);
            if entry.state == "known" {
                steps.push(Step::failed("sign-off", &item, "they have not left yet: run --revoke or --rotate first"));
                continue;
            }
            let v1::ExposedValue { environment, path, version, cause, .. } = entry.clone();
            let request =
                v1::SignOffExposureRequest { environment, path, version, causes: vec![cause], reason: reason.to_owned() };
            steps.push(Step::of(
                "sign-off",
                &item,
                client.exposures().sign_off(request).await.doing(|| format!("sign off {item}")),
            ));
        }
        for item in accounts(inventory, selectors) {
            let request = v1::SignOffAccountRequest {
                name: item.trim_start_matches("account:").to_owned(),
                principals: inventory.principals.clone(),
                reason: reason.to_owned(),
            };
            let answer = client.exposures().sign_off_account(request).await;
            steps.push(Step::of("sign-off", item, answer.doing(|| format!("sign off {item}"))));
        }
        steps
    }

    /// One step for each open secret.
    pub(super) async fn rotate(&self, session: &Session, client: &Client, name: &str) -> Vec<Step> {
        let mut steps: Vec<Step> = self.error.iter().map(|why| Step::failed("rotate", "secrets", why)).collect();
        let archived = self.list.coverage.iter().flat_map(|covered| &covered.gaps).filter(|gap| gap.kind == "archived");
        steps.extend(archived.map(|gap| Step::failed("rotate", "secrets in archived audit records", &gap.text)));
        let (mut started, mut refusals) = (BTreeSet::<String>::new(), BTreeMap::<String, String>::new());
        for (environment, principal) in self.places() {
            let request = v1::RotateNowRequest {
                environment: environment.to_owned(),
                seen_by: principal.to_owned(),
                replaceable_only: true,
                offboarding: true,
                reason: format!("offboarding of {name}"),
                ..Default::default()
            };
            match client.rotations().now(request).await.doing(|| format!("rotate secrets of {environment}")) {
                Ok(answer) => {
                    answer.warnings.iter().for_each(|warning| session.out.warn(warning));
                    started.extend(answer.paths.iter().map(|path| format!("{environment}:{path}")));
                    refusals.extend(answer.refused.into_iter().map(|one| (format!("{environment}:{}", one.path), one.why)));
                }
                Err(failure) => refusals.extend([(environment.to_owned(), format!("the request failed: {}", failure.why()))]),
            }
        }
        let secrets: BTreeMap<String, &v1::ExposedValue> = self.open().map(|entry| (place(entry), entry)).collect();
        steps.extend(secrets.iter().map(|(item, entry)| {
            let why = match (entry.manual_reason.as_str(), refusals.get(item).or(refusals.get(&entry.environment))) {
                _ if started.contains(item) || entry.state == "rotating" => return Step::done("rotate", item),
                ("", Some(why)) => why.clone(),
                ("", None) => "it changed meanwhile, or the request was full: run this again".to_owned(),
                (why, _) if why.contains("--propose") => why.to_owned(),
                (why, _) => format!("it is pinned or issued elsewhere ({why}): replace it by hand, or use --sign-off"),
            };
            Step::failed("rotate", item, why)
        }));
        steps
    }
}

fn login(entry: &v1::ExposedValue) -> &str {
    entry.cause.split_once(':').map_or("", |(_, principal)| principal)
}

fn is_selected(entry: &v1::ExposedValue, selectors: &[String]) -> bool {
    selectors.contains(&place(entry)) || (entry.state != "rotating" && selectors.iter().any(|text| text == ALL_SECRETS))
}

fn accounts<'a>(inventory: &'a v1::OffboardingInventory, selectors: &[String]) -> Vec<&'a str> {
    let selected = inventory.items.iter().filter(|item| item.kind == "account" && super::is_among(item, selectors));
    selected.map(|item| item.id.as_str()).collect()
}
