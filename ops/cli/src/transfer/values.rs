//! What is said of a value that is imported, and which values are refused because nobody could use them.

use proto_text::unseen;

use crate::{
    documents::{Flaw, Remark, Remarks, ends_with_break, has_reference},
    value::Plain,
};

/// How texts begin that somebody has encrypted, with what, and what gives the text itself.
const ENCRYPTED: [(&str, &str, &str); 3] = [
    ("ENC[AES256_GCM,", "SOPS", "`sops decrypt`"),
    ("ENC[PKCS7,", "hiera-eyaml", "`eyaml decrypt`"),
    ("$ANSIBLE_VAULT;", "Ansible", "`ansible-vault view`"),
];

/// Why a text is no secret yet: a value, or a whole document.
fn encrypted(text: &str) -> Option<String> {
    let (_, whose, way) = ENCRYPTED.iter().find(|(start, ..)| text.starts_with(start))?;
    Some(format!("this is encrypted by {whose}: import the output of {way}"))
}

/// # Errors
/// When all of the document is encrypted.
pub(super) fn check_document(text: &str) -> Result<(), Flaw> {
    encrypted(text.trim_start()).map_or(Ok(()), |reason| Err(Flaw::new(1, 0, reason)))
}

/// # Errors
/// When the value, or a field of it, is encrypted, or is a key whose line breaks were lost.
pub(super) fn check(plain: &Plain, line: usize) -> Result<(), Flaw> {
    let reason = match plain {
        Plain::Bytes(bytes) => std::str::from_utf8(bytes).ok().and_then(|text| encrypted(text).or_else(|| has_lost_lines(text))),
        Plain::Fields(fields) => fields.values().find_map(|json| encrypted(json.trim_start_matches('"'))),
    };
    reason.map_or(Ok(()), |reason| Err(Flaw::new(line, 0, reason)))
}

/// Whether the value is masked, or [`check`] would refuse it.
pub(crate) fn looks_unusable(plain: &Plain) -> bool {
    check(plain, 0).is_err() || remarks_with_references(plain, 0).contains(&(Remark::Masked, 0))
}

fn has_lost_lines(text: &str) -> Option<String> {
    let is_on_one_line = text.starts_with("-----BEGIN ") && text.contains("----- ") && !text.trim_end().contains('\n');
    let reason = "this PEM key has no line breaks: write it on several lines, after `|` in YAML or in quotes in dotenv";
    is_on_one_line.then(|| reason.to_owned())
}

/// Notes what nobody sees in a value, and what a backslash made of a path.
pub(super) fn remark(plain: &Plain, line: usize, remarks: &mut Remarks) {
    let look = |text: &str, remarks: &mut Remarks| {
        let found = [
            (Remark::Path, has_lost_backslash(text)),
            (Remark::Unseen, unseen(text).is_some()),
            (Remark::Masked, is_masked(text)),
            (Remark::Newline, ends_with_break(text)),
            (Remark::Written, text.starts_with("-----BEGIN ") && text.contains("-----\\n")),
        ];
        let found = found.into_iter().find(|(_, is_there)| *is_there);
        remarks.extend(found.map(|(remark, _)| (remark, line)));
    };
    match plain {
        Plain::Bytes(bytes) => std::str::from_utf8(bytes).into_iter().for_each(|text| look(text, remarks)),
        Plain::Fields(_) => {
            let fields = plain.field_names().into_iter().filter_map(|name| plain.field(name));
            fields.for_each(|text| look(&String::from_utf8_lossy(&text), remarks));
        }
    }
}

/// As [`remark`], for formats in which quotes do not mark a reference as literal.
pub(super) fn remarks_with_references(plain: &Plain, line: usize) -> Remarks {
    let mut remarks = Remarks::new();
    remark(plain, line, &mut remarks);
    if has_reference(&String::from_utf8_lossy(&plain.raw())) {
        remarks.push((Remark::Reference, line));
    }
    remarks
}

/// `"C:\temp\new"`, `"CORP\tom"` and `"\\server\new"` in double quotes: `\t` and `\n` are a tab and a line break.
fn has_lost_backslash(text: &str) -> bool {
    let is_drive =
        matches!(text.as_bytes(), [drive, b':', sign, _, ..] if drive.is_ascii_alphabetic() && sign.is_ascii_control());
    // YAML knows `\L` and `\P`, too.
    let words: Vec<&str> = text.split(|sign: char| sign.is_control() || matches!(sign, '\u{2028}' | '\u{2029}')).collect();
    let is_word = |word: &&str| !word.is_empty() && word.chars().all(|sign| sign.is_alphanumeric() || "\\._-$".contains(sign));
    let is_name = words.len() == 2 || (words.len() > 2 && text.starts_with('\\'));
    is_drive || (is_name && words.iter().all(is_word))
}

