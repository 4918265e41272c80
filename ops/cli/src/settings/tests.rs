//! Which source gives each setting.

use super::{client::read_pem, *};

fn session(globals: Globals, variables: &[(&str, &str)]) -> Result<Session, Failure> {
    let known: Vec<_> = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Session::new(globals, &move |name| known.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone()))
}

fn write(folder: &tempfile::TempDir, name: &str, text: &str) -> PathBuf {
    let path = folder.path().join(name);
    crate::secret_file::write_private(&path, text.as_bytes()).unwrap();
    path
}

#[test]
fn a_flag_wins_over_the_profile_and_the_profile_over_the_default() {
    let folder = tempfile::tempdir().unwrap();
    let profile =
        write(&folder, "client.toml", "addr = ['https://a:1', 'https://b:1']\nenvironment = 'staging'\nca_file = 'ca.pem'");
    let from_profile = session(Globals { profile_file: Some(profile.clone()), ..Globals::default() }, &[]).unwrap();
    assert_eq!(from_profile.addresses, ["https://a:1", "https://b:1"]);
    assert_eq!(from_profile.environment().unwrap(), "staging");
    assert_eq!(from_profile.ca_file, Some(folder.path().join("ca.pem")));

    let globals = Globals { profile_file: Some(profile), addr: vec!["https://c:1".into()], ..Globals::default() };
    assert_eq!(session(globals, &[]).unwrap().addresses, ["https://c:1"]);
    let plain = session(Globals::default(), &[]).unwrap();
    assert_eq!(plain.addresses, [ADDRESS_DEFAULT]);
    assert!(plain.environment().is_err());
}

#[test]
fn a_kits_settings_go_on_working_without_the_first_token_and_lead_to_its_setup_code() {
    let folder = tempfile::tempdir().unwrap();
    let profile = write(&folder, "client.toml", "addr = ['https://a:1']\ntoken_file = 'root-token'");
    let of_kit = || session(Globals { profile_file: Some(profile.clone()), ..Globals::default() }, &[]).unwrap();
    assert!(of_kit().token.is_none() && of_kit().setup_code_file.is_none());
    write(&folder, "root-token", "hf_root");
    write(&folder, "setup-code", "00");
    assert_eq!(of_kit().token.unwrap().expose(), "hf_root");
    assert_eq!(of_kit().setup_code_file, Some(folder.path().join("setup-code")));
}

#[test]
fn a_link_to_a_kits_profile_finds_the_kits_files() {
    let kit = tempfile::tempdir().unwrap();
    let home = tempfile::tempdir().unwrap();
    let ca = write(&kit, "ca.pem", "-");
    let link = home.path().join("client.toml");
    let profile = write(&kit, "client.toml", "ca_file = 'ca.pem'\ntoken_file = 'root-token'");
    std::os::unix::fs::symlink(profile, &link).unwrap();
    let session = session(Globals { profile_file: Some(link), ..Globals::default() }, &[]).unwrap();
    assert_eq!(session.ca_file.unwrap(), ca.canonicalize().unwrap());
    assert!(session.token.is_none(), "a token file that is nowhere is no fault");
}

#[test]
fn a_profile_is_the_same_however_it_was_written_again() {
    let folder = tempfile::tempdir().unwrap();
    let text = "# the shop\naddr = [\n'https://a:1',\n'https://b:1'\n]\nenvironment = \"staging\"\nca_file = 'é/ca.pem'\n";
    for bytes in proto_text::samples::variants(text) {
        let profile = folder.path().join("client.toml");
        std::fs::write(&profile, &bytes).unwrap();
        let session = session(Globals { profile_file: Some(profile), ..Globals::default() }, &[]);
        let session = session.unwrap_or_else(|failure| panic!("{:?}: {failure}", String::from_utf8_lossy(&bytes)));
        assert_eq!(session.addresses, ["https://a:1", "https://b:1"]);
        assert_eq!(session.environment().unwrap(), "staging");
        assert_eq!(session.ca_file, Some(folder.path().join("é/ca.pem")));
    }
}

