//! Which witnesses must cosign a checkpoint: C2SP `tlog-policy`.

use crate::checkpoint::Checkpoint;
use crate::text::{self, Invalid, invalid};
use crate::witness::Witness;

/// Maximum number of witnesses, and of groups, as C2SP recommends.
const ENTRIES_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    Witness(Witness),
    /// Its members are the positions of earlier entries.
    Group {
        needed: usize,
        members: Vec<usize>,
    },
}

/// Named witnesses and groups, of which one is the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessPolicy {
    entries: Vec<(String, Entry)>,
    quorum: usize,
}

/// The result of verifying a checkpoint's cosignatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witnessed {
    /// The key names of the witnesses that cosigned.
    pub witnesses: Vec<String>,
    /// When the quorum was reached, by their clocks, in seconds since 1970.
    pub time_s: u64,
}

impl WitnessPolicy {
    /// Reads a policy file.
    ///
    /// # Errors
    /// When it is malformed or requires no witness; the error names the line.
    pub fn parse(text: &str) -> Result<WitnessPolicy, Invalid> {
        let mut policy = WitnessPolicy { entries: Vec::new(), quorum: 0 };
        let mut quorums = 0;
        for (number, line) in (1..).zip(text.replace("\r\n", "\n").split(['\n', '\r'])) {
            let words: Vec<&str> = line.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
            if words.first().is_some_and(|word| !word.starts_with('#')) {
                quorums += usize::from(words[0] == "quorum");
                policy.add_line(&words).map_err(|why| invalid(format!("line {number}: {why}")))?;
            }
        }
        if quorums == 1 { Ok(policy) } else { Err(invalid("a witness policy needs exactly one line `quorum NAME`")) }
    }

    /// All witnesses, in the order of the file.
    pub fn witnesses(&self) -> impl Iterator<Item = &Witness> {
        self.entries.iter().filter_map(|(_, entry)| match entry {
            Entry::Witness(witness) => Some(witness),
            Entry::Group { .. } => None,
        })
    }

    /// Verifies the cosignatures, but not the signatures of the nodes. `None` if too few witnesses have cosigned.
    ///
    /// # Errors
    /// When a cosignature of a known witness is wrong.
    pub fn verify(&self, checkpoint: &Checkpoint) -> Result<Option<Witnessed>, Invalid> {
        let mut reached_at = Vec::<Option<u64>>::new();
        let mut witnesses = Vec::new();
        for (_, entry) in &self.entries {
            let (needed, mut times): (usize, Vec<u64>) = match entry {
                Entry::Witness(witness) => {
                    let cosignatures = checkpoint.signatures.iter().filter(|line| witness.is_named_by(line));
                    let times: Vec<u64> =
                        cosignatures.map(|line| witness.verify(line, &checkpoint.head)).collect::<Result<_, _>>()?;
                    witnesses.extend(times.first().map(|_| witness.name.clone()));
                    (1, times)
                }
                Entry::Group { needed, members } => (*needed, members.iter().filter_map(|member| reached_at[*member]).collect()),
            };
            times.sort_unstable();
            reached_at.push(times.get(needed - 1).copied());
        }
        Ok(reached_at[self.quorum].map(|time_s| Witnessed { witnesses, time_s }))
    }

    fn add_line(&mut self, words: &[&str]) -> Result<(), Invalid> {
        let (name, entry) = match *words {
            ["witness", name, key] => (name, self.new_witness(key, None)?),
            ["witness", name, key, url] => (name, self.new_witness(key, Some(url))?),
            ["group", name, needed, ref members @ ..] => (name, self.new_group(needed, members)?),
            ["quorum", "none"] => return Err(invalid("`quorum none` requires no witness")),
            ["quorum", name] => {
                self.quorum = self.position(name)?;
                return Ok(());
            }
            ["log", ..] => return Err(invalid("remove this line: the keys of the log are in the file of `holdfast audit keys`")),
            _ => return Err(invalid("it is not `witness NAME KEY [URL]`, `group NAME COUNT MEMBER…` or `quorum NAME`")),
        };
        if name == "none" || self.position(name).is_ok() {
            return Err(invalid(format!("the name {name} is already in use")));
        }
        self.entries.push((name.to_owned(), entry));
        let witnesses = self.witnesses().count();
        if witnesses.max(self.entries.len() - witnesses) > ENTRIES_MAX {
            return Err(invalid(format!("a policy can have at most {ENTRIES_MAX} witnesses and {ENTRIES_MAX} groups")));
        }
        Ok(())
    }

    fn new_witness(&self, key: &str, url: Option<&str>) -> Result<Entry, Invalid> {
        let witness = Witness::parse(key, url)?;
        if self.witnesses().any(|other| other.public == witness.public) {
            return Err(invalid("an earlier witness has the same key"));
        }
        Ok(Entry::Witness(witness))
    }

    fn new_group(&self, needed: &str, names: &[&str]) -> Result<Entry, Invalid> {
        let mut members = Vec::new();
        for name in names {
            let member = self.position(name)?;
            let lists_it =
                |(_, entry): &(String, Entry)| matches!(entry, Entry::Group { members, .. } if members.contains(&member));
            if members.contains(&member) || self.entries.iter().any(lists_it) {
                return Err(invalid(format!("{name} is already a member of a group")));
            }
            members.push(member);
        }
        let needed = match needed {
            "any" => 1,
            "all" => members.len(),
            count => usize::try_from(text::number(count, "the count")?).unwrap_or(usize::MAX),
        };
        if !(1..=members.len()).contains(&needed) {
            return Err(invalid("the count must be between 1 and the number of members"));
        }
        Ok(Entry::Group { needed, members })
    }

    fn position(&self, name: &str) -> Result<usize, Invalid> {
        let found = self.entries.iter().position(|(known, _)| known == name);
        found.ok_or_else(|| invalid(format!("no earlier line defines {name}")))
    }
}