/// `********`, `<sensitive>`, `[REDACTED]`: what Terraform, logs and our own tables show.
fn is_masked(text: &str) -> bool {
    const WORDS: [&str; 6] = ["sensitive", "sensitive value", "redacted", "masked", "hidden", "secret"];
    let is_dots = |sign: char| text.chars().count() > 2 && text.chars().all(|other| other == sign);
    let inner =
        [("<", ">"), ("(", ")"), ("[", "]")].iter().find_map(|(open, close)| text.strip_prefix(open)?.strip_suffix(close));
    ['*', '•', '●'].into_iter().any(is_dots) || inner.is_some_and(|inner| WORDS.contains(&inner.to_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use super::super::Form;

    #[test]
    fn what_somebody_has_encrypted_is_refused_with_what_opens_it() {
        for (form, text, way) in [
            (Form::Yaml, "a: ENC[AES256_GCM,data:x,type:str]\n", "sops decrypt"),
            (Form::Json, r#"{"a":{"b":"ENC[AES256_GCM,data:x]"}}"#, "sops decrypt"),
            (Form::Dotenv, "a=ENC[AES256_GCM,data:x]\n", "sops decrypt"),
            (Form::Yaml, "a: ENC[PKCS7,MIIBi]\n", "eyaml decrypt"),
            (Form::Yaml, "$ANSIBLE_VAULT;1.1;AES256\n6231\n", "ansible-vault view"),
            (Form::Yaml, "a: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6231\n", "ansible-vault view"),
        ] {
            let said = form.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string();
            assert!(said.contains(way), "{said}");
        }
    }

    #[test]
    fn a_key_that_lost_its_lines_is_refused() {
        for text in [
            "A: >\n  -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n",
            "A: -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n",
        ] {
            assert!(Form::Yaml.parse(text).err().unwrap().to_string().contains("no line breaks"), "{text}");
        }
        assert!(Form::Yaml.parse("A: |\n  -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n").is_ok());
    }

    #[test]
    fn what_nobody_sees_in_a_value_is_said() {
        let said =
            |form: Form, text: &str| form.parse(text).unwrap_or_else(|failure| panic!("{text}: {failure}")).remarks.join("\n");
        for (form, text) in [
            (Form::Dotenv, "B=1\nA=x\u{200b}\n"),
            (Form::Dotenv, "B=1\nA='x\u{a0}'\n"),
            (Form::Docker, "B=1\nA=x\u{feff}\n"),
            (Form::Yaml, "B: 1\nA: x\u{200b}\n"),
            (Form::Csv, "name,value\nA,x \n"),
            (Form::Json, "{\"B\": 1,\n\"A\": \"x\\r\"}"),
            (Form::Json, "{\"B\": 1,\n\"A\": {\"b\": \"\\u001b[32mx\"}}"),
        ] {
            assert!(said(form, text).contains("the value on line 2 contains an invisible character"), "{text:?}");
        }
        for (form, text) in [
            (Form::Json, r#"{"A": "C:\temp"}"#),
            (Form::Yaml, r#"A: "C:\new\tmp""#),
            (Form::Json, r#"{"A": {"user": "CORP\tom"}}"#),
            (Form::Json, r#"{"A": "CORP\bob"}"#),
            (Form::Yaml, r#"A: "CORP\nancy""#),
            (Form::Dotenv, r#"A="CORP\tom""#),
            (Form::Dotenv, r#"A="\\server\new""#),
            (Form::Json, r#"{"A": "\\\\server\new\temp"}"#),
        ] {
            assert!(said(form, text).contains("where a backslash may be meant"), "{text}");
        }
        for (form, text) in [
            (Form::Dotenv, "api = <sensitive>\n"),
            (Form::Yaml, "A: '********'\n"),
            (Form::Json, r#"{"A": {"b": "[REDACTED]"}}"#),
            (Form::Csv, "name,value\nA,••••••••\n"),
        ] {
            assert!(said(form, text).contains("a placeholder or a masked secret"), "{text}");
        }
        for (form, text) in [
            (Form::Yaml, "A: |\n  x\n"),
            (Form::Yaml, "A: |+\n  x\n\nB: 1\n"),
            (Form::Json, r#"{"A": "x\r\n"}"#),
            (Form::Dotenv, r#"A="x\n""#),
            (Form::Dotenv, "A='\nx\n'\n"),
        ] {
            assert!(said(form, text).contains("ends with a newline, which is kept"), "{text}");
        }
        for (form, text) in [
            (Form::Dotenv, r"A='-----BEGIN KEY-----\nQUJD\n-----END KEY-----\n'"),
            (Form::Json, r#"{"A": "-----BEGIN KEY-----\\nQUJD\\n-----END KEY-----"}"#),
        ] {
            assert!(said(form, text).contains("instead of line breaks: put it"), "{text}");
        }
        for (form, text) in [(Form::Yaml, "A: op://a/b/c\n"), (Form::Json, r#"{"A": "ref+awssecrets://a"}"#)] {
            assert!(said(form, text).contains("variables are not expanded"), "{text}");
        }
        assert_eq!(said(Form::Json, r#"{"A": "C:\\temp", "B": "one\ntwo\nthree", "C": "**", "D": "<x>"}"#), "");
    }
}
