//! Reads answers at a terminal. Input that arrives together with an answer is kept for the next prompt, and never reaches the shell.

use std::{
    collections::VecDeque,
    fs::OpenOptions,
    io::{self, Write},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{ioctl_fionread, retry_on_intr},
    process::{Signal, getpid, kill_process},
    termios::{InputModes, LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr},
};
use zeroize::Zeroizing;

const CTRL_C: u8 = 0x03;
const CTRL_D: u8 = 0x04;
const BACKSPACE: u8 = 0x08;
const CTRL_U: u8 = 0x15;
const CTRL_W: u8 = 0x17;
const ESCAPE: u8 = 0x1b;
const DELETE: u8 = 0x7f;

// xterm's bracketed paste mode.
const MARK_PASTES: &str = "\x1b[?2004h";
const STOP_MARKING_PASTES: &str = "\x1b[?2004l";
const PASTE_START: &[u8] = b"[200~";
const PASTE_END: &[u8] = b"\x1b[201~";

/// How long to wait for more input after Enter.
const AFTER_ENTER: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };
/// The longest pause within a paste, which a slow connection delivers in pieces.
const WITHIN_PASTE: Timespec = Timespec { tv_sec: 0, tv_nsec: 500_000_000 };
const PENDING_BYTES_MAX: usize = 1 << 20;

/// Input that was taken from the terminal, and that no prompt has used yet.
static PENDING: Mutex<VecDeque<u8>> = Mutex::new(VecDeque::new());

/// What a hidden prompt accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Accept {
    OneLine,
    /// Also a paste of several lines, if the terminal marks pastes.
    Paste,
}

/// Asks without echo. Standard input must be a terminal.
pub(crate) fn read_hidden(prompt: &str, accept: Accept) -> io::Result<Zeroizing<String>> {
    let mode = RawMode::enter()?;
    let marks_pastes = accept == Accept::Paste && std::env::var("TERM").is_ok_and(|name| name != "dumb");
    let (start, stop) = if marks_pastes { (MARK_PASTES, STOP_MARKING_PASTES) } else { ("", "") };
    show(&format!("{start}{prompt}: "));
    let answer = edit_line();
    let answer = drain().and(answer);
    show(&format!("{stop}\n"));
    drop(mode);
    finish(answer)
}

/// Reads one line with echo. Standard input must be a terminal. The end of input gives `None`.
pub(crate) fn read_visible() -> io::Result<Option<String>> {
    let answer = edit_line();
    let drained = RawMode::enter().and_then(|_mode| drain());
    match finish(drained.and(answer)) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        answer => answer.map(|line| Some(line.trim().to_owned())),
    }
}

/// Turns off echo, line buffering and signal keys until it is dropped.
struct RawMode(Termios);

impl RawMode {
    fn enter() -> io::Result<RawMode> {
        let original = tcgetattr(io::stdin())?;
        let mut raw = original.clone();
        raw.local_modes -= LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ICANON | LocalModes::ISIG;
        raw.input_modes -= InputModes::ICRNL;
        raw.special_codes[SpecialCodeIndex::VMIN] = 1;
        raw.special_codes[SpecialCodeIndex::VTIME] = 0;
        tcsetattr(io::stdin(), OptionalActions::Now, &raw)?;
        Ok(RawMode(original))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}

fn finish(answer: io::Result<Zeroizing<Vec<u8>>>) -> io::Result<Zeroizing<String>> {
    if answer.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted) {
        kill_process(getpid(), Signal::INT)?;
    }
    String::from_utf8(answer?.to_vec()).map(Zeroizing::new).map_err(|_| io::ErrorKind::InvalidData.into())
}

