//! Minimal HTTP and SMTP servers on a free port, which receive alerts in tests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc, watch};

/// How long a test waits for something to arrive.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);

/// A received HTTP request or mail.
#[derive(Clone, Debug)]
pub struct Post {
    /// Header names in lower case, with their values.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
}

impl Post {
    /// The value of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }
}

/// A server that records what it receives. The test controls its HTTP responses.
pub struct Receiver {
    /// Where it listens.
    pub address: SocketAddr,
    arrived: Mutex<mpsc::UnboundedReceiver<Post>>,
    status: Arc<watch::Sender<Option<u16>>>,
}

impl Receiver {
    /// Answers every POST with 200.
    ///
    /// # Panics
    /// When there is no free port.
    pub async fn http() -> Receiver {
        Receiver::start(serve_http).await
    }

    /// Answers each request with the status and body that `rules` returns for it. Records only the requests that it accepts.
    ///
    /// # Panics
    /// When there is no free port.
    pub async fn enforcing(rules: fn(&Post) -> (u16, String)) -> Receiver {
        Receiver::start(move |stream, arrived, _| serve_enforcing(stream, arrived, rules)).await
    }

    /// Accepts every well-formed mail.
    ///
    /// # Panics
    /// When there is no free port.
    pub async fn smtp() -> Receiver {
        Receiver::start(serve_smtp).await
    }

    async fn start<F>(
        serve: impl Fn(TcpStream, mpsc::UnboundedSender<Post>, watch::Receiver<Option<u16>>) -> F + Send + 'static,
    ) -> Receiver
    where
        F: Future<Output = std::io::Result<()>> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("there is a free port");
        let address = listener.local_addr().expect("a bound socket has an address");
        let (sender, arrived) = mpsc::unbounded_channel();
        let (status, statuses) = watch::channel(Some(200));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, sender.clone(), statuses.clone()));
            }
        });
        Receiver { address, arrived: Mutex::new(arrived), status: Arc::new(status) }
    }

    /// Sets the status of all further responses. With `None`, requests hang until this is called again.
    pub fn set_status(&self, status: Option<u16>) {
        self.status.send_replace(status);
    }

    /// The next request, in the order of arrival.
    ///
    /// # Panics
    /// When none arrives in time.
    pub async fn next(&self) -> Post {
        let mut arrived = self.arrived.lock().await;
        let next = tokio::time::timeout(RECEIVE_TIMEOUT, arrived.recv()).await;
        next.expect("a request arrives in time").expect("the server is still running")
    }

    /// The next request whose body contains `text`.
    ///
    /// # Panics
    /// When none arrives in time.
    pub async fn next_containing(&self, text: &str) -> Post {
        loop {
            let post = self.next().await;
            if post.body.contains(text) {
                return post;
            }
        }
    }
}

async fn serve_http(
    stream: TcpStream,
    arrived: mpsc::UnboundedSender<Post>,
    mut statuses: watch::Receiver<Option<u16>>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(post) = read_request(&mut stream).await? {
        let _ = arrived.send(post);
        let status = statuses.wait_for(Option::is_some).await.map_or(200, |status| status.unwrap_or(200));
        stream.write_all(format!("HTTP/1.1 {status} x\r\nlocation: /elsewhere\r\ncontent-length: 0\r\n\r\n").as_bytes()).await?;
    }
    Ok(())
}

async fn serve_enforcing(
    stream: TcpStream,
    arrived: mpsc::UnboundedSender<Post>,
    rules: fn(&Post) -> (u16, String),
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(post) = read_request(&mut stream).await? {
        let (status, body) = rules(&post);
        if status < 300 {
            let _ = arrived.send(post);
        }
        stream.write_all(format!("HTTP/1.1 {status} x\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
    }
    Ok(())
}

/// The next request on a connection, with `:method` and `:path` among its headers.
async fn read_request(stream: &mut BufReader<TcpStream>) -> std::io::Result<Option<Post>> {
    let mut line = String::new();
    if stream.read_line(&mut line).await? == 0 {
        return Ok(None);
    }
    let pseudo = [":method", ":path"].into_iter().zip(line.split(' '));
    let mut headers: Vec<_> = pseudo.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let Some((name, value)) = line.trim_end().split_once(':') else { break };
        headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
    }
    let mut post = Post { headers, body: String::new() };
    let mut body = vec![0; post.header("content-length").parse().unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    post.body = String::from_utf8_lossy(&body).into_owned();
    Ok(Some(post))
}

/// Whether a mail follows RFC 5322: ASCII, lines of at most 998 bytes that end in CRLF, and each required header exactly once.
#[must_use]
pub fn is_well_formed_mail(mail: &str) -> bool {
    let Some((head, _)) = mail.split_once("\r\n\r\n") else { return false };
    let is_once = |name: &str| head.lines().filter(|line| line.starts_with(name)).count() == 1;
    mail.is_ascii()
        && mail.split("\r\n").all(|line| line.len() <= 998 && !line.contains(['\r', '\n']))
        && ["From:", "To:", "Date:", "Subject:", "Message-ID:"].into_iter().all(is_once)
}

async fn serve_smtp(
    stream: TcpStream,
    arrived: mpsc::UnboundedSender<Post>,
    _statuses: watch::Receiver<Option<u16>>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    stream.write_all(b"220 test ready\r\n").await?;
    let mut headers = Vec::new();
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Ok(());
        }
        let line = line.trim_end();
        // Reject an address literal in EHLO, as Google's relay and many others do.
        let is_address_literal = line.to_ascii_uppercase().starts_with("EHLO [");
        let answer = match line.get(..4).unwrap_or(line).to_ascii_uppercase().as_str() {
            "EHLO" if is_address_literal => "421 4.7.0 try again later\r\n",
            "RCPT" if line.contains("gone@") => "550 there is no such mailbox\r\n",
            "MAIL" | "RCPT" => {
                headers.push(line.split_once(':').map(|(name, value)| (name.to_owned(), value.to_owned())).unwrap_or_default());
                "250 ok\r\n"
            }
            "DATA" => {
                stream.write_all(b"354 go on\r\n").await?;
                let mut body = String::new();
                while !body.ends_with("\r\n.\r\n") {
                    if stream.read_line(&mut body).await? == 0 {
                        return Ok(());
                    }
                }
                if !is_well_formed_mail(&body) {
                    stream.write_all(b"554 5.6.0 malformed message\r\n").await?;
                    continue;
                }
                // Undo the soft line breaks of the quoted-printable encoding.
                let _ = arrived.send(Post { headers: std::mem::take(&mut headers), body: body.replace("=\r\n", "") });
                "250 taken\r\n"
            }
            "QUIT" => {
                stream.write_all(b"221 bye\r\n").await?;
                return Ok(());
            }
            _ => "250 ok\r\n",
        };
        stream.write_all(answer.as_bytes()).await?;
    }
}
