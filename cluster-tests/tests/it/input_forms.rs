//! Paths, files and commands in the forms that users bring from other tools.

use crate::command_line::CliFixture;

#[tokio::test(flavor = "multi_thread")]
async fn forms_from_other_tools_work_or_are_explained() {
    let cli = CliFixture::start(1).await;
    let run = |arguments: &[&str]| match arguments {
        ["policy" | "user", ..] => cli.code_and_output(arguments),
        _ => cli.code_and_output(&[arguments, &["-e", "development"]].concat()),
    };
    let succeeds = |arguments: &[&str]| {
        let (code, printed) = run(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {printed}");
        printed
    };
    let file = |name: &str, text: &str| {
        std::fs::write(cli.file(name), text).unwrap();
        cli.file(name).display().to_string()
    };

    // A leading slash, as in AWS Parameter Store.
    succeeds(&["import", &file("store.json", r#"{"/db/password": "x"}"#), "--prefix", "/shop"]);
    assert_eq!(cli.stdout_of(&["get", "development:/shop/db/password", "-o", "raw"]), "x");
    succeeds(&["secret", "copy", "/shop/db/password", "/shop/db/copy"]);
    assert!(succeeds(&["ls", "/shop", "-r"]).contains("shop/db/copy"));
    assert!(succeeds(&["ls", "/"]).contains("shop"));
    assert_eq!(run(&["export", "--prefix", "/"]).0, Some(2), "an unset variable must not export everything");
    assert_eq!(run(&["import", &file("twice.json", r#"{"/a": "1", "a": "2"}"#), "--overwrite"]).0, Some(2));

    let printed = succeeds(&["import", &file("app.env", "NODE_OPTIONS=-x\nPASSWORD=# ask ops\n"), "--prefix", "app"]);
    assert!(printed.contains("line 2 starts with `#`") && !printed.contains("ask ops"), "{printed}");
    assert!(succeeds(&["export", "--prefix", "app", "--variables"]).contains("1 secret"), "NODE_OPTIONS is left out");

    let umlaut = file("umlaut.env", "GRÖSSE=1\n");
    for arguments in [&["get", "größe"][..], &["import", &umlaut], &["policy", "get", "größe"], &["user", "get", "jörg"]] {
        let (code, printed) = run(arguments);
        assert!(code == Some(2) && (printed.contains("ASCII") || printed.contains("a-z")), "{arguments:?}: {printed}");
    }

    // A command without its subcommand prints the help, even though HOLDFAST_CONFIG and HOLDFAST_ENV are set.
    for arguments in [&[][..], &["secret"], &["alert", "sink"]] {
        let printed = cli.command(arguments).env("HOLDFAST_ENV", "development").output().unwrap().stderr;
        assert!(String::from_utf8_lossy(&printed).contains("\nCommands:"), "{arguments:?}");
    }

    let calendar = succeeds(&["rotate", "status", "--ics"]);
    assert!(calendar.contains("\r\nBEGIN:VTIMEZONE\r\n"), "a calendar needs a component: {calendar}");
}
