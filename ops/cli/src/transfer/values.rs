//! Checks imported values: rejects unusable ones, and warns about suspicious ones.

use proto_text::find_invisible;

use crate::{
    documents::{ParseError, Warning, Warnings, has_reference, has_stray_newline},
    value::Plain,
};

/// Prefixes of encrypted text, each with the tool that produces it and the command that decrypts it.
const ENCRYPTED: [(&str, &str, &str); 3] = [
    ("ENC[AES256_GCM,", "SOPS", "`sops decrypt`"),
    ("ENC[PKCS7,", "hiera-eyaml", "`eyaml decrypt`"),
    ("$ANSIBLE_VAULT;", "Ansible", "`ansible-vault view`"),
];

/// Returns an error message if a value or document is still encrypted.
fn encrypted_reason(text: &str) -> Option<String> {
    let (_, tool, command) = ENCRYPTED.iter().find(|(start, ..)| text.starts_with(start))?;
    Some(format!("this is encrypted by {tool}: import the output of {command}"))
}

/// # Errors
/// When all of the document is encrypted.
pub(super) fn check_document(text: &str) -> Result<(), ParseError> {
    encrypted_reason(text.trim_start()).map_or(Ok(()), |reason| Err(ParseError::new(1, 0, reason)))
}

/// # Errors
/// When the value, or a field of it, is encrypted, or is a key whose line breaks were lost.
pub(super) fn check(plain: &Plain, line: usize) -> Result<(), ParseError> {
    let reason = match plain {
        Plain::Bytes(bytes) => {
            std::str::from_utf8(bytes).ok().and_then(|text| encrypted_reason(text).or_else(|| flattened_pem_reason(text)))
        }
        Plain::Fields(fields) => fields.values().find_map(|json| encrypted_reason(json.trim_start_matches('"'))),
    };
    reason.map_or(Ok(()), |reason| Err(ParseError::new(line, 0, reason)))
}

/// Whether the value is masked, or [`check`] would refuse it.
pub(crate) fn looks_unusable(plain: &Plain) -> bool {
    check(plain, 0).is_err() || all_warnings(plain, 0).contains(&(Warning::Masked, 0))
}

fn flattened_pem_reason(text: &str) -> Option<String> {
    let is_on_one_line = text.starts_with("-----BEGIN ") && text.contains("----- ") && !text.trim_end().contains('\n');
    let reason = "this PEM key has no line breaks: write it on several lines, after `|` in YAML or in quotes in dotenv";
    is_on_one_line.then(|| reason.to_owned())
}

/// Adds a warning for each suspicious value or field, such as one with an invisible character or a lost backslash.
pub(super) fn collect_warnings(plain: &Plain, line: usize, warnings: &mut Warnings) {
    let inspect = |text: &str, warnings: &mut Warnings| {
        let found = [
            (Warning::LostBackslash, has_lost_backslash(text)),
            (Warning::Invisible, find_invisible(text).is_some()),
            (Warning::Masked, is_masked(text)),
            // Unlike the prefixes of `ENCRYPTED`, this one is an ordinary word, so `import --literal` accepts it.
            (Warning::Dotenvx, text.starts_with("encrypted:")),
            (Warning::TrailingNewline, has_stray_newline(text)),
            (Warning::EscapedNewline, text.starts_with("-----BEGIN ") && text.contains("-----\\n")),
        ];
        let found = found.into_iter().find(|(_, applies)| *applies);
        warnings.extend(found.map(|(warning, _)| (warning, line)));
    };
    match plain {
        Plain::Bytes(bytes) => std::str::from_utf8(bytes).into_iter().for_each(|text| inspect(text, warnings)),
        Plain::Fields(_) => {
            let fields = plain.field_names().into_iter().filter_map(|name| plain.field(name));
            fields.for_each(|text| inspect(&String::from_utf8_lossy(&text), warnings));
        }
    }
}

/// Like [`collect_warnings`], but also warns about references, for formats in which quotes do not mark them as literal.
pub(super) fn all_warnings(plain: &Plain, line: usize) -> Warnings {
    let mut warnings = Warnings::new();
    collect_warnings(plain, line, &mut warnings);
    if has_reference(&String::from_utf8_lossy(&plain.raw())) {
        warnings.push((Warning::Reference, line));
    }
    warnings
}

/// Detects a backslash that double quotes turned into a control character, as in `"C:\temp"`, `"CORP\tom"` or `"\\server\tmp"`.
fn has_lost_backslash(text: &str) -> bool {
    let is_drive = matches!(text.as_bytes(), [drive, b':', ch, _, ..] if drive.is_ascii_alphabetic() && ch.is_ascii_control());
    // YAML also has the escapes `\L` and `\P`.
    let words: Vec<&str> = text.split(|ch: char| ch.is_control() || matches!(ch, '\u{2028}' | '\u{2029}')).collect();
    let is_word = |word: &&str| !word.is_empty() && word.chars().all(|ch| ch.is_alphanumeric() || "\\._-$".contains(ch));
    let is_name = words.len() == 2 || (words.len() > 2 && text.starts_with('\\'));
    is_drive || (is_name && words.iter().all(is_word))
}

