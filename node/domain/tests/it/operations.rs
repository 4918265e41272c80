//! The numbers and names of operations are stored in journals, so they must never change.

use crate::golden::assert_golden;
use node_domain::operation::Operation;
use proto_record::codec::{self, Kind};

#[test]
fn the_table_of_operations_never_drifts() {
    let lines = Operation::ALL.iter().map(|operation| (operation.word().to_owned(), (*operation as u16).to_string()));
    assert_golden("operations", &lines.collect::<Vec<_>>());
}

/// A new operation with a lower number would be recorded while a member of the previous release cannot decode it.
#[test]
fn only_the_operations_of_the_previous_release_need_no_feature_level() {
    assert_eq!(Operation::ALL.iter().filter(|operation| operation.level() == 0).count(), 448);
}

/// A changed line can widen a break-glass grant or a held pipeline run.
#[test]
fn the_effect_of_an_operation_never_drifts() {
    let line = |operation: &Operation| {
        let flags = [
            (operation.is_allowed_on_hold(), " on-hold"),
            (operation.is_replayed_for_access(), " replayed"),
            (operation.creates_key(), " creates-key"),
        ];
        let flags: String = flags.into_iter().filter_map(|(is_set, word)| is_set.then_some(word)).collect();
        (operation.word().to_owned(), format!("{:?} {:?}{flags}", operation.effect(), operation.grant_class()))
    };
    assert_golden("effects", &Operation::ALL.iter().map(line).collect::<Vec<_>>());
}

#[test]
fn an_operation_is_encoded_by_its_number_so_that_the_table_can_grow_in_the_middle() {
    for operation in Operation::ALL {
        let bytes = codec::encode(Kind::Event, operation);
        assert_eq!(bytes, codec::encode(Kind::Event, &(*operation as u16)), "{operation:?}");
        assert_eq!(codec::decode::<Operation>(Kind::Event, &bytes).unwrap(), *operation);
    }
    assert!(codec::decode::<Operation>(Kind::Event, &codec::encode(Kind::Event, &9999u16)).is_err());
}

#[test]
fn every_operation_reads_back_from_its_number_and_no_other_number_does() {
    for number in 0..=u16::MAX {
        let found = Operation::ALL.iter().copied().find(|operation| *operation as u16 == number);
        assert_eq!(Operation::from_number(number), found);
    }
}

#[test]
fn numbers_and_words_are_unique_and_read_back() {
    let mut words = std::collections::HashSet::new();
    for operation in Operation::ALL {
        assert!(words.insert(operation.word()), "{operation:?}");
        assert_eq!(Operation::from_number(*operation as u16), Some(*operation));
    }
    assert_eq!(Operation::from_number(0), None);
}
