//! Secrets with their versions, from one mount to the one of the same name.

use std::{cell::RefCell, collections::BTreeSet};

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    api::{Name, Server, Trouble},
    metadata::{Known, Standing},
    report::Fate,
    source::Source,
    target::Target,
};
use crate::transfer::several;

/// How often a secret is begun again that somebody else has changed meanwhile.
const TRIES: usize = 4;

/// One mount.
pub(super) struct Secrets<'a> {
    pub(super) source: &'a Source,
    pub(super) target: &'a Target,
    /// Its path, which ends in `/`.
    pub(super) mount: &'a str,
    /// Whether Vault's value is put where another one stands.
    pub(super) overwrite: bool,
    /// Collects the overwritten secrets, whose version numbers mean other values than in Vault.
    pub(super) renumbered: &'a RefCell<BTreeSet<String>>,
}

/// What an import would do with a secret, and what of it would not come along.
pub(super) struct Outlook {
    pub(super) fate: Fate,
    pub(super) lacks: Option<String>,
}

/// How the versions here relate to those in Vault.
enum Comparison {
    Same,
    /// An interrupted import has not destroyed the placeholder with this number.
    Placeholder(u64),
    Different(String),
}

/// What takes the number of a version whose value is refused. An empty value could not be told from one that a user has written.
fn placeholder() -> Value {
    json!({ "holdfast_import": "placeholder for a refused value" })
}

