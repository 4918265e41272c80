//! Looking up the name of a node. Where the first DNS server of a machine is away, an answer takes five seconds or more: longer than a node is
//! waited for. So a question goes on when nobody waits for it any more, and the next attempt finds what came of it.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
    vec,
};

use futures::{
    FutureExt, TryFutureExt,
    future::{BoxFuture, Shared},
};
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use tokio::time::Instant;
use tower::Service;

/// What was asked so long ago is asked again.
const FRESH: Duration = Duration::from_secs(30);
/// `words.rs` knows this text, and says it in plain words.
const UNANSWERED: &str = "the lookup of the name got no answer";

/// How the addresses of a name are found.
pub type LookUp = fn(Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

type Question = Shared<BoxFuture<'static, Result<Vec<SocketAddr>, Arc<io::Error>>>>;

/// The addresses of one node.
#[derive(Clone)]
pub struct Names {
    look_up: LookUp,
    /// The newest question whose answer nobody has used yet, and when it was asked.
    asked: Arc<Mutex<Option<(Instant, Question)>>>,
    limit: Duration,
}

impl Names {
    /// Whoever connects waits no longer than `limit` for an answer.
    pub(crate) fn new(limit: Duration) -> Names {
        Names::found_by(ask_the_system, limit)
    }

    /// As `new`, with another way to look names up.
    #[must_use]
    pub fn found_by(look_up: LookUp, limit: Duration) -> Names {
        Names { look_up, asked: Arc::default(), limit }
    }

    fn question(&self, name: Name) -> Question {
        let mut asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, question)) = asked.as_ref().filter(|(since, _)| since.elapsed() < FRESH) {
            return question.clone();
        }
        let question: Question = (self.look_up)(name).map_err(Arc::new).boxed().shared();
        *asked = Some((Instant::now(), question.clone()));
        question
    }
}

fn ask_the_system(name: Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
    GaiResolver::new().call(name).map_ok(|found| found.collect::<Vec<_>>()).boxed()
}

impl Service<Name> for Names {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = Arc<io::Error>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let (question, asked, limit) = (self.question(name), Arc::clone(&self.asked), self.limit);
        let answer = async move {
            let answer = tokio::time::timeout(limit, question).await;
            let answer = answer.map_err(|_| Arc::new(io::Error::new(io::ErrorKind::TimedOut, UNANSWERED)))?;
            // The next connection asks anew: the node may have moved by then.
            drop(asked.lock().unwrap_or_else(PoisonError::into_inner).take());
            answer.map(Vec::into_iter)
        };
        answer.boxed()
    }
}
