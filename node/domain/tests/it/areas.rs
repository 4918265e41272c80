//! The list of areas, with two areas that exist only here.

#![allow(unreachable_pub, reason = "the list makes types for a whole crate")]

use node_domain::areas::{Area, Described, Recorded};
use node_domain::ids::{EnvironmentName, Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::record::{AuditTarget, Digest, DigestBuilder, RecordContext, Schema, Set};
use serde::{Deserialize, Serialize};

/// A minimal area that stores a set of words.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Words<const KIND: u8>(Set<WordRows<KIND>>);

#[derive(Clone, Debug, PartialEq)]
enum WordRows<const KIND: u8> {}

impl<const KIND: u8> Schema for WordRows<KIND> {
    type Scope = ();
    type Key = ();
    type Value = String;

    const KIND: u8 = KIND;

    fn row(_scope: &(), _key: &(), word: &String) -> impl Serialize {
        word
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Word(String);

impl Described for Word {
    fn describe(&self) -> (Operation, String, String) {
        (Operation::CatchUp, String::new(), self.0.clone())
    }
}

impl Recorded for Word {
    fn operation(&self) -> Operation {
        Operation::CatchUp
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        AuditTarget::system(&self.0)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        vec![&mut self.0]
    }
}

impl<const KIND: u8> Area for Words<KIND> {
    type Command = Word;
    type SystemCommand = Word;
    type Event = Word;
    type Row = String;

    const ROWS: u8 = KIND;

    fn fold(&mut self, event: &Word, _at: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        if self.0.insert(event.0.clone(), digest) { Ok(()) } else { Err("it is known already") }
    }

    fn rows(&self) -> impl Iterator<Item = String> + '_ {
        self.0.iter().cloned()
    }

    fn load_row(&mut self, row: String) {
        self.0.load(row);
    }

    fn new_names<'a>(&self, event: &'a Word) -> Vec<&'a str> {
        if self.0.contains(&event.0) { Vec::new() } else { vec![event.0.as_str()] }
    }

    fn sealed_by(&self, _environment: &EnvironmentName, version: u32) -> Option<&'static str> {
        (version == 1 && !self.0.is_empty()).then_some("a word")
    }
}

node_domain::areas! {
    Words words: Words<192>;
    Others others: Words<193>;
}

#[test]
fn listing_an_area_routes_its_commands_events_and_stored_rows() {
    let at = RecordContext { seq: Revision(1), stamp: Stamp(1), actor: None, level: 0 };
    let mut areas = Areas::default();
    let mut digest = Digest::default();
    let mut event = AreaEvent::Others(Word("a word".to_owned()));
    event.recorded_mut().texts().into_iter().for_each(|text| text.push('!'));
    assert_eq!((event.recorded().audit_target().subject, event.recorded().varying_bytes()), ("a word!", 0));
    assert_eq!(areas.new_names(&event), ["a word!"]);
    areas.fold(&event, &at, &mut digest).unwrap();
    assert!(areas.new_names(&event).is_empty());
    assert_eq!(areas.fold(&event, &at, &mut digest), Err("it is known already"));

    let production = EnvironmentName::parse("production").unwrap();
    assert_eq!([1, 2].map(|version| areas.sealed_by(&production, version)), [Some("a word"), None]);

    let mut reloaded = Areas::default();
    areas.rows().for_each(|row| reloaded.load_row(row));
    assert_eq!((&reloaded.others, reloaded.words.clone()), (&areas.others, Words::default()));
    let mut recomputed = DigestBuilder::default();
    reloaded.add_rows(&mut recomputed);
    assert_eq!(recomputed.finish(), digest, "the digest follows every change");
}

#[test]
fn a_command_is_described_by_its_area() {
    let word = Word("a word".to_owned());
    let expected = (Operation::CatchUp, String::new(), "a word".to_owned());
    assert_eq!(AreaCommand::Words(word.clone()).describe(), expected);
    assert_eq!(AreaSystemCommand::Others(word).describe(), expected);
}
