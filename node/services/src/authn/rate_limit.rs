//! What strangers have this node ask another server: whether a password or a code is right. Each answer costs that server work, and tells whoever
//! tries something. So there are few.

use super::queue::{Slot, Turns, Unchecked, Waiter};
use node_core::network::{Network, network};
use node_core::unauthenticated::rate_limit::{Buckets, Measure, Plan, Shares, UsedUp};
use node_domain::Rejection;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// Tries that do not let anybody in. One that does gives back what it took.
const TRIES: Plan = Plan {
    all: Measure { most: 200.0, per_second: 5.0 },
    each: Measure { most: 50.0, per_second: 0.2 },
    kept: Measure { most: 50.0, per_second: 1.0 },
    kept_each: Measure { most: 5.0, per_second: 0.05 },
};
/// Those for one name in a network: half of what the network has. So a program with an old password leaves enough for all others there.
const EACH_NAME: Measure = Measure { most: 25.0, per_second: 0.1 };
/// Networks remembered from which somebody was let in.
const NETWORKS_MAX: usize = 4096;
/// People remembered who were let in, and names that are counted.
const PEOPLE_MAX: usize = 16_384;
/// Wrong passwords of somebody that a server is not asked about: fewer than servers allow before they lock him.
const UNASKED_MAX: u8 = 3;
/// Maximum number of questions to one server that this node waits for at the same time.
const QUESTIONS_MAX: usize = 16;

// Logins in progress hold a try each, and must not use them up.
const _: () = assert!(QUESTIONS_MAX < EACH_NAME.most as usize);

/// How often other servers may be asked.
pub(super) struct Tries {
    /// Why somebody has to wait.
    refusal: &'static str,
    left: Mutex<Left>,
    turns: Turns,
}

/// Somebody by where he comes from, and a hash of his name at a server.
type Person = (Network, blake3::Hash);

/// Who somebody says he is, and a part of a hash of his password: too little to find the password by it.
type Shown = (Person, u16);

/// What is remembered of somebody who was let in.
struct Remembered {
    /// The part of the hash of his password.
    password: u16,
    /// Wrong passwords since then that no server was asked about.
    unasked: u8,
}

/// What is left of the tries. However many networks strangers have, they use up nothing that networks have from which somebody was let in.
///
/// Callers and strangers may share an address, behind a balancer or in one office. So whoever was let in there needs no try of that network when he
/// shows the same password again. Strangers do not learn by this who was let in.
///
/// A server locks people for whom many wrong passwords are shown. Those that are refused here it does not see. So after a few of them somebody
/// needs a try of his network again, and all further ones are for the server to count.
struct Left {
    strangers: Shares,
    known: Shares,
    networks: HashSet<Network>,
    names: Buckets<Person>,
    people: HashMap<Person, Remembered>,
}

impl Left {
    fn of(&mut self, network: Network) -> &mut Shares {
        if self.networks.contains(&network) { &mut self.known } else { &mut self.strangers }
    }

    /// Takes a try. The answer says whether it is one of the network.
    fn take(&mut self, from: Network, shown: Option<&Shown>, now: Instant) -> Result<bool, UsedUp> {
        if let Some((person, _)) = shown {
            // Even where the network has none left. Otherwise somebody could try passwords without end, and see by the answer which one lets in.
            self.names.take(person, 1.0, now).map_err(UsedUp::Own)?;
        }
        let taken = self.of(from).take(from, 1.0, now);
        if taken.is_err() && shown.is_some_and(|shown| self.knows(shown)) {
            return Ok(false);
        }
        taken.map(|()| true)
    }

    /// Whether somebody shows the password by which he was let in last. A wrong one counts.
    fn knows(&mut self, (person, password): &Shown) -> bool {
        let Some(known) = self.people.get_mut(person) else { return false };
        if known.password == *password {
            return true;
        }
        known.unasked += 1;
        if known.unasked >= UNASKED_MAX {
            self.people.remove(person);
        }
        false
    }

    /// Gives back a try of a network, and remembers that somebody was let in there.
    fn give_back(&mut self, from: Network, now: Instant) {
        self.of(from).give_back(from, 1.0, now);
        // Where there are too many, each is known again as soon as somebody is let in there.
        if self.networks.len() >= NETWORKS_MAX && !self.networks.contains(&from) {
            self.networks.clear();
        }
        self.networks.insert(from);
    }

    /// Gives back a try for a name, and remembers by which password somebody was let in.
    fn remember(&mut self, (person, password): Shown, now: Instant) {
        self.names.give_back(&person, 1.0, now);
        if self.people.len() >= PEOPLE_MAX && !self.people.contains_key(&person) {
            self.people.clear();
        }
        self.people.insert(person, Remembered { password, unasked: 0 });
    }
}

/// Lasts as long as the question.
pub(super) struct Turn {
    from: Network,
    shown: Option<Shown>,
    /// Whether it took a try of the network.
    is_of_network: bool,
    _slot: Slot,
}

impl Tries {
    pub(super) fn new(refusal: &'static str) -> Tries {
        let [strangers, known] = [(); 2].map(|()| Shares::new(TRIES, Instant::now()));
        let names = Buckets::new(EACH_NAME, PEOPLE_MAX);
        let left = Left { strangers, known, networks: HashSet::new(), names, people: HashMap::new() };
        Tries { refusal, left: Mutex::new(left), turns: Turns::new(QUESTIONS_MAX) }
    }

