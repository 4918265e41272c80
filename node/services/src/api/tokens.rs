//! The `Tokens` gRPC service.

use crate::api::convert;
use crate::api::identity::check_ttl;
use crate::request::{Call, Committed, Reply, ServiceContext, served};
use node_core::engine::barrier::new_token;
use node_core::journal_index::{UsageSubject, last_uses};
use node_core::status::Refused;
use node_domain::command::TokenSpec;
use node_domain::identity::{IdentityCommand, TokenAttributes, VaultTokenSpec};
use node_domain::ids::{Accessor, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Creates, looks up, renews, lists and revokes tokens.
pub(crate) struct TokensService(pub(crate) Arc<ServiceContext>);

impl TokensService {
    async fn add_last_uses(&self, tokens: &mut [v1::Token]) {
        let subjects = tokens.iter().filter_map(|token| Accessor::parse(&token.accessor).ok()).map(UsageSubject::Token).collect();
        let created_ms = tokens.iter().map(|token| token.created_at_ms).min().unwrap_or_default();
        let uses = last_uses(&self.0, subjects, Stamp(created_ms * 1000)).await;
        tokens.iter_mut().zip(uses).for_each(|(token, last)| token.last_used_at_ms = convert::ms_or_zero(last));
    }
}

served! { tokens_server::Tokens for TokensService }

impl TokensService {
    async fn create(&self, call: Call<v1::CreateTokenRequest>) -> Reply<v1::CreateTokenResponse> {
        let text = new_token(self.0.barrier.entropy());
        create_token(&self.0, call, text, None).await
    }

    async fn lookup_self(&self, call: Call<v1::LookupSelfRequest>) -> Reply<v1::Token> {
        let (caller, message) = self.0.receive(call, Operation::TokenLookupSelf);
        let committed = self.0.submit(&caller, &message, Ok(Command::LookupSelf)).await?;
        let token = caller.token_for_reply(&committed.view)?;
        Ok(with_identity_policies(&committed, token))
    }

    async fn lookup(&self, call: Call<v1::LookupTokenRequest>) -> Reply<v1::Token> {
        let (caller, message) = self.0.receive(call, Operation::TokenLookup);
        let parse = || {
            let accessor = Accessor::parse(&message.accessor)?;
            Ok::<_, Rejection>(Command::Identity(Box::new(IdentityCommand::LookupToken { accessor })))
        };
        let committed = self.0.submit(&caller, &message, parse()).await?;
        let mut token = token_response(&committed, Accessor::parse(&message.accessor).ok())?;
        self.add_last_uses(std::slice::from_mut(&mut token)).await;
        Ok(token)
    }

    async fn renew(&self, call: Call<v1::RenewTokenRequest>) -> Reply<v1::Token> {
        renew_token(&self.0, call, |accessor, increment_ms| IdentityCommand::RenewToken { accessor, increment_ms }).await
    }

    async fn list(&self, call: Call<v1::ListTokensRequest>) -> Reply<v1::ListTokensResponse> {
        let (caller, message) = self.0.receive(call, Operation::TokenList);
        let committed = self.0.submit(&caller, &message, Ok(Command::ListTokens)).await?;
        let mut tokens: Vec<v1::Token> =
            committed.view.state.tokens().map(|token| convert::token_to_proto(&committed.view.state, token)).collect();
        self.add_last_uses(&mut tokens).await;
        Ok(v1::ListTokensResponse { tokens })
    }

    async fn revoke(&self, call: Call<v1::RevokeTokenRequest>) -> Reply<v1::RevokeTokenResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::TokenRevoke);
        let own_accessor = caller.meta.credential.as_ref().map(Accessor::from_hash).filter(|_| message.accessor.is_empty());
        let parse = || {
            let accessor = own_accessor.map_or_else(|| Accessor::parse(&message.accessor), Ok)?;
            Ok::<_, Rejection>(Command::RevokeToken { accessor })
        };
        let before = self.0.view();
        let command = parse();
        let token =
            if let Ok(Command::RevokeToken { accessor }) = &command { before.state.token_by_accessor(accessor) } else { None };
        let committed = self.0.submit(&caller, &message, command).await?;
        let leases_ended = token.map_or(0, |token| {
            super::rotation::warnings::count_revoked_leases(&before.state, &committed.view.state, &token.principal)
        });
        Ok(v1::RevokeTokenResponse { index: committed.index, leases_ended })
    }
}

/// A pseudo-policy that makes a new token share the caller's entity. No real policy can have this name.
const ENTITY_POLICIES: &str = "(entity)";