fn edit_line() -> io::Result<Zeroizing<Vec<u8>>> {
    let mut line = Zeroizing::new(Vec::new());
    loop {
        match next_byte()? {
            b'\n' => return Ok(line),
            CTRL_D if line.is_empty() => return Err(io::ErrorKind::UnexpectedEof.into()),
            CTRL_U => line.clear(),
            CTRL_W => {
                let word = line.trim_ascii_end().iter().rposition(|byte| *byte == b' ').map_or(0, |space| space + 1);
                line.truncate(word);
            }
            // UTF-8 continuation bytes go with their character.
            BACKSPACE | DELETE => while line.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {},
            ESCAPE if escape_sequence()? == PASTE_START => {
                append_paste(&mut line)?;
                let text_bytes = line.iter().rposition(|byte| *byte != b'\n').map_or(0, |last| last + 1);
                let lines = line[..text_bytes].split(|byte| *byte == b'\n').count();
                if lines > 1 {
                    show(&format!("({lines} lines pasted; press Enter) "));
                } else if text_bytes < line.len() {
                    // A single line that was copied with its line break.
                    line.truncate(text_bytes);
                    return Ok(line);
                }
            }
            byte if byte.is_ascii_control() => {}
            byte => line.push(byte),
        }
    }
}

/// The rest of a sequence such as an arrow key.
fn escape_sequence() -> io::Result<Vec<u8>> {
    let mut sequence = vec![next_byte()?];
    while matches!(sequence[..], [b'[' | b'O'] | [b'[', .., 0x20..=0x3f]) {
        sequence.push(next_byte()?);
    }
    Ok(sequence)
}

fn append_paste(line: &mut Vec<u8>) -> io::Result<()> {
    while !line.ends_with(PASTE_END) {
        line.push(next_byte()?);
    }
    line.truncate(line.len() - PASTE_END.len());
    Ok(())
}

/// Every kind of line break is returned as `\n`.
fn next_byte() -> io::Result<u8> {
    let mut pending = pending();
    if pending.is_empty() {
        fill(&mut pending)?;
    }
    match pending.pop_front().ok_or(io::ErrorKind::UnexpectedEof)? {
        CTRL_C => Err(io::ErrorKind::Interrupted.into()),
        b'\r' => {
            if pending.is_empty() && has_input(&Timespec::default())? {
                fill(&mut pending)?;
            }
            pending.pop_front_if(|next| *next == b'\n');
            Ok(b'\n')
        }
        byte => Ok(byte),
    }
}

/// Takes input from the terminal until it pauses.
fn drain() -> io::Result<()> {
    let mut pending = pending();
    while pending.len() < PENDING_BYTES_MAX
        && has_input(if pending.is_empty() { &AFTER_ENTER } else { &WITHIN_PASTE })?
        && fill(&mut pending)? > 0
    {}
    if pending.contains(&CTRL_C) { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) }
}

fn has_input(within: &Timespec) -> io::Result<bool> {
    let stdin = io::stdin();
    let mut polled = [PollFd::new(&stdin, PollFlags::IN)];
    let ready = retry_on_intr(|| poll(&mut polled, Some(within)))?;
    if !polled[0].revents().contains(PollFlags::NVAL) {
        return Ok(ready > 0);
    }
    // macOS cannot poll `/dev/tty`, which scripts pass with `< /dev/tty`.
    if ioctl_fionread(&stdin)? == 0 {
        std::thread::sleep(Duration::try_from(*within).unwrap_or_default());
    }
    Ok(ioctl_fionread(&stdin)? > 0)
}

fn fill(pending: &mut VecDeque<u8>) -> io::Result<usize> {
    let mut buffer = Zeroizing::new([0_u8; 4096]);
    let count = retry_on_intr(|| rustix::io::read(io::stdin(), &mut buffer[..]))?;
    pending.extend(&buffer[..count]);
    Ok(count)
}

fn pending() -> MutexGuard<'static, VecDeque<u8>> {
    PENDING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Writes to the terminal directly, so that a prompt is visible even if standard error is redirected.
fn show(text: &str) {
    let shown = OpenOptions::new().write(true).open("/dev/tty").and_then(|mut terminal| terminal.write_all(text.as_bytes()));
    let _ = shown.or_else(|_| io::stderr().write_all(text.as_bytes()));
}
