//! One Shamir share of a seal key, and its text encoding.
//!
//! ```text
//! "hfs1-" | 80 characters of Crockford's base32 in groups of five, joined by "-"
//! set id 8 | index u8 | threshold u8 | shares u8 | share 32 | checksum 7 = BLAKE3 derive_key(context, the 43 bytes before), cut
//! ```
//! The alphabet has no i, l, o and u; i and l are read as 1 and o as 0, capitals as small letters, and hyphens and white space between
//! the characters are skipped. The checksum finds what was mistyped; it is no proof of origin.

mod set;

use std::sync::LazyLock;

use data_encoding::{BitOrder, Encoding, Specification, Translate};
use zeroize::Zeroizing;

use crate::{
    hex,
    key::{KEY_BYTES, Key, derive_into},
};

pub(crate) use set::check_params;
pub use set::{SHARES_MAX, ShareError, ShareSet};

const PREFIX_STEM: &str = "hfs";
const PREFIX: &str = "hfs1-";
const BODY_BYTES: usize = 8 + 3 + KEY_BYTES;
const CHECKSUM_BYTES: usize = 7;
const SHARE_BYTES: usize = BODY_BYTES + CHECKSUM_BYTES;
const GROUP_CHARACTERS: usize = 5;
const CHECKSUM_CONTEXT: &str = "holdfast/v1/share checksum";

/// The number of characters after a share's prefix, without separators.
pub const SHARE_CHARACTERS: usize = SHARE_BYTES / 5 * 8;

const _: () = assert!(SHARE_BYTES.is_multiple_of(5) && SHARE_CHARACTERS.is_multiple_of(GROUP_CHARACTERS), "groups come out even");

static CROCKFORD: LazyLock<Encoding> = LazyLock::new(|| {
    let specification = Specification {
        symbols: "0123456789abcdefghjkmnpqrstvwxyz".to_owned(),
        bit_order: BitOrder::MostSignificantFirst,
        translate: Translate { from: "ABCDEFGHJKMNPQRSTVWXYZilILoO".to_owned(), to: "abcdefghjkmnpqrstvwxyz111100".to_owned() },
        ..Specification::new()
    };
    specification.encoding().expect("32 symbols, and each translation is to one of them")
});

/// One holder's share of a seal key. Fewer shares than the threshold reveal nothing about the key.
///
/// It cannot be printed or cloned; only [`Share::text`] exports it.
pub struct Share {
    set_id: [u8; 8],
    index: u8,
    threshold: u8,
    shares: u8,
    part: Key,
}

impl Share {
    /// `part` holds the value of each key byte's polynomial at x = `index`. It is as secret as a key, and is stored like one.
    pub(crate) fn new(set: &ShareSet, index: u8, part: Key) -> Share {
        Share { set_id: set.set_id, index, threshold: set.threshold, shares: set.shares, part }
    }

    /// Parses a share as a user typed it.
    ///
    /// # Errors
    /// If the text is not a valid share. The message never quotes it.
    pub fn parse(text: &str) -> Result<Share, ShareError> {
        let characters = strip_format(text)?;
        let mut bytes = Zeroizing::new([0; SHARE_BYTES]);
        CROCKFORD.decode_mut(&characters[..], &mut bytes[..]).map_err(|partial| ShareError::Mistyped {
            what: format!("character {} after the prefix is not valid in a share", partial.error.position + 1),
        })?;
        let (body, checksum) = bytes.split_at(BODY_BYTES);
        if checksum != compute_checksum(body) {
            return Err(ShareError::Mistyped { what: "its checksum does not match".to_owned() });
        }
        let (set_id, rest) = body.split_at(8);
        let (params, part) = rest.split_at(3);
        let set_id = set_id.try_into().expect("the slice was cut to eight bytes");
        let part = Key::from_slice(part).expect("what is left is as long as a key");
        let share = Share { set_id, index: params[0], threshold: params[1], shares: params[2], part };
        let is_valid = (1..=share.shares).contains(&share.index) && (1..=share.shares).contains(&share.threshold);
        if !is_valid {
            return Err(ShareError::Mistyped {
                what: "its index or threshold is invalid, although its checksum matches".to_owned(),
            });
        }
        Ok(share)
    }

    /// Encodes the share for its holder.
    #[must_use]
    pub fn text(&self) -> Zeroizing<String> {
        let mut bytes = Zeroizing::new([0; SHARE_BYTES]);
        bytes[..8].copy_from_slice(&self.set_id);
        bytes[8..11].copy_from_slice(&[self.index, self.threshold, self.shares]);
        bytes[11..BODY_BYTES].copy_from_slice(self.part.expose());
        let checksum = compute_checksum(&bytes[..BODY_BYTES]);
        bytes[BODY_BYTES..].copy_from_slice(&checksum);
        let mut characters = Zeroizing::new([0; SHARE_CHARACTERS]);
        CROCKFORD.encode_mut(&bytes[..], &mut characters[..]);
        // Allocate the exact length: a reallocation would leave copies in memory.
        let mut text =
            Zeroizing::new(String::with_capacity(PREFIX.len() + SHARE_CHARACTERS + SHARE_CHARACTERS / GROUP_CHARACTERS - 1));
        text.push_str(PREFIX);
        for (position, character) in characters.iter().enumerate() {
            if position > 0 && position.is_multiple_of(GROUP_CHARACTERS) {
                text.push('-');
            }
            text.push(char::from(*character));
        }
        text
    }

    /// The share's number, starting at 1.
    #[must_use]
    pub fn index(&self) -> u8 {
        self.index
    }

    /// Which set it belongs to.
    #[must_use]
    pub fn set_id(&self) -> [u8; 8] {
        self.set_id
    }