/// Creates a token. `text` is random, unless a caller with the `root` policy chose it. `attributes` are optional, and include the
/// metadata.
pub async fn create_token(
    services: &ServiceContext,
    call: Call<v1::CreateTokenRequest>,
    text: Zeroizing<String>,
    attributes: Option<TokenAttributes>,
) -> Reply<v1::CreateTokenResponse> {
    let (caller, message) = services.receive_change(call, Operation::TokenCreate);
    let hash = services.barrier.token_hash(&text);
    let parse = || {
        if message.wrap_ttl_ms > 0 {
            check_ttl(message.wrap_ttl_ms)?;
        }
        let principal = PrincipalName::parse(&message.principal)?;
        let (markers, policy_names): (Vec<String>, Vec<String>) =
            message.policies.iter().cloned().partition(|name| attributes.is_none() && name == ENTITY_POLICIES);
        let shared = markers
            .first()
            .map(|_| TokenAttributes { holder: Some(principal.clone()), ..TokenAttributes::new(Accessor::from_hash(&hash)) });
        let policies = convert::policies(&policy_names)?;
        let spec = TokenSpec {
            roles: convert::roles(&message.roles)?,
            renewal_ms: message.renewal_ms,
            ttl_ms_max: message.ttl_ms_max,
            uses_max: message.uses_max,
            networks: convert::networks(&message.networks)?,
            environments: convert::environments(&message.environments)?,
            orphan: message.orphan,
            ..TokenSpec::plain(hash, principal, policies, message.ttl_ms)
        };
        Ok::<_, Rejection>(match (attributes.or(shared), &message.scope) {
            (Some(_), Some(_)) => return Err(Rejection::invalid("a read-only, names-only or use-only token takes no policy")),
            (None, Some(scope)) => {
                let scope = convert::token_scope(scope)?.encode();
                Command::Identity(Box::new(IdentityCommand::CreateScopedToken { spec: Box::new(spec), scope }))
            }
            (Some(attributes), None) => {
                Command::Identity(Box::new(IdentityCommand::CreateToken(Box::new(VaultTokenSpec { spec, note: attributes }))))
            }
            (None, None) => Command::CreateToken(Box::new(spec)),
        })
    };
    let committed = services.submit(&caller, &message, parse()).await?;
    // A retried request is deduplicated, so this attempt's token was not created. Only the first response contained the real one.
    let token = committed.view.state.token_by_accessor(&Accessor::from_hash(&hash)).ok_or_else(|| {
        Refused::failed_precondition(
            "this request already created a token, which only the first response contained: revoke it and create a new one",
        )
    })?;
    let details = convert::token_to_proto(&committed.view.state, token);
    let warnings = super::warnings::for_new_token(&message, &details);
    let details = Some(details);
    let response =
        v1::CreateTokenResponse { token: text.to_string(), details: details.clone(), wrapped: None, warnings: warnings.clone() };
    if message.wrap_ttl_ms == 0 {
        return Ok(response);
    }
    let description = format!("token of {}", message.principal);
    let contents = v1::unwrap_response::Contents::Token(response);
    let wrapped = services
        .wrap(&caller.follow_up().with_operation(Operation::Wrap), description, contents, message.wrap_ttl_ms, None)
        .await?;
    Ok(v1::CreateTokenResponse { token: String::new(), details, wrapped: Some(wrapped), warnings })
}

/// Renews a token with the command that `command` builds from the accessor and the increment.
pub async fn renew_token(
    services: &ServiceContext,
    call: Call<v1::RenewTokenRequest>,
    command: fn(Option<Accessor>, u64) -> IdentityCommand,
) -> Reply<v1::Token> {
    let (caller, message) = services.receive_change(call, Operation::TokenRenew);
    let requested = (!message.accessor.is_empty()).then(|| Accessor::parse(&message.accessor)).transpose();
    let own_accessor = caller.meta.credential.as_ref().map(Accessor::from_hash);
    let renewed = requested.as_ref().ok().copied().flatten().or(own_accessor);
    let increment_ms = message.increment_ms;
    let parse = || Ok::<_, Rejection>(Command::Identity(Box::new(command(requested?, increment_ms))));
    let committed = services.submit(&caller, &message, parse()).await?;
    let token = token_response(&committed, renewed)?;
    let warnings = super::warnings::for_renewed_token(increment_ms, committed.view.state.stamp().as_ms(), &token);
    Ok(v1::Token { warnings, ..token })
}

/// Looks up a token in the view of the completed command, and converts it to protobuf.
fn token_response(committed: &Committed, accessor: Option<Accessor>) -> Reply<v1::Token> {
    let token = accessor.and_then(|accessor| committed.view.state.token_by_accessor(&accessor));
    let token = token.ok_or_else(|| Refused::not_found("the token has expired or was revoked in the meantime"))?;
    Ok(with_identity_policies(committed, token))
}

fn with_identity_policies(committed: &Committed, token: &node_domain::token::Token) -> v1::Token {
    let identity_policies = committed.view.state.policies_by_entity(token).iter().map(ToString::to_string).collect();
    v1::Token { identity_policies, ..convert::token_to_proto(&committed.view.state, token) }
}
