//! Applications that log in and stay, as programs of the distribution.

use std::process::{Child, Command, Stdio};

use crate::cases::Session;
use crate::servers::first_line;

struct Stayed(Child);

impl Session for Stayed {
    fn has_ended(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

impl Drop for Stayed {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a program that says `word` once it has logged in.
pub(crate) fn stay(program: &mut Command, word: &str) -> Option<Box<dyn Session>> {
    let mut session = program.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    assert_eq!(first_line(session.stdout.take().unwrap()), word);
    Some(Box::new(Stayed(session)))
}
