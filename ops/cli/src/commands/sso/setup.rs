//! `holdfast sso setup`: configures the provider, maps its groups, and links the caller's two logins.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use proto_client::v1;
use tonic::Code;

use super::{
    Mount, groups,
    link::{Link, LinkOptions},
    to_json,
};
use crate::{
    commands::issuer::parse_claim as pair,
    exit::{ErrorContext, Failure},
    input,
    output::time,
    risk::{self, Risk},
    settings::Session,
};

const FAILED: &str = "cannot set up single sign-on";

#[derive(Args)]
pub(crate) struct Setup {
    /// The provider's issuer URL.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The client's id at the provider. You are asked for its secret.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// File that holds the client secret, or - for standard input.
    #[arg(long, value_name = "FILE")]
    client_secret_file: Option<String>,
    /// Add these policies, separated by commas, to the provider's group of this name.
    #[arg(long = "group", value_name = "NAME=POLICIES", value_parser = pair)]
    groups: Vec<(String, String)>,
    /// Admit only accounts with this claim. Repeat a claim to accept any of several values.
    #[arg(long = "require-claim", value_name = "CLAIM=VALUE")]
    required_claims: Vec<String>,
    /// A claim that proves a second factor; one match is enough (default: amr=mfa).
    #[arg(long = "mfa-claim", value_name = "CLAIM=VALUE")]
    mfa_claims: Vec<String>,
    /// Policies for everyone who logs in (default: none).
    #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
    policies: Vec<String>,
    /// Accept that every account at the provider gets those policies, because no claim is required.
    #[arg(long)]
    allow_any_account: bool,
    /// The scopes to ask for (default: profile and email, and groups if the provider offers it).
    #[arg(long = "scope", value_name = "SCOPE", value_delimiter = ',')]
    scopes: Vec<String>,
    /// The claim that lists a person's groups (default: groups).
    #[arg(long, value_name = "CLAIM")]
    groups_claim: Option<String>,
    /// The claim that identifies an account, and never changes (default: sub).
    #[arg(long, value_name = "CLAIM")]
    user_claim: Option<String>,
    /// How long a login lasts (default: 8h).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
    /// How long a login lasts with renewals (default: 24h).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
    /// The CA certificates of the provider, as PEM (default: those that the nodes trust).
    #[arg(long, value_name = "FILE")]
    provider_ca_file: Option<PathBuf>,
    /// Remove what this flag has set.
    #[arg(long, value_name = "FLAG", value_enum, value_delimiter = ',')]
    unset: Vec<Unset>,
    #[command(flatten)]
    mount: Mount,
    /// Do not link your local user with your account at the provider.
    #[arg(long, conflicts_with_all = ["account", "no_browser", "callback_port"])]
    no_link: bool,
    #[command(flatten)]
    link: LinkOptions,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Unset {
    RequireClaim,
    MfaClaim,
    Policy,
    Scope,
    GroupsClaim,
    ProviderCaFile,
}

impl Setup {
    pub(super) async fn run(&self, session: &Session) -> Result<(), Failure> {
        let mount = self.mount.path();
        let mut request = self.request()?;
        let client = session.client().await?;
        let present = match client.sso().get(self.mount.request()).await {
            Err(error) if error.code == Code::NotFound => v1::SsoProvider::default(),
            found => found.context(|| "set up single sign-on".to_owned())?,
        };
        self.check(session, &request, &present)?;
        request.client_secret = self.client_secret(&request)?;
        let address = session.addresses.first().map(|address| address.trim_start_matches("https://").trim_end_matches('/'));
        let server = format!("https://{}", address.unwrap_or_default());
        if !present.enabled {
            // The cluster may have no public URL.
            request.redirect_uris.push(format!("{server}/ui/"));
        }
        // Someone who only maps another group, or renews the secret, expects no login.
        let link = if !self.no_link && (self.link.is_given() || !present.enabled) {
            Link::prepare(&client, mount, &self.link, self.link.is_given()).await?
        } else {
            None
        };

        let provider = client.sso().configure(request).await.context(|| "set up single sign-on".to_owned())?;
        let mut lines = vec![format!("single sign-on is set up at {mount}")];
        for (name, policies) in &self.groups {
            let group = groups::add_policies(&client, mount, name, policies).await?;
            lines.push(format!("members of {name} get {}", group.policies.join(", ")));
        }
        let choice = if mount == "oidc" { String::new() } else { format!(" --method oidc --mount {mount}") };
        lines.push(format!("colleagues log in with `holdfast login {server}{choice}`"));
        session.out.done(&to_json(&provider), &lines.join("\n"))?;
        if let Some(link) = link {
            link.complete(session, &client).await?;
            session.out.note(&link.summary());
        }
        Ok(())
    }

