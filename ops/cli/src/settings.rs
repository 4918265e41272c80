//! Where the cluster is and who asks: the command line, then the environment, then the profile file.

mod bare;
mod connection;
mod credentials;
mod profile;
mod remembered;
mod timelines;

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use clap::{
    Args,
    builder::{EnumValueParser, FalseyValueParser, StringValueParser},
};
use proto_client::{Client, ClientConfig, Identity, Token};
use proto_text::with_unix_line_ends;
use zeroize::Zeroizing;

pub(crate) use self::{
    bare::Bare,
    connection::{Connection, cache_home, state_home},
    credentials::GRANTS_FOLDER,
};
use self::{
    credentials::{TOKEN_VARIABLES, TokenFrom, login_file, login_name, read_token, token, write_private},
    profile::{profile, with_scheme},
};
use crate::{
    exit::Failure,
    input,
    output::{self, Format, Output},
};

const ADDRESS_DEFAULT: &str = "https://127.0.0.1:7100";

/// The flags that every command takes.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Globals {
    /// Nodes of the cluster, separated by commas [default: https://127.0.0.1:7100].
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_ADDR",
        hide_env_values = true,
        value_delimiter = ',',
        value_name = "URL",
        help_heading = "Connection"
    )]
    pub(crate) addr: Vec<String>,

    /// CA certificates (PEM) for verifying the nodes [default: the system's trust store].
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CA_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) ca_file: Option<PathBuf>,

    /// File that holds the token. Otherwise the token comes from HOLDFAST_TOKEN, HOLDFAST_TOKEN_FILE, the last login, the profile, or
    /// $XDG_STATE_HOME/holdfast/token. A token is never an argument.
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    pub(crate) token_file: Option<PathBuf>,

    /// The client's own certificate (PEM), for `login --certificate`.
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CERT_FILE",
        hide_env_values = true,
        value_name = "FILE",
        requires = "key_file",
        help_heading = "Connection"
    )]
    pub(crate) cert_file: Option<PathBuf>,

    /// The private key of the client certificate (PEM).
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_KEY_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) key_file: Option<PathBuf>,

    /// TOML file with addr, ca_file, token_file, environment, as `holdfastd dev` writes it.
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CONFIG",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) profile_file: Option<PathBuf>,

    /// Time limit for one request, including retries [default: 10s, or 1h to save or prune snapshots].
    #[arg(long, global = true, env = "HOLDFAST_TIMEOUT", hide_env_values = true, value_name = "DURATION",
          value_parser = Bare(output::time::parse_duration), help_heading = "Connection")]
    pub(crate) timeout: Option<Duration>,

    /// The environment: development, staging, production …
    #[arg(
        short = 'e',
        long = "env",
        global = true,
        env = "HOLDFAST_ENV",
        hide_env_values = true,
        value_name = "NAME",
        value_parser = Bare(StringValueParser::new()),
        help_heading = "Connection"
    )]
    pub(crate) environment: Option<String>,

    /// Output format (default: a table on a terminal).
    #[arg(
        short,
        long,
        global = true,
        env = "HOLDFAST_OUTPUT",
        hide_env_values = true,
        value_name = "FORMAT",
        value_parser = Bare(EnumValueParser::<Format>::new()),
        help_heading = "Output"
    )]
    pub(crate) output: Option<Format>,

    /// Print only the result.
    #[arg(short, long, global = true, help_heading = "Output")]
    pub(crate) quiet: bool,

    /// Disable colors.
    #[arg(long, global = true, help_heading = "Output")]
    pub(crate) no_color: bool,

    /// Skip confirmation prompts.
    #[arg(long, global = true, env = "HOLDFAST_YES", hide_env_values = true,
          value_parser = Bare(FalseyValueParser::new()), help_heading = "Output")]
    pub(crate) yes: bool,
}

/// Everything a command needs besides its own arguments.
#[derive(Clone)]
pub(crate) struct Session {
    /// What flags and variables said, before the profile filled in the rest.
    given: Globals,
    pub(crate) out: Output,
    pub(crate) yes: bool,
    pub(crate) addresses: Vec<String>,
    /// Whether a setting names the addresses. Otherwise they are the default.
    has_address: bool,
    environment: Option<String>,
    has_used_environment: Arc<AtomicBool>,
    ca_file: Option<PathBuf>,
    certificate: Option<(PathBuf, PathBuf)>,
    /// The name in the nodes' certificates, where it is not the host of the address.
    pub(crate) server_name: Option<String>,
    token: Option<Token>,
    /// Where that token came from.
    token_from: TokenFrom,
    /// The setup code of the kit that the profile is from, where it has one.
    pub(crate) setup_code_file: Option<PathBuf>,
    /// Where the token of a login to this cluster is kept.
    login_file: Option<PathBuf>,
    /// The variable that counts before what a login keeps, where one is set.
    pub(crate) token_variable: Option<&'static str>,
    /// How long one call may take.
    pub(crate) timeout: Duration,
}

