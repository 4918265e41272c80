//! Measures how fast `holdfast run --mask` filters output. Exits with 1 below 200 MB/s.
//!
//! ```sh
//! cargo run --release -p proto-mask --example mask_speed
//! ```

use std::{
    hint::black_box,
    io::{self, Write},
    process::ExitCode,
    time::Instant,
};

use proto_mask::{Masker, Patterns};

const MEGABYTES_PER_SECOND_MIN: f64 = 200.0;
const TEXT_BYTES: usize = 32 << 20;
const CHUNK_BYTES: usize = 64 << 10;
const ROUNDS: usize = 5;

fn main() -> io::Result<ExitCode> {
    let mut random = Random(1);
    let mut is_fast = true;
    for count in [10, 100, 1_000] {
        let values: Vec<String> = (0..count).map(|index| random.word(16 + index % 48)).collect();
        let patterns = Patterns::new(&values);
        let log = text(|line| {
            let detail = if line % 100 == 0 { values[line / 100 % count].clone() } else { random.word(12) };
            format!("2026-11-22T10:00:00.{:03}Z INFO request{{id={line}}}: GET /api/orders 200 detail={detail}\n", line % 1000)
        });
        let base64 = text(|_| random.word(76) + "\n");
        for (name, text) in [("log, a value in 1 of 100 lines", log), ("wrapped base64", base64)] {
            let speed = (0..ROUNDS).map(|_| megabytes_per_second(&patterns, &text)).fold(0.0, f64::max);
            writeln!(io::stdout(), "{count:>5} values  {name:<32} {speed:>6.0} MB/s")?;
            is_fast &= speed >= MEGABYTES_PER_SECOND_MIN;
        }
    }
    Ok(if is_fast { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn text(mut line: impl FnMut(usize) -> String) -> Vec<u8> {
    (0..).flat_map(|number| line(number).into_bytes()).take(TEXT_BYTES).collect()
}

fn megabytes_per_second(patterns: &Patterns, text: &[u8]) -> f64 {
    let mut masker = Masker::default();
    let mut out = Vec::new();
    let start = Instant::now();
    for chunk in text.chunks(CHUNK_BYTES) {
        masker.push(patterns, chunk, &mut out);
        black_box(&mut out).clear();
    }
    masker.finish(patterns, &mut out);
    black_box(masker.has_replaced());
    text.len() as f64 / 1e6 / start.elapsed().as_secs_f64()
}

/// Xorshift: the same input in every run.
struct Random(u64);

impl Random {
    fn word(&mut self, length: usize) -> String {
        const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        let letter = |_| {
            self.0 ^= self.0 << 13;
            self.0 ^= self.0 >> 7;
            self.0 ^= self.0 << 17;
            char::from(ALPHABET[(self.0 >> 58) as usize])
        };
        (0..length).map(letter).collect()
    }
}