    /// The request, still without the client secret.
    fn request(&self) -> Result<v1::ConfigureSsoRequest, Failure> {
        // The server would take an empty text for an omitted or removed setting.
        let texts = [&self.url, &self.client_id, &self.groups_claim, &self.user_claim].into_iter().flatten();
        if texts.chain(&self.policies).chain(&self.scopes).any(|text| text.trim().is_empty()) {
            let hint = "check your variables; to remove a setting, use --unset";
            return Err(Failure::usage(FAILED, "the value of a flag is empty", hint));
        }
        let list = |flag: Unset, items: &[String]| {
            self.or_unset(flag, (!items.is_empty()).then(|| v1::TextList { items: items.to_vec() }))
        };
        let ca_pem = self.provider_ca_file.as_deref().map(input::read_pem).transpose()?.map(|pem| pem.to_string());
        Ok(v1::ConfigureSsoRequest {
            mount: self.mount.path().to_owned(),
            url: self.url.clone().unwrap_or_default(),
            client_id: self.client_id.clone().unwrap_or_default(),
            ca_pem: self.or_unset(Unset::ProviderCaFile, ca_pem)?,
            user_claim: self.user_claim.clone().unwrap_or_default(),
            groups_claim: self.or_unset(Unset::GroupsClaim, self.groups_claim.clone())?,
            scopes: list(Unset::Scope, &self.scopes)?,
            required_claims: list(Unset::RequireClaim, &self.required_claims)?,
            mfa_claims: list(Unset::MfaClaim, &self.mfa_claims)?,
            policies: list(Unset::Policy, &self.policies)?,
            allow_any_account: self.allow_any_account,
            ttl_ms: self.ttl.unwrap_or(0),
            ttl_ms_max: self.max_ttl.unwrap_or(0),
            ..Default::default()
        })
    }

    /// The flag's value, or an empty one if `--unset` names the flag.
    fn or_unset<T: Default>(&self, flag: Unset, value: Option<T>) -> Result<Option<T>, Failure> {
        match value {
            value if !self.unset.contains(&flag) => Ok(value),
            None => Ok(Some(T::default())),
            Some(_) => Err(Failure::usage(FAILED, "--unset names a flag that is also given", "omit one of them")),
        }
    }

    /// Stops a mistake before the user is asked for anything.
    fn check(&self, session: &Session, request: &v1::ConfigureSsoRequest, present: &v1::SsoProvider) -> Result<(), Failure> {
        if present.client_id.is_empty() && (self.url.is_none() || self.client_id.is_none()) {
            let why = format!("there is no provider at the mount {} yet", request.mount);
            return Err(Failure::usage(FAILED, why, "give --url and --client-id"));
        }
        let stored_claim = (!present.role.is_empty()).then_some(&present.groups_claim);
        if !self.groups.is_empty() && request.groups_claim.as_ref().or(stored_claim).is_some_and(String::is_empty) {
            return Err(Failure::usage(
                FAILED,
                "without a groups claim, nobody would be in a group",
                "add --groups-claim groups",
            ));
        }
        let differs = |given: Option<&String>, stored: &str| given.is_some_and(|given| given.trim() != stored.trim());
        let is_other_provider = differs(self.url.as_ref(), &present.url)
            || differs(self.client_id.as_ref(), &present.client_id)
            || differs(self.user_claim.as_ref(), &present.user_claim)
            || differs(request.ca_pem.as_ref(), &present.ca_pem);
        if present.enabled && is_other_provider {
            let text = format!(
                "This changes who can log in at {}, where {} is connected. People may be logged out, and may be unable to \
                 approve until a colleague confirms the change. To add a second provider instead, use --mount.",
                present.mount, present.url
            );
            risk::confirm(session, &Risk::Disruption(text))?;
        }
        Ok(())
    }

    /// Empty if the client stays as it is.
    fn client_secret(&self, request: &v1::ConfigureSsoRequest) -> Result<String, Failure> {
        let secret = match &self.client_secret_file {
            Some(file) => input::read_secret_line(file)?,
            None if self.url.is_none() && self.client_id.is_none() && request.ca_pem.is_none() => return Ok(String::new()),
            None => input::prompt_once("client secret").map_err(|failure| failure.hint("give --client-secret-file"))?,
        };
        if secret.trim().is_empty() {
            return Err(Failure::usage(FAILED, "the client secret is empty", "copy it from the provider"));
        }
        Ok(secret.to_string())
    }
}