/// How long one call may take where nothing else is said.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The same for work that grows with the stored data, once a node has accepted it.
const LONG_TIMEOUT: Duration = Duration::from_secs(3600);

/// Reads a variable of the environment; a test gives its own.
pub(crate) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A variable of this process's environment, without quotes around it.
pub(crate) fn variable(name: &str) -> Option<String> {
    Some(storage_backup::bare_value(&std::env::var(name).ok()?).to_owned())
}

impl Session {
    /// Puts the settings together. Opens no connection.
    pub(crate) fn new(globals: Globals, variables: Variables<'_>) -> Result<Session, Failure> {
        let given = globals.clone();
        let out = Output::new(globals.output, globals.quiet);
        let mut profile = profile(globals.profile_file.as_deref(), variables)?;
        let default = || vec![ADDRESS_DEFAULT.to_owned()];
        let chosen = [globals.addr, profile.addr.list()].into_iter().find(|addresses| !addresses.is_empty());
        let has_address = chosen.is_some();
        let mut addresses = chosen.unwrap_or_else(default);
        // A comma behind the last address makes an empty one.
        if addresses.iter().any(|address| !address.trim().is_empty()) {
            addresses.retain(|address| !address.trim().is_empty());
        }
        let addresses: Vec<String> = addresses.iter().map(|address| with_scheme(address)).collect();
        // A remembered CA file must not replace the system's trust store for other servers.
        let is_chosen = |known: &String| addresses.iter().any(|address| remembered::is_same(address, known));
        if profile.is_from_login && !profile.addresses().iter().any(is_chosen) {
            (profile.ca_file, profile.server_name) = (None, None);
        }
        let login_file = login_file(&addresses, variables);
        let kept = login_file.clone().filter(|file| file.is_file());
        let (token, token_from) = token(globals.token_file, kept, profile.token_file, variables, &out)?;
        Ok(Session {
            given,
            out,
            yes: globals.yes,
            addresses,
            has_address,
            // No name has blanks at its ends. A variable from a file with line ends of Windows has a carriage return there.
            environment: globals.environment.or(profile.environment).map(|name| name.trim().to_owned()),
            has_used_environment: Arc::default(),
            ca_file: globals.ca_file.or(profile.ca_file),
            certificate: globals.cert_file.zip(globals.key_file),
            server_name: profile.server_name,
            token,
            token_from,
            setup_code_file: profile.setup_code_file,
            login_file,
            token_variable: TOKEN_VARIABLES.into_iter().find(|name| variables(name).is_some_and(|text| !text.is_empty())),
            timeout: globals.timeout.unwrap_or(TIMEOUT),
        })
    }

    /// For commands that need no settings of a cluster: only how to print counts, and how long to wait.
    pub(crate) fn offline(globals: &Globals) -> Session {
        Session {
            given: globals.clone(),
            out: Output::new(globals.output, globals.quiet),
            yes: globals.yes,
            addresses: Vec::new(),
            has_address: false,
            environment: None,
            has_used_environment: Arc::default(),
            ca_file: None,
            certificate: None,
            server_name: None,
            token: None,
            token_from: TokenFrom::Nowhere,
            setup_code_file: None,
            login_file: None,
            token_variable: None,
            timeout: globals.timeout.unwrap_or(TIMEOUT),
        }
    }

    /// What helps when the cluster does not take the token in use.
    pub(crate) fn token_advice(&self) -> String {
        self.token_from.advice()
    }

