//! A minimal client for RESP2, the Redis wire protocol.

use std::io;

use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Maximum length of a header line, simple string or error.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Maximum length of a bulk string, sized for `CLIENT LIST` on a busy server.
const TEXT_BYTES_MAX: usize = 32 << 20;
/// Maximum length of an array. `ACL LIST` has one element per user.
const ELEMENTS_MAX: usize = 1 << 20;
/// Maximum nesting depth of arrays.
const DEPTH_MAX: u8 = 4;

/// A RESP2 reply.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reply {
    Text(String),
    Number(i64),
    Nil,
    List(Vec<Reply>),
    Error(String),
}

impl Reply {
    /// Returns the string elements of an array.
    pub(super) fn texts(&self) -> Vec<&str> {
        let Reply::List(parts) = self else { return Vec::new() };
        parts.iter().filter_map(|part| if let Reply::Text(text) = part { Some(text.as_str()) } else { None }).collect()
    }
}

/// Pipelines the commands in one write, so that the server runs them all even if the connection breaks after the first.
pub(super) async fn send(stream: &mut (impl AsyncWrite + Unpin), commands: &[&[&[u8]]]) -> io::Result<()> {
    let mut bytes = Vec::new();
    for command in commands {
        bytes.extend_from_slice(format!("*{}\r\n", command.len()).as_bytes());
        for part in *command {
            bytes.extend_from_slice(format!("${}\r\n", part.len()).as_bytes());
            bytes.extend_from_slice(part);
            bytes.extend_from_slice(b"\r\n");
        }
    }
    stream.write_all(&bytes).await?;
    stream.flush().await
}

pub(super) async fn receive(stream: &mut (impl AsyncBufRead + Unpin + Send)) -> io::Result<Reply> {
    read_reply(stream, 0).await
}

async fn read_reply(stream: &mut (impl AsyncBufRead + Unpin + Send), depth: u8) -> io::Result<Reply> {
    let mut line = Vec::new();
    (&mut *stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await?;
    let line = line
        .strip_suffix(b"\r\n")
        .ok_or_else(|| if line.is_empty() { io::ErrorKind::UnexpectedEof.into() } else { protocol_error() })?;
    let (type_byte, rest) = line.split_first().ok_or_else(protocol_error)?;
    let rest = String::from_utf8_lossy(rest).into_owned();
    let number = || rest.parse::<i64>().map_err(|_| protocol_error());
    let length = |max: usize| match number()? {
        -1 => Ok(None),
        length => usize::try_from(length).ok().filter(|length| *length <= max).map(Some).ok_or_else(protocol_error),
    };
    match type_byte {
        b'+' => Ok(Reply::Text(rest)),
        b'-' => Ok(Reply::Error(rest)),
        b':' => number().map(Reply::Number),
        b'$' => {
            let Some(length) = length(TEXT_BYTES_MAX)? else { return Ok(Reply::Nil) };
            let mut text = Vec::new();
            (&mut *stream).take(length as u64 + 2).read_to_end(&mut text).await?;
            let text = text.strip_suffix(b"\r\n").filter(|text| text.len() == length).ok_or_else(protocol_error)?;
            Ok(Reply::Text(String::from_utf8_lossy(text).into_owned()))
        }
        b'*' if depth < DEPTH_MAX => {
            let Some(length) = length(ELEMENTS_MAX)? else { return Ok(Reply::Nil) };
            let mut elements = Vec::new();
            for _ in 0..length {
                elements.push(Box::pin(read_reply(stream, depth + 1)).await?);
            }
            Ok(Reply::List(elements))
        }
        _ => Err(protocol_error()),
    }
}

fn protocol_error() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the response is not valid Redis protocol")
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(bytes: &[u8]) -> io::Result<Reply> {
        receive(&mut &bytes[..]).await
    }

    #[tokio::test]
    async fn every_kind_of_answer_is_read() {
        let answer = read(b"*4\r\n$5\r\na\r\nbc\r\n:7\r\n$-1\r\n*1\r\n+OK\r\n").await.unwrap();
        let text = |text: &str| Reply::Text(text.to_owned());
        assert_eq!(answer, Reply::List(vec![text("a\r\nbc"), Reply::Number(7), Reply::Nil, Reply::List(vec![text("OK")])]));
        assert_eq!(read(b"-ERR no\r\n").await.unwrap(), Reply::Error("ERR no".to_owned()));
    }

    #[tokio::test]
    async fn an_answer_of_something_else_is_an_error_and_takes_no_memory() {
        let lists = b"*1\r\n".repeat(9);
        let wrong: [&[u8]; 8] =
            [b"", b"HTTP/1.1 400\r\n", b"$99999999999\r\n", b"$5\r\nab\r\n", b"*-2\r\n", b"\r\n", b"+OK", &lists];
        for bytes in wrong {
            assert!(read(bytes).await.is_err(), "{:?}", String::from_utf8_lossy(bytes));
        }
    }

    #[tokio::test]
    async fn commands_are_sent_with_the_length_of_each_part() {
        let login: &[&[u8]] = &[b"AUTH", b"a\r\nb"];
        let question: &[&[u8]] = &[b"PING"];
        let mut sent = Vec::new();
        send(&mut sent, &[login, question]).await.unwrap();
        assert_eq!(sent, b"*2\r\n$4\r\nAUTH\r\n$4\r\na\r\nb\r\n*1\r\n$4\r\nPING\r\n");
    }
}