#[test]
fn a_certificate_is_the_same_however_it_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let text = "-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n";
    for bytes in ["\n", "\r\n", "\r"].iter().flat_map(|end| proto_text::samples::encodings(&text.replace('\n', end))) {
        let file = folder.path().join("ca.pem");
        std::fs::write(&file, bytes).unwrap();
        assert_eq!(read_pem(&file).unwrap_or_else(|failure| panic!("{failure}")), text.as_bytes());
    }
}

#[test]
fn a_misspelt_setting_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let profile = write(&folder, "client.toml", "adress = ['https://a:1']");
    let failure = session(Globals { profile_file: Some(profile), ..Globals::default() }, &[]).err().unwrap();
    assert!(failure.to_string().contains("adress is unknown here"), "{failure}");
}

#[test]
fn addresses_are_taken_as_people_write_them_and_as_tables_show_them() {
    for (text, expected) in [
        ("addr = 'https://a:1'", vec!["https://a:1"]),
        ("addr = 'https://a:1, https://b:1'", vec!["https://a:1", "https://b:1"]),
        ("addr = ['10.0.0.1:7100']", vec!["https://10.0.0.1:7100"]),
        ("addr = [' https://a:1 ', 'b:1']", vec!["https://a:1", "https://b:1"]),
        ("addr = 'https://a:1, b:1,'", vec!["https://a:1", "https://b:1"]),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let profile = Some(write(&folder, "client.toml", text));
        assert_eq!(session(Globals { profile_file: profile, ..Globals::default() }, &[]).unwrap().addresses, expected);
    }
}

#[test]
fn an_environment_is_the_same_with_blanks_around_it_and_an_empty_one_is_none() {
    let named = |name: &str| session(Globals { environment: Some(name.into()), ..Globals::default() }, &[]).unwrap();
    assert_eq!(named("staging\r").environment().unwrap(), "staging");
    assert!(named("").environment().unwrap_err().to_string().contains("the profile is empty"));
}

#[test]
fn advice_for_an_invalid_token_names_its_source() {
    let folder = tempfile::tempdir().unwrap();
    let state = ("XDG_STATE_HOME", folder.path().to_str().unwrap());
    let advice = |variables: &[(&str, &str)]| session(Globals::default(), variables).unwrap().token_advice();
    assert!(advice(&[]).contains("no token was given: `holdfast login`"));
    assert!(advice(&[("HOLDFAST_TOKEN", "hf_a")]).contains("the token of HOLDFAST_TOKEN"));
    session(Globals::default(), &[state]).unwrap().save_login("hf_a").unwrap();
    assert!(advice(&[state]).contains("the login has expired or was revoked: run `holdfast login` again"));
}

#[test]
fn the_token_comes_from_the_nearest_place() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("holdfast")).unwrap();
    write(&folder, "holdfast/token", "hf_kept\n");
    let flag = write(&folder, "flag", "hf_flag");
    let state = ("XDG_STATE_HOME", folder.path().to_str().unwrap());
    let text = |globals: Globals, variables: &[(&str, &str)]| {
        session(globals, variables).unwrap().token.map(|token| token.expose().to_owned())
    };
    let with_flag = Globals { token_file: Some(flag.clone()), ..Globals::default() };
    assert_eq!(text(with_flag, &[("HOLDFAST_TOKEN", "hf_variable")]).as_deref(), Some("hf_flag"));
    assert_eq!(text(Globals::default(), &[state, ("HOLDFAST_TOKEN", "hf_variable")]).as_deref(), Some("hf_variable"));
    let file = ("HOLDFAST_TOKEN_FILE", flag.to_str().unwrap());
    assert_eq!(text(Globals::default(), &[state, file]).as_deref(), Some("hf_flag"));
    assert_eq!(text(Globals::default(), &[state]).as_deref(), Some("hf_kept"));
    assert_eq!(text(Globals::default(), &[]), None);
    let shadow = |variables: &[(&str, &str)]| session(Globals::default(), variables).unwrap().token_variable;
    assert_eq!(shadow(&[state, file]), Some("HOLDFAST_TOKEN_FILE"), "a login would be kept and not used");
    assert_eq!(shadow(&[state, ("HOLDFAST_TOKEN", "")]), None);
}
