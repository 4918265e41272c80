//! Who has read which secret, according to the index of the journal (audit log).

use crate::command_line::CliFixture;
use serde_json::{Value, json};

impl CliFixture {
    pub(crate) fn json_output(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.stdout_of(&[arguments, &["-o", "json"]].concat())).unwrap()
    }

    /// Creates a token for the principal `name` with the rule `allowed`. Returns the path of the token file.
    pub(crate) fn token_of(&self, name: &str, allowed: &str) -> String {
        self.stdout_of(&["policy", "put", name, "--allow", allowed]);
        let file = self.file(name).display().to_string();
        self.stdout_of(&["token", "create", name, "--policy", name, "--out", &file]);
        file
    }
}

/// Projects each entry onto these members.
fn project(entries: &Value, members: &[&str]) -> Vec<Value> {
    let entries = entries.as_array().unwrap().iter();
    entries.map(|entry| members.iter().map(|member| entry[member].clone()).collect()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_readers_of_a_secret_are_shown_only_to_callers_with_the_audit_capability() {
    let cli = CliFixture::start(1).await;
    let [ana, eve, lead] = [
        cli.token_of("ana", "development:db/*:read"),
        cli.token_of("eve", "development:app/*:read"),
        cli.token_of("lead", "development:db/*:audit"),
    ];
    let environment = ["-e", "development"];
    let read = |token: &str, path: &str| {
        cli.code_and_output(&[&["--token-file", token, "secret", "get", path][..], &environment].concat()).0
    };
    let file = cli.file("value");
    for value in ["one", "two"] {
        std::fs::write(&file, value).unwrap();
        cli.stdout_of(&[&["secret", "put", "db/password", &format!("@{}", file.display())][..], &environment].concat());
        assert_eq!((read(&ana, "db/password"), read(&ana, "db/password")), (Some(0), Some(0)));
    }
    assert_ne!(read(&eve, "db/password"), Some(0));
    // The read history follows the secret when it is moved.
    cli.stdout_of(&[&["secret", "move", "db/password", "db/main"][..], &environment].concat());
    assert_eq!(read(&ana, "db/main"), Some(0));

    let readers = cli.json_output(&[&["--token-file", &lead, "secret", "readers", "db/main"][..], &environment].concat());
    assert_eq!(project(&readers["readers"], &["principal", "version", "count"]), [json!(["ana", 1, 2]), json!(["ana", 2, 3])]);
    for (token, path) in [(&ana, "db/main"), (&lead, "app/key")] {
        let (code, printed) =
            cli.code_and_output(&[&["--token-file", token, "secret", "readers", path][..], &environment].concat());
        assert!(code != Some(0) && printed.contains("audit"), "{printed}");
    }
    let readers = cli.json_output(&[&["secret", "readers", "db/main"][..], &environment].concat());
    assert_eq!(readers["refused"], json!([]), "a denied request for the readers is not a denied read of the secret");
    let seen = cli.json_output(&["audit", "seen", "ana", "--since", "1h"]);
    let expected = [json!(["development", "db/main", 1, 2]), json!(["development", "db/main", 2, 3])];
    assert_eq!(project(&seen["secrets"], &["environment", "path", "version", "count"]), expected);
    assert_eq!(cli.json_output(&["audit", "seen", "eve"])["secrets"], json!([]));
    let totals = cli.json_output(&["audit", "totals", "development:db"]);
    let expected = [json!(["db/main", 1, 0, 0]), json!(["db/password", 4, 3, 1])];
    assert_eq!(project(&totals["secrets"], &["path", "read", "changed", "refused"]), expected);

    let tokens = cli.json_output(&["token", "list"]);
    let find = |name: &str| tokens["tokens"].as_array().unwrap().iter().find(|token| token["principal"] == name).unwrap().clone();
    assert!(find("ana")["last_used"].is_string(), "{tokens}");
    let query = cli.json_output(&["audit", "query", "--accessor", find("eve")["accessor"].as_str().unwrap()]);
    let outcomes = project(&query["records"], &["actor", "outcome"]);
    assert!(outcomes.contains(&json!(["eve", "denied"])) && outcomes.iter().all(|record| record[0] == "eve"), "{query}");
}