impl Secrets<'_> {
    /// Looks at what is known of a secret on both sides; no value is read.
    pub(super) async fn look(&self, name: &Name) -> Result<Outlook, Trouble> {
        let there = Outlook { fate: Fate::There, lacks: None };
        let Some(theirs) = self.known(self.source, &name.text).await? else { return Ok(there) };
        let found = if name.is_here { self.known(self.target, &name.text).await? } else { None };
        let (is_new, ours) = (found.is_none(), found.unwrap_or_else(Known::blank));
        if let Some(why) = theirs.flaw(&ours).filter(|_| !self.overwrite) {
            return Ok(Outlook { fate: Fate::Left(why), lacks: None });
        }
        let is_same = theirs.newest == ours.newest && theirs.about == ours.about && theirs.hidden(&ours).next().is_none();
        let fate = match is_same {
            _ if is_new => Fate::New,
            true => Fate::There,
            false => Fate::Newer,
        };
        let unreadable = theirs.unreadable(&ours);
        let deleted = (!unreadable.is_empty()).then(|| {
            format!("the value of version {}, which is deleted: `vault kv undelete` makes it readable", several(&unreadable))
        });
        let expiring = theirs.expiring.iter().filter(|(number, _)| **number > ours.newest || ours.is_live(**number));
        let expiring =
            expiring.map(|(number, time)| format!("the expiry of version {number} at {time}: here it expires later or never"));
        let lacks: Vec<String> = deleted.into_iter().chain(expiring).chain(theirs.unsupported.iter().cloned()).collect();
        Ok(Outlook { fate, lacks: (!lacks.is_empty()).then(|| lacks.join("; ")) })
    }

    /// Brings a secret to where it stands in Vault.
    pub(super) async fn bring(&self, name: &Name) -> Result<Fate, Trouble> {
        let (mut name, mut tries) = (name.clone(), 1);
        loop {
            match self.try_to_bring(&name).await {
                Err(Trouble::Refused(why)) if tries < TRIES && why.contains("check-and-set") => {
                    name.is_here = true;
                    tries += 1;
                }
                done => return done,
            }
        }
    }

    async fn try_to_bring(&self, name: &Name) -> Result<Fate, Trouble> {
        let path = name.text.as_str();
        let Some(theirs) = self.known(self.source, path).await? else { return Ok(Fate::There) };
        let found = if name.is_here { self.known(self.target, path).await? } else { None };
        let (is_new, mut ours) = (found.is_none(), found.unwrap_or_else(Known::blank));
        let mut refused = Vec::new();
        match self.compare(path, &theirs, &ours).await? {
            Comparison::Same => {}
            Comparison::Placeholder(number) => {
                self.change("destroy", path, &json!({ "versions": [number] })).await?;
                ours.versions.insert(number, Standing::Destroyed);
                refused.extend(theirs.is_live(number).then(|| format!("version {number} was refused in an earlier import")));
            }
            Comparison::Different(_) if self.overwrite => return self.replace(path, &theirs, &ours).await,
            Comparison::Different(why) => return Ok(Fate::Left(why)),
        }
        let first = ours.newest + 1;
        if ours.newest == 0 && theirs.expiring.contains_key(&first) {
            // A version gets its expiry from the settings that it is written under.
            self.change("metadata", path, &theirs.about).await?;
        }
        if ours.newest == 0 && theirs.newest > 0 {
            refused.extend(self.add(path, first, &theirs).await?);
        }
        // How many versions are kept has to be known before there are many.
        let is_described = theirs.about != ours.about || (is_new && theirs.newest == 0);
        if is_described {
            self.change("metadata", path, &theirs.about).await?;
        }
        for number in first.max(2)..=theirs.newest {
            refused.extend(self.add(path, number, &theirs).await?);
        }
        let mut is_hidden = false;
        for (number, standing) in theirs.hidden(&ours) {
            self.hide(path, number, standing).await?;
            is_hidden = true;
        }
        if refused.is_empty() && theirs.newest == ours.newest && theirs.is_live(theirs.newest) && !ours.is_live(ours.newest) {
            refused.push(format!("version {} is deleted or destroyed here, and was left that way", ours.newest));
        }
        Ok(match (refused.is_empty(), is_described || is_hidden || theirs.newest > ours.newest) {
            (false, _) => Fate::Left(refused.join("; ")),
            _ if is_new => Fate::New,
            (true, true) => Fate::Newer,
            (true, false) => Fate::There,
        })
    }

    async fn known(&self, server: &impl Server, path: &str) -> Result<Option<Known>, Trouble> {
        let told = server.read(&format!("{}metadata/{path}", self.mount)).await?;
        Ok(told.map(|told| Known::read(&told, Timestamp::now())))
    }

    /// The value of a version, where it can be read.
    async fn value(&self, server: &impl Server, path: &str, number: u64) -> Result<Option<Value>, Trouble> {
        let told = server.read_version(&format!("{}data/{path}", self.mount), number).await?;
        Ok(told.map(|mut told| Some(told["data"].take()).filter(|data| !data.is_null()).unwrap_or_else(|| json!({}))))
    }

    async fn change(&self, operation: &str, path: &str, body: &Value) -> Result<(), Trouble> {
        self.target.write(&format!("{}{operation}/{path}", self.mount), body).await
    }

    async fn compare(&self, path: &str, theirs: &Known, ours: &Known) -> Result<Comparison, Trouble> {
        if let Some(why) = theirs.flaw(ours) {
            return Ok(Comparison::Different(why));
        }
        let Some(number) = theirs.comparable(ours) else { return Ok(Comparison::Same) };
        let Some(here) = self.value(self.target, path, number).await? else { return Ok(Comparison::Same) };
        let there = if theirs.is_live(number) { self.value(self.source, path, number).await? } else { None };
        let is_gone = !theirs.versions.contains_key(&number);
        Ok(match there {
            Some(there) if there == here => Comparison::Same,
            _ if here == placeholder() || (is_gone && here == json!({})) => Comparison::Placeholder(number),
            Some(_) => Comparison::Different(format!("version {number} has a different value here")),
            // An interrupted import has left it. `hide` destroys it.
            None if here == json!({}) => Comparison::Same,
            None => Comparison::Different(format!(
                "version {number} is here, and cannot be compared: Vault does not show its value any more"
            )),
        })
    }

    /// Puts a version under its number. If its value is unreadable or refused, another one takes the number and is destroyed at once.
    /// Returns why Holdfast refuses the value, where it does.
    async fn add(&self, path: &str, number: u64, theirs: &Known) -> Result<Option<String>, Trouble> {
        let put = |value: Value| json!({ "data": value, "options": { "cas": number - 1 } });
        let value = if theirs.is_live(number) { self.value(self.source, path, number).await? } else { None };
        let mut refusal = None;
        if let Some(value) = value {
            match self.change("data", path, &put(value)).await {
                Err(Trouble::Refused(why)) if !why.contains("check-and-set") => {
                    refusal = Some(format!("version {number}: {why}"))
                }
                done => return done.map(|()| None),
            }
        }
        let filler = if refusal.is_some() { placeholder() } else { json!({}) };
        match self.change("data", path, &put(filler)).await {
            // A value rule may refuse the placeholder too.
            Err(Trouble::Refused(_)) if refusal.is_some() => self.change("data", path, &put(json!({}))).await?,
            done => done?,
        }
        self.change("destroy", path, &json!({ "versions": [number] })).await?;
        Ok(refusal)
    }

    /// Hides a version that was live when it came.
    async fn hide(&self, path: &str, number: u64, standing: Standing) -> Result<(), Trouble> {
        let is_empty = self.value(self.target, path, number).await? == Some(json!({}));
        let operation = if standing == Standing::Destroyed || is_empty { "destroy" } else { "delete" };
        self.change(operation, path, &json!({ "versions": [number] })).await
    }

    /// Puts Vault's newest value after what stands here.
    async fn replace(&self, path: &str, theirs: &Known, ours: &Known) -> Result<Fate, Trouble> {
        let value = if theirs.is_live(theirs.newest) { self.value(self.source, path, theirs.newest).await? } else { None };
        let Some(value) = value else {
            return Ok(Fate::Left("its newest version is deleted in Vault, and has a value here".into()));
        };
        self.renumbered.borrow_mut().insert(format!("{}{path}", self.mount));
        if ours.is_live(ours.newest) && self.value(self.target, path, ours.newest).await?.as_ref() == Some(&value) {
            return Ok(Fate::There);
        }
        self.change("data", path, &json!({ "data": value, "options": { "cas": ours.newest } })).await?;
        Ok(Fate::Newer)
    }

    /// As `look`, where secrets have no versions: then only their values tell.
    pub(super) async fn look_plain(&self, name: &Name) -> Result<Outlook, Trouble> {
        Ok(Outlook { fate: self.compare_plain(name).await?.0, lacks: None })
    }

    /// As `bring`, where secrets have no versions.
    pub(super) async fn bring_plain(&self, name: &Name) -> Result<Fate, Trouble> {
        let (fate, value) = self.compare_plain(name).await?;
        if matches!(fate, Fate::New | Fate::Newer) {
            self.target.write(&format!("{}{}", self.mount, name.text), &value).await?;
        }
        Ok(fate)
    }

    /// What becomes of a secret, and its value in Vault.
    async fn compare_plain(&self, name: &Name) -> Result<(Fate, Value), Trouble> {
        let at = format!("{}{}", self.mount, name.text);
        let Some(theirs) = self.source.read(&at).await? else { return Ok((Fate::There, Value::Null)) };
        let ours = if name.is_here { self.target.read(&at).await? } else { None };
        let fate = match ours {
            None => Fate::New,
            Some(ours) if ours == theirs => Fate::There,
            Some(_) if self.overwrite => Fate::Newer,
            Some(_) => Fate::Left("it has a different value here".to_owned()),
        };
        Ok((fate, theirs))
    }
}
