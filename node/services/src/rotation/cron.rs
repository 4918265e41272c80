//! Parses cron expressions, including the loose spellings that stored schedules may have.

use crate::stored::cron::to_strict;
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};

/// Returns `None` unless `text` is an expression of five fields, or a nickname such as `@daily`.
pub(super) fn parse(text: &str) -> Option<Cron> {
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
    parser.parse(text).ok().or_else(|| parser.parse(&to_strict(text)?).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn occurrences(text: &str) -> Vec<jiff::ZonedDateTime> {
        let start: jiff::ZonedDateTime = "2027-01-01T00:00:00[UTC]".parse().unwrap();
        parse(text).unwrap_or_else(|| panic!("{text} was refused")).iter_after(start).take(30).collect()
    }

    #[test]
    fn an_expression_that_0_5_0_accepted_keeps_its_meaning() {
        for (stored, meaning) in [
            ("0 3 * * 1,", "0 3 * * 1"),
            (",0 3,,15 1, * *", "0 3,15 1 * *"),
            ("0 3 * * mon-sun,", "0 3 * * *"),
            ("0 3 * * jan", "0 3 * * 1"),
            ("0 3 * mon *", "0 3 * 1 *"),
            ("0 3 * * */FRI", "0 3 * * 0,5"),
            ("0 3 * * 1,L", "0 3 * * 1"),
            ("0 3 * * 5#2L", "0 3 * * 5#L"),
            ("0 3 15W5 * *", "0 3 15W * *"),
            ("0 3 5 * L", "0 3 5 * *"),
            ("0 3 , * 1", "0 3 * * 1"),
            ("0 3 13, * +5", "0 3 13 * +5"),
        ] {
            assert!(!occurrences(meaning).is_empty(), "{meaning}");
            assert_eq!(occurrences(stored), occurrences(meaning), "{stored}");
        }
        for never in ["0 3 * * L", "0 , * * *", "0 3 5 * +"] {
            assert_eq!(occurrences(never), [], "{never}");
        }
    }

    #[test]
    fn a_malformed_expression_is_refused() {
        for text in ["", "* * * *", "0 3 * * 8x", "* * * * * *", "0 3 * * 8,", "0 25, * * *", "@reboot"] {
            assert!(parse(text).is_none(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn an_empty_list_entry_changes_nothing(
            text in "([1-5]?[0-9]|[*]/15) (1?[0-9]|9-17) ([*]|[1-9]|L|15W) ([*]|[1-9]|jan|MAR-OCT) ([*]|[0-7]|mon-fri|sun|5#2)",
            field in 0..5_usize,
            is_leading: bool,
        ) {
            let mut fields: Vec<String> = text.split(' ').map(str::to_owned).collect();
            // `*,` is a list, and so restricts its field.
            prop_assume!(fields[field] != "*");
            let position = if is_leading { 0 } else { fields[field].len() };
            fields[field].insert(position, ',');
            prop_assert_eq!(occurrences(&fields.join(" ")), occurrences(&text));
        }

        #[test]
        fn only_five_fields_are_accepted(fields in prop::collection::vec("([0-9]|[*,/#?+LWé-]|SUN|JAN){1,3}", 0..8)) {
            prop_assert!(parse(&fields.join(" ")).is_none() || fields.len() == 5);
        }
    }
}
