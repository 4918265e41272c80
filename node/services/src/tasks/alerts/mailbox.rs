//! Parses the email addresses of a mail sink.

use lettre::Address;
use lettre::message::Mailbox;

/// Also accepts `_` in the domain, which the library refuses, but host names of containers often have.
pub(super) fn parse(text: &str) -> Option<Mailbox> {
    text.parse().ok().or_else(|| {
        let (before, domain) = text.rsplit_once('@')?;
        let valid: Mailbox = format!("{before}@{}", domain.replace('_', "x")).parse().ok()?;
        let original = domain.get(..valid.email.domain().len())?;
        // The library has checked everything but the underscores.
        let is_checked = original.replace('_', "x") == valid.email.domain();
        is_checked.then(|| Mailbox::new(valid.name.clone(), Address::new_dangerous(valid.email.user(), original)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_domain_may_have_underscores_and_nothing_else_that_is_invalid() {
        for text in ["ana@example.com", "ops@mail_relay.corp", "Holdfast <holdfast@vault_01>"] {
            assert_eq!(parse(text).unwrap().to_string(), text);
        }
        for text in ["ops", "ops@", "ops@a_b c", "ops@a_b\r\nRCPT TO:<x@y>", "a b@c_d"] {
            assert_eq!(parse(text), None, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn an_address_with_underscores_is_kept_as_written(user in "[a-z0-9_+]{1,9}", domain in "[a-z0-9_]{1,9}(\\.[a-z0-9_]{1,9}){0,2}") {
            for text in [format!("{user}@{domain}"), format!("On call <{user}@{domain}>")] {
                prop_assert_eq!(parse(&text).map(|mailbox| mailbox.email.to_string()), Some(format!("{user}@{domain}")));
            }
        }

        #[test]
        fn no_domain_can_end_an_smtp_command(text in "(Ops <)?a@[a_.]{0,4}[a_é<>@ \r\n]{0,4}[a_.]{0,4}>?") {
            if let Some(mailbox) = parse(&text) {
                prop_assert!(!mailbox.email.domain().contains(['\r', '\n', '<', '>', ' ', '@']), "{mailbox:?}");
            }
        }
    }
}
