//! Who has read what, as the index of the journal tells it.

use crate::command_line::Desk;
use serde_json::{Value, json};

impl Desk {
    pub(crate) fn told(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.says(&[arguments, &["-o", "json"]].concat())).unwrap()
    }

    /// A token in this name, in a file; it may do this.
    pub(crate) fn token_of(&self, name: &str, allowed: &str) -> String {
        self.says(&["policy", "put", name, "--allow", allowed]);
        let file = self.file(name).display().to_string();
        self.says(&["token", "create", name, "--policy", name, "--out", &file]);
        file
    }
}

/// These members of each entry.
fn only(entries: &Value, members: &[&str]) -> Vec<Value> {
    let entries = entries.as_array().unwrap().iter();
    entries.map(|entry| members.iter().map(|member| entry[member].clone()).collect()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_read_a_secret_is_told_to_auditors_and_to_who_looks_after_it() {
    let desk = Desk::start(1).await;
    let [ana, eve, lead] = [
        desk.token_of("ana", "development:db/*:read"),
        desk.token_of("eve", "development:app/*:read"),
        desk.token_of("lead", "development:db/*:audit"),
    ];
    let place = ["-e", "development"];
    let read = |token: &str, path: &str| desk.exits(&[&["--token-file", token, "secret", "get", path][..], &place].concat()).0;
    let file = desk.file("value");
    for value in ["one", "two"] {
        std::fs::write(&file, value).unwrap();
        desk.says(&[&["secret", "put", "db/password", &format!("@{}", file.display())][..], &place].concat());
        assert_eq!((read(&ana, "db/password"), read(&ana, "db/password")), (Some(0), Some(0)));
    }
    assert_ne!(read(&eve, "db/password"), Some(0));
    // The secret goes on under another name, and so does what is known of it.
    desk.says(&[&["secret", "move", "db/password", "db/main"][..], &place].concat());
    assert_eq!(read(&ana, "db/main"), Some(0));

    let readers = desk.told(&[&["--token-file", &lead, "secret", "readers", "db/main"][..], &place].concat());
    assert_eq!(only(&readers["readers"], &["principal", "version", "count"]), [json!(["ana", 1, 2]), json!(["ana", 2, 3])]);
    for (token, path) in [(&ana, "db/main"), (&lead, "app/key")] {
        let (code, said) = desk.exits(&[&["--token-file", token, "secret", "readers", path][..], &place].concat());
        assert!(code != Some(0) && said.contains("audit"), "{said}");
    }
    let readers = desk.told(&[&["secret", "readers", "db/main"][..], &place].concat());
    assert_eq!(readers["refused"], json!([]), "whoever asks for readers in vain asks nothing of the secret");
    let seen = desk.told(&["audit", "seen", "ana", "--since", "1h"]);
    let expected = [json!(["development", "db/main", 1, 2]), json!(["development", "db/main", 2, 3])];
    assert_eq!(only(&seen["secrets"], &["environment", "path", "version", "count"]), expected);
    assert_eq!(desk.told(&["audit", "seen", "eve"])["secrets"], json!([]));
    let totals = desk.told(&["audit", "totals", "development:db"]);
    let expected = [json!(["db/main", 1, 0, 0]), json!(["db/password", 4, 3, 1])];
    assert_eq!(only(&totals["secrets"], &["path", "read", "changed", "refused"]), expected);

    let tokens = desk.told(&["token", "list"]);
    let find = |name: &str| tokens["tokens"].as_array().unwrap().iter().find(|token| token["principal"] == name).unwrap().clone();
    assert!(find("ana")["last_used"].is_string(), "{tokens}");
    let query = desk.told(&["audit", "query", "--accessor", find("eve")["accessor"].as_str().unwrap()]);
    let outcomes = only(&query["records"], &["actor", "outcome"]);
    assert!(outcomes.contains(&json!(["eve", "denied"])) && outcomes.iter().all(|record| record[0] == "eve"), "{query}");
}
