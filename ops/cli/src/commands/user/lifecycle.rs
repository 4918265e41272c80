//! `holdfast user end-date`, `user sign-out` and `user list --all`.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// Set when a person's access ends. They are then disabled, and their offboarding opens.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast user end-date ana 90d
  holdfast user end-date ana@example.org 2030-03-31T18:00
  holdfast user end-date ana never")]
pub(crate) struct EndDate {
    /// A user, or the email address or another name of a person who logs in through an identity provider.
    name: String,
    /// A time, a date (access lasts through that day), a duration from now, or never.
    #[arg(value_name = "WHEN", value_parser = parse_end_or_never)]
    ends_at_ms: u64,
}

/// Revoke all of a person's logins, with their child tokens and leases. They can log in again.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast user sign-out ana\n  holdfast user sign-out ana@example.org")]
pub(crate) struct SignOut {
    /// A user, or the email address or another name of a person who logs in through an identity provider.
    name: String,
}

impl EndDate {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let EndDate { name, ends_at_ms } = self;
        let client = session.client().await?;
        let (response, message) = if ends_at_ms == 0 {
            let request = v1::DeleteEndDateRequest { name: name.clone() };
            (client.lifecycle().delete_end_date(request).await, format!("{name} has no end date"))
        } else {
            let request = v1::SetEndDateRequest { name: name.clone(), ends_at_ms };
            (client.lifecycle().set_end_date(request).await, format!("the access of {name} ends at {}", time::local(ends_at_ms)))
        };
        let v1::LifecycleResponse { index, disabled } = response.context(|| format!("change the end date of {name}"))?;
        if disabled {
            session.out.warn(&format!(
                "{name} is still disabled: to admit them, run `holdfast user enable` or `holdfast entity enable`"
            ));
        }
        session.out.done(&json!({ "name": name, "ends": time::utc(ends_at_ms), "index": index }), &message)
    }
}

impl SignOut {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let SignOut { name } = self;
        let response = session.client().await?.lifecycle().sign_out(v1::SignOutRequest { name: name.clone() }).await;
        let v1::LifecycleResponse { index, disabled } = response.context(|| format!("sign {name} out"))?;
        let outlook = if disabled { "they are still disabled" } else { "they can log in again" };
        let message = format!("signed {name} out everywhere (record {index}); {outlook}");
        session.out.done(&json!({ "name": name, "index": index }), &message)
    }
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let client = session.client().await?;
    let mut people = Vec::new();
    let mut request = v1::ListPeopleRequest::default();
    let tracked_since_ms = loop {
        let page = client.lifecycle().list(request.clone()).await.context(|| "list the people".to_owned())?;
        people.extend(page.people);
        if page.next_cursor.is_empty() {
            break page.tracking_started_at_ms;
        }
        request.cursor = page.next_cursor;
    };
    // The server's pages are ordered by principal, which for a provider's login is an opaque subject.
    people.sort_by_cached_key(|person| shown_name(person).to_lowercase());
    let documents: Vec<Value> = people.iter().map(to_json).collect();
    session.out.show(&json!({ "people": documents, "activity_tracked_since": time::utc(tracked_since_ms) }), |out| {
        let row = |person: &v1::ListedPerson| {
            let name = shown_name(person).to_owned();
            let ends = time::local(person.ends_at_ms);
            [name, person.state.clone(), ends, time::local(person.last_active_at_ms), person.logins.join(", ")]
        };
        table::rows(out, &["PERSON", "STATE", "END DATE", "LAST ACTIVE", "LOGINS"], people.iter().map(row))
    })
}

fn shown_name(person: &v1::ListedPerson) -> &str {
    if person.display_name.is_empty() { &person.name } else { &person.display_name }
}

fn to_json(person: &v1::ListedPerson) -> Value {
    json!({
        "name": person.name,
        "display_name": person.display_name,
        "logins": person.logins,
        "entity": person.entity,
        "state": person.state,
        "ends": time::utc(person.ends_at_ms),
        "last_activity": time::utc(person.last_active_at_ms),
    })
}

/// 0 for `never`.
fn parse_end_or_never(text: &str) -> Result<u64, String> {
    if text.trim().eq_ignore_ascii_case("never") { Ok(0) } else { time::parse_end(text) }
}