/// Whether the text is a redaction placeholder from Terraform, a log or our own tables: `********`, `<sensitive>`, `[REDACTED]`.
fn is_masked(text: &str) -> bool {
    const WORDS: [&str; 6] = ["sensitive", "sensitive value", "redacted", "masked", "hidden", "secret"];
    let is_run_of = |ch: char| text.chars().count() > 2 && text.chars().all(|other| other == ch);
    let inner =
        [("<", ">"), ("(", ")"), ("[", "]")].iter().find_map(|(open, close)| text.strip_prefix(open)?.strip_suffix(close));
    ['*', '•', '●'].into_iter().any(is_run_of) || inner.is_some_and(|inner| WORDS.contains(&inner.to_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use super::super::FileFormat;

    #[test]
    fn an_encrypted_file_is_refused_with_the_command_that_decrypts_it() {
        for (form, text, way) in [
            (FileFormat::Yaml, "a: ENC[AES256_GCM,data:x,type:str]\n", "sops decrypt"),
            (FileFormat::Json, r#"{"a":{"b":"ENC[AES256_GCM,data:x]"}}"#, "sops decrypt"),
            (FileFormat::Dotenv, "a=ENC[AES256_GCM,data:x]\n", "sops decrypt"),
            (FileFormat::Yaml, "a: ENC[PKCS7,MIIBi]\n", "eyaml decrypt"),
            (FileFormat::Yaml, "$ANSIBLE_VAULT;1.1;AES256\n6231\n", "ansible-vault view"),
            (FileFormat::Yaml, "a: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6231\n", "ansible-vault view"),
        ] {
            let message = form.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string();
            assert!(message.contains(way), "{message}");
        }
    }

    #[test]
    fn a_value_of_dotenvx_is_a_placeholder() {
        let contents = FileFormat::Dotenv.parse("A=1\nB=\"encrypted:BDqDBibm4wsYqMpCjTQ6\"\n").unwrap();
        assert_eq!(contents.entries.len(), 2);
        assert!(contents.placeholders.concat().contains("line 2 looks encrypted by dotenvx"), "{:?}", contents.placeholders);
    }

    #[test]
    fn a_key_that_lost_its_lines_is_refused() {
        for text in [
            "A: >\n  -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n",
            "A: -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n",
        ] {
            assert!(FileFormat::Yaml.parse(text).err().unwrap().to_string().contains("no line breaks"), "{text}");
        }
        assert!(FileFormat::Yaml.parse("A: |\n  -----BEGIN KEY-----\n  QUJD\n  -----END KEY-----\n").is_ok());
    }

    #[test]
    fn invisible_characters_and_unexpanded_references_cause_warnings() {
        let warnings = |form: FileFormat, text: &str| {
            let contents = form.parse(text).unwrap_or_else(|failure| panic!("{text}: {failure}"));
            [contents.placeholders, contents.warnings].concat().join("\n")
        };
        for (form, text) in [
            (FileFormat::Dotenv, "B=1\nA=x\u{200b}\n"),
            (FileFormat::Dotenv, "B=1\nA='x\u{a0}'\n"),
            (FileFormat::Docker, "B=1\nA=x\u{feff}\n"),
            (FileFormat::Yaml, "B: 1\nA: x\u{200b}\n"),
            (FileFormat::Csv, "name,value\nA,x \n"),
            (FileFormat::Json, "{\"B\": 1,\n\"A\": \"x\\r\"}"),
            (FileFormat::Json, "{\"B\": 1,\n\"A\": {\"b\": \"\\u001b[32mx\"}}"),
        ] {
            assert!(warnings(form, text).contains("the value on line 2 contains an invisible character"), "{text:?}");
        }
        for (form, text) in [
            (FileFormat::Json, r#"{"A": "C:\temp"}"#),
            (FileFormat::Yaml, r#"A: "C:\new\tmp""#),
            (FileFormat::Json, r#"{"A": {"user": "CORP\tom"}}"#),
            (FileFormat::Json, r#"{"A": "CORP\bob"}"#),
            (FileFormat::Yaml, r#"A: "CORP\nancy""#),
            (FileFormat::Dotenv, r#"A="CORP\tom""#),
            (FileFormat::Dotenv, r#"A="\\server\new""#),
            (FileFormat::Json, r#"{"A": "\\\\server\new\temp"}"#),
        ] {
            assert!(warnings(form, text).contains("where a backslash may be meant"), "{text}");
        }
        for (form, text) in [
            (FileFormat::Dotenv, "api = <sensitive>\n"),
            (FileFormat::Yaml, "A: '********'\n"),
            (FileFormat::Json, r#"{"A": {"b": "[REDACTED]"}}"#),
            (FileFormat::Csv, "name,value\nA,••••••••\n"),
        ] {
            assert!(warnings(form, text).contains("a placeholder or a masked secret"), "{text}");
        }
        for (form, text) in [
            (FileFormat::Yaml, "A: |\n  x\n"),
            (FileFormat::Yaml, "A: |+\n  x\n\nB: 1\n"),
            (FileFormat::Json, r#"{"A": "x\r\n"}"#),
            (FileFormat::Dotenv, r#"A="x\n""#),
            (FileFormat::Dotenv, "A='\nx\n'\n"),
        ] {
            assert!(warnings(form, text).contains("ends with a newline, which is kept"), "{text}");
        }
        for (form, text) in [
            (FileFormat::Dotenv, r"A='-----BEGIN KEY-----\nQUJD\n-----END KEY-----\n'"),
            (FileFormat::Json, r#"{"A": "-----BEGIN KEY-----\\nQUJD\\n-----END KEY-----"}"#),
        ] {
            assert!(warnings(form, text).contains("instead of line breaks: put it"), "{text}");
        }
        for (form, text) in [(FileFormat::Yaml, "A: op://a/b/c\n"), (FileFormat::Json, r#"{"A": "ref+awssecrets://a"}"#)] {
            assert!(warnings(form, text).contains("variables are not expanded"), "{text}");
        }
        assert_eq!(warnings(FileFormat::Json, r#"{"A": "C:\\temp", "B": "one\ntwo\nthree", "C": "**", "D": "<x>"}"#), "");
    }
}