    /// Waits for a turn at this server, and only then takes a try. `shown` are the name and password, if there are any.
    ///
    /// # Errors
    /// When too many are asked about.
    pub(super) async fn take(&self, server: &str, waiter: Waiter, shown: Option<(&str, &str)>) -> Result<Turn, Unchecked> {
        let (from, slot) = (waiter.network, self.turns.wait(server, waiter).await?);
        let shown = shown.map(|shown| hashed(server, from, shown));
        let taken = self.left.lock().take(from, shown.as_ref(), Instant::now());
        let is_of_network = taken.map_err(|used_up| self.wait(used_up.wait()))?;
        Ok(Turn { from, shown, is_of_network, _slot: slot })
    }

    /// Returns a try that the server was too busy to check.
    pub(super) fn refund(&self, turn: &Turn) {
        let (now, mut left) = (Instant::now(), self.left.lock());
        if let Some((person, _)) = &turn.shown {
            left.names.give_back(person, 1.0, now);
        }
        if turn.is_of_network {
            left.of(turn.from).give_back(turn.from, 1.0, now);
        }
    }

    /// Gives back what has let somebody in, and remembers him.
    pub(super) fn let_in(&self, turn: &Turn) {
        let (now, mut left) = (Instant::now(), self.left.lock());
        if let Some(shown) = turn.shown {
            left.remember(shown, now);
        }
        if turn.is_of_network {
            left.give_back(turn.from, now);
        }
    }

    /// As `let_in`, for somebody from there who has shown no password.
    pub(super) fn give_back(&self, from: Option<IpAddr>) {
        self.left.lock().give_back(from.map(network), Instant::now());
    }

    fn wait(&self, wait: Duration) -> Rejection {
        let retry_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(1);
        Rejection::Throttled { what: self.refusal.into(), retry_ms }
    }
}

fn hashed(server: &str, from: Network, (name, password): (&str, &str)) -> Shown {
    let mut hasher = Zeroizing::new(blake3::Hasher::new());
    let name = hasher.update(server.as_bytes()).update(&[0]).update(name.as_bytes()).finalize();
    let all = hasher.update(&[0]).update(password.as_bytes()).finalize();
    ((from, name), u16::from_be_bytes([all.as_bytes()[0], all.as_bytes()[1]]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authn::queue::waiter_at;
    use std::net::Ipv4Addr;

    #[tokio::test(start_paused = true)]
    async fn neither_waiting_nor_a_busy_server_uses_up_tries() {
        let tries = Tries::new("too many");
        let log_in = async |is_busy: bool| {
            let turn = tries.take("ldap.", waiter_at(None), Some(("web", "right"))).await.unwrap();
            tokio::time::sleep(Duration::from_millis(300)).await;
            if is_busy { tries.refund(&turn) } else { tries.let_in(&turn) }
        };
        futures::future::join_all((0..500).map(|number| log_in(number < 250))).await;
    }

    #[tokio::test(start_paused = true)]
    async fn strangers_of_many_networks_keep_nobody_out_where_somebody_was_let_in() {
        let tries = Tries::new("too many");
        let [office, elsewhere] = [1, 2].map(|last| Some(IpAddr::from([192, 0, 2, last])));
        assert!(tries.take("ldap.", waiter_at(office), None).await.is_ok());
        tries.give_back(office);
        for number in 0..1000 {
            drop(tries.take("ldap.", waiter_at(Some(Ipv4Addr::from_bits(number).into())), None).await);
        }
        assert!(tries.take("ldap.", waiter_at(elsewhere), None).await.is_err());
        assert!(tries.take("ldap.", waiter_at(office), None).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_has_logged_in_by_ldap_does_so_again_while_strangers_at_his_address_try_passwords() {
        let (tries, balancer) = (Tries::new("too many"), Some(IpAddr::from([192, 0, 2, 1])));
        let take = async |name: &str, password: &str| tries.take("ldap.", waiter_at(balancer), Some((name, password))).await;
        tries.let_in(&take("ana", "right").await.unwrap());
        for number in 0..100 {
            drop(take(&format!("made up {number}"), "wrong").await);
        }
        for _ in 0..100 {
            tries.let_in(&take("ana", "right").await.unwrap());
        }
        for (name, password) in [("ana", "wrong"), ("bo", "right"), ("bo", "wrong")] {
            assert!(take(name, password).await.is_err(), "nobody learns who was let in");
        }
        while take("ana", "right").await.is_ok() {}
        tokio::time::advance(Duration::from_secs(9)).await;
        assert!(take("ana", "right").await.is_err(), "nor is a password found by trying many");
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_tries_many_passwords_of_somebody_without_his_directory() {
        let (tries, balancer) = (Tries::new("too many"), Some(IpAddr::from([192, 0, 2, 1])));
        let take = async |name: &str, password: &str| tries.take("ldap.", waiter_at(balancer), Some((name, password))).await;
        tries.let_in(&take("ana", "right").await.unwrap());
        for number in 0..100 {
            drop(take(&format!("made up {number}"), "wrong").await);
        }
        for guess in ["spring", "summer"] {
            assert!(take("ana", guess).await.is_err());
        }
        assert!(take("ana", "right").await.is_ok(), "people mistype their passwords");
        assert!(take("ana", "autumn").await.is_err());
        assert!(take("ana", "right").await.is_err(), "no directory has counted these guesses, so none is told to be right");
    }

    #[tokio::test(start_paused = true)]
    async fn a_program_with_an_old_password_leaves_tries_for_others_at_its_address() {
        let (tries, office) = (Tries::new("too many"), Some(IpAddr::from([192, 0, 2, 1])));
        for _ in 0..1000 {
            drop(tries.take("ldap.", waiter_at(office), Some(("ci", "old"))).await);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        for name in ["ana", "bo", "eve"] {
            assert!(tries.take("ldap.", waiter_at(office), Some((name, "right"))).await.is_ok(), "{name}");
        }
    }
}