    /// The threshold and the total number of shares in its set.
    #[must_use]
    pub fn params(&self) -> (u8, u8) {
        (self.threshold, self.shares)
    }

    pub(crate) fn expose(&self) -> &[u8; KEY_BYTES] {
        self.part.expose()
    }
}

impl std::fmt::Debug for Share {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Share({} of {}, set {})", self.index, self.shares, hex::encode(&self.set_id))
    }
}

fn compute_checksum(body: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut checksum = [0; CHECKSUM_BYTES];
    derive_into(CHECKSUM_CONTEXT, &[body], &mut checksum);
    checksum
}

/// Returns the characters after the prefix, without separators.
fn strip_format(text: &str) -> Result<Zeroizing<[u8; SHARE_CHARACTERS]>, ShareError> {
    let text = text.trim();
    let (prefix, rest) = text.split_once('-').ok_or(ShareError::NotAShare)?;
    if !prefix.eq_ignore_ascii_case(PREFIX.trim_end_matches('-')) {
        let family = prefix.get(..PREFIX_STEM.len()).filter(|family| family.eq_ignore_ascii_case(PREFIX_STEM));
        let version = family.and_then(|family| prefix[family.len()..].parse().ok());
        return Err(version.map_or(ShareError::NotAShare, ShareError::Newer));
    }
    let mut characters = Zeroizing::new([0; SHARE_CHARACTERS]);
    let mut count = 0;
    for character in rest.chars().filter(|character| *character != '-' && !character.is_whitespace()) {
        if let Some(slot) = characters.get_mut(count) {
            *slot = u8::try_from(character).ok().filter(u8::is_ascii_alphanumeric).ok_or_else(|| ShareError::Mistyped {
                what: format!("character {} after the prefix is neither a letter nor a digit", count + 1),
            })?;
        }
        count += 1;
    }
    if count != SHARE_CHARACTERS {
        return Err(ShareError::Mistyped { what: format!("it has {count} characters after the prefix, not {SHARE_CHARACTERS}") });
    }
    Ok(characters)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share() -> Share {
        let set = ShareSet { set_id: [1, 2, 3, 4, 5, 6, 7, 8], threshold: 3, shares: 5, key_check: [0; 8] };
        Share::new(&set, 2, Key::from_bytes(std::array::from_fn(|index| index as u8 * 7)))
    }

    fn refusal(text: &str) -> String {
        Share::parse(text).unwrap_err().to_string()
    }

    #[test]
    fn a_share_is_read_back_however_it_was_typed() {
        let text = share().text();
        assert_eq!(*text, "hfs1-04106-1050r-3gg0g-30m00-e3gn3-ghjmc-9r7x3-4tn2v-c9mq0-xvygp-6976n-1n2qv-dfe4s-f9dkq-kvev6-77bx2");
        assert_eq!(text.len(), text.capacity(), "a string that grew would leave copies behind");
        let bare = format!("hfs1-{}", text[5..].replace('-', ""));
        let spaced = format!("  {}\n", text.replace('-', " ").replacen(' ', "-", 1));
        let confused = text.replace('0', "O").replace('1', "l").replacen("hfsl", "hfs1", 1);
        for typed in [text.to_string(), text.to_uppercase(), bare, spaced, confused] {
            let read = Share::parse(&typed).unwrap();
            assert_eq!((read.index(), read.set_id(), read.params()), (2, share().set_id(), (3, 5)));
            assert_eq!(read.expose(), share().expose());
        }
    }

    #[test]
    fn every_single_character_change_is_named_as_mistyped() {
        let text = share().text();
        let mut changes = 0;
        for position in PREFIX.len()..text.len() {
            for replacement in "0123456789abcdefghijklmnopqrstuvwxyz-!é".chars() {
                let original = text.as_bytes()[position] as char;
                let reads_the_same = match original {
                    '1' => "il1".contains(replacement),
                    '0' => "o0".contains(replacement),
                    other => other == replacement,
                };
                if reads_the_same {
                    continue;
                }
                let mut typed = text[..position].to_owned();
                typed.push(replacement);
                typed.push_str(&text[position + 1..]);
                let message = refusal(&typed);
                assert!(message.starts_with("the share was mistyped"), "{position} {replacement}: {message}");
                changes += 1;
            }
        }
        assert!(changes > 3500, "{changes}");
    }

    #[test]
    fn a_dropped_or_doubled_or_swapped_character_is_named_as_mistyped() {
        let text = share().text();
        for position in PREFIX.len()..text.len() - 1 {
            let before = &text[..position];
            let here = &text[position..=position];
            let after = &text[position + 1..];
            if here == "-" {
                continue;
            }
            assert!(refusal(&format!("{before}{after}")).contains("it has 79 characters"));
            assert!(refusal(&format!("{before}{here}{here}{after}")).contains("it has 81 characters"));
            let next = &after[..1];
            if next != "-" && next != here {
                assert!(refusal(&format!("{before}{next}{here}{}", &after[1..])).contains("checksum"));
            }
        }
    }

    #[test]
    fn text_that_is_not_a_share_is_refused_without_being_quoted() {
        for text in ["", "hfs1", "hunter2", "hfs-abc", "hvs-secretsecret", "é-x"] {
            let message = refusal(text);
            assert!(message.starts_with("this is not a share"), "{text}: {message}");
            assert!(text.len() < 6 || !message.contains(text), "{message}");
        }
        assert!(refusal("hfs2-abc").contains("newer"));
        let long = refusal(&format!("hfs1-{}", "a".repeat(10_000)));
        assert_eq!(long, "the share was mistyped: it has 10000 characters after the prefix, not 80");
        assert_eq!(format!("{:?}", share()), "Share(2 of 5, set 0102030405060708)");
    }
}
