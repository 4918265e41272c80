//! Database client programs that log in and keep their session open.

use std::process::{Child, Command, Stdio};

use crate::cases::Session;
use crate::servers::first_line;

struct ClientProcess(Child);

impl Session for ClientProcess {
    fn has_ended(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a client program that prints `word` once it has logged in.
pub(crate) fn open_session(program: &mut Command, word: &str) -> Option<Box<dyn Session>> {
    let mut session = program.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    assert_eq!(first_line(session.stdout.take().unwrap()), word);
    Some(Box::new(ClientProcess(session)))
}