    /// A client for the cluster.
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        if !self.has_address && self.ca_file.is_none() {
            let next = "run `holdfast login URL`, or set HOLDFAST_CONFIG to the client.toml that `holdfastd dev` or `holdfastd kit` wrote";
            return Err(Failure::usage("cannot use the connection settings", "no server is configured", next));
        }
        self.client_of(&self.addresses).await
    }

    /// A client for calls whose work grows with the stored data.
    pub(crate) async fn client_for_long_calls(&self) -> Result<Client, Failure> {
        let client = self.client().await?;
        Ok(if self.has_own_timeout() { client } else { client.with_attempt_timeout(LONG_TIMEOUT) })
    }

    /// A client of other nodes than the settings name, with everything else as they say.
    pub(crate) async fn client_of(&self, addresses: &[String]) -> Result<Client, Failure> {
        let mut config = ClientConfig::new(addresses.iter().cloned());
        config.token.clone_from(&self.token);
        config.timeout = self.timeout;
        config.server_name.clone_from(&self.server_name);
        config.ca_pem = self.authority()?;
        if let Some((certificate, key)) = &self.certificate {
            config.identity = Some(Identity { certificate_pem: pem(certificate)?, key_pem: Zeroizing::new(pem(key)?) });
        }
        let out = self.out.clone();
        let cluster = config.ca_pem.clone().unwrap_or_else(|| self.login_name().into_bytes());
        let known = timelines::known(state_home().as_deref(), &cluster);
        Ok(Client::connect(config).await?.with_timelines(known).with_warning_handler(move |warning| out.warn(warning)))
    }

    /// The cluster's addresses as a file name.
    fn login_name(&self) -> String {
        login_name(&self.addresses)
    }

    /// Whom the settings trust, as PEM.
    pub(crate) fn authority(&self) -> Result<Option<Vec<u8>>, Failure> {
        self.ca_file.as_deref().map(pem).transpose()
    }

    /// Keeps the token of a login to this cluster, instead of the one before; where it is kept.
    pub(crate) fn keep_login(&self, text: &str) -> Result<PathBuf, Failure> {
        let path = self.login_file.clone().ok_or_else(|| {
            let why = "neither XDG_STATE_HOME nor HOME is set";
            Failure::usage("there is no place to store the token", why, "give --out FILE, or -o raw to print it")
        })?;
        let failed = |error: std::io::Error| Failure::io(format!("cannot store the token in {}", path.display()), &error);
        if let Some(folder) = path.parent() {
            std::os::unix::fs::DirBuilderExt::mode(std::fs::DirBuilder::new().recursive(true), 0o700)
                .create(folder)
                .map_err(failed)?;
        }
        // Written aside and moved: who reads meanwhile has the old one or the new one, and nobody else reads either.
        let aside = path.with_extension(format!("new-{}", std::process::id()));
        write_private(&aside, text).and_then(|()| std::fs::rename(&aside, &path)).map_err(failed)?;
        Ok(path)
    }

    /// The token of the last login to this cluster, and where it is kept.
    pub(crate) fn kept_login(&self) -> Result<(PathBuf, Token), Failure> {
        let kept = self.login_file.clone().filter(|path| path.is_file());
        let path = kept.ok_or_else(|| {
            Failure::usage("nobody is logged in", "no login token is stored for this cluster", "run `holdfast login` first")
        })?;
        let token = read_token(&path, &self.out)?;
        Ok((path, token))
    }

    /// Whether the command has asked for its environment.
    pub(crate) fn has_used_environment(&self) -> bool {
        self.has_used_environment.load(Ordering::Relaxed)
    }

    /// For commands about the whole cluster: the environment of -e or HOLDFAST_ENV, or an empty name. That of a profile does not narrow them.
    pub(crate) fn narrowing_environment(&self) -> Result<String, Failure> {
        self.given_environment().map_or(Ok(String::new()), |_| self.environment())
    }

    /// The environment that the command is about.
    pub(crate) fn environment(&self) -> Result<String, Failure> {
        self.has_used_environment.store(true, Ordering::Relaxed);
        let named = self.environment.clone().filter(|name| !name.is_empty());
        named.ok_or_else(|| {
            let is_empty = self.environment.is_some();
            Failure::usage(
                "no environment is named",
                if is_empty {
                    "the environment name in -e or the profile is empty"
                } else {
                    "every secret belongs to an environment"
                },
                "give -e NAME, or set HOLDFAST_ENV; `holdfast env list` shows them",
            )
        })
    }
}

/// Certificates or a key, as they are: PEM is text, however it was saved.
fn pem(path: &Path) -> Result<Vec<u8>, Failure> {
    input::text_of(path).map(|text| with_unix_line_ends(&text).into_bytes())
}

/// `$XDG_…_HOME/holdfast`, or below the home directory where it is not set.
fn home(variables: Variables<'_>, name: &str, below_home: &str) -> Option<PathBuf> {
    let set = variables(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let base = set.or_else(|| variables("HOME").filter(|home| !home.is_empty()).map(|home| Path::new(&home).join(below_home)))?;
    Some(base.join("holdfast"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(globals: Globals, variables: &[(&str, &str)]) -> Result<Session, Failure> {
        let known: Vec<_> = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Session::new(globals, &move |name| known.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone()))
    }

    fn write(folder: &tempfile::TempDir, name: &str, text: &str) -> PathBuf {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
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
        let (kit, home) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (ca, link) = (write(&kit, "ca.pem", "-"), home.path().join("client.toml"));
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
        for bytes in proto_text::samples::rewritten(text) {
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
        for bytes in ["\n", "\r\n", "\r"].iter().flat_map(|end| proto_text::samples::saved(&text.replace('\n', end))) {
            let file = folder.path().join("ca.pem");
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(pem(&file).unwrap_or_else(|failure| panic!("{failure}")), text.as_bytes());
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
    fn a_token_that_does_not_count_is_told_by_where_it_came_from() {
        let folder = tempfile::tempdir().unwrap();
        let state = ("XDG_STATE_HOME", folder.path().to_str().unwrap());
        let advice = |variables: &[(&str, &str)]| session(Globals::default(), variables).unwrap().token_advice();
        assert!(advice(&[]).contains("no token was given: `holdfast login`"));
        assert!(advice(&[("HOLDFAST_TOKEN", "hf_a")]).contains("the token of HOLDFAST_TOKEN"));
        session(Globals::default(), &[state]).unwrap().keep_login("hf_a").unwrap();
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
}
