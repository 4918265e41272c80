//! The API stays backward compatible: `golden/contract.txt` lists every method, field and enum value of the previous release.
//!
//! `cargo xtask bless` adds what is new. It never drops or changes a line: a client of the release that wrote the
//! line still sends it. A line that no release has had yet may be deleted by hand.

use prost::Message as _;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet, ServiceDescriptorProto};
use std::{collections::HashMap, path::PathBuf};

/// What identifies a part of the contract on the wire, and what it means.
type Line = (String, String);

#[test]
fn every_file_for_clients_has_the_options_for_go_and_java() {
    let contract = FileDescriptorSet::decode(proto::DESCRIPTORS).unwrap();
    for file in contract.file.iter().filter(|file| file.package() == "holdfast.v1") {
        let options = file.options.clone().unwrap_or_default();
        let found = (options.go_package(), options.java_package(), options.java_multiple_files());
        assert_eq!(found, ("holdfast/v1;holdfastv1", "holdfast.v1", true), "{}", file.name());
        assert_eq!(
            options.java_outer_classname().to_lowercase(),
            file.name().replace("holdfast/v1/", "").replace(['_', '.'], "")
        );
    }
}

#[test]
fn every_released_method_field_and_enum_value_is_unchanged() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden/contract.txt");
    let released = read(&std::fs::read_to_string(&path).unwrap_or_default());
    let current = current();
    let broken = broken(&released, &current);
    assert!(broken.is_empty(), "clients of the previous release rely on this:\n{}", broken.join("\n"));
    if std::env::var_os("HOLDFAST_BLESS").is_some_and(|set| set == "1") {
        let text: String = current.iter().map(|(part, meaning)| format!("{part}: {meaning}\n")).collect();
        std::fs::write(path, text).expect("the golden file can be written");
        return;
    }
    let new: Vec<_> = current.iter().filter(|line| !released.contains(line)).map(|(part, _)| part.as_str()).collect();
    assert!(new.is_empty(), "new in the contract; `cargo xtask bless` adds it to golden/contract.txt:\n{}", new.join("\n"));
}

#[test]
fn a_removed_a_renumbered_and_a_retyped_part_are_found() {
    let released = read("a.Put = 1: string path\na.Put = 2: bytes value\na.Secrets.Get: a.Get returns a.Got\n");
    assert!(broken(&released, &released).is_empty());
    let renumbered = read("a.Put = 1: string path\na.Put = 3: bytes value\na.Secrets.Get: a.Get returns a.Got\n");
    assert_eq!(broken(&released, &renumbered), ["a.Put = 2 is gone; it was: bytes value"]);
    let changed = read("a.Put = 1: uint64 path\na.Put = 2: bytes value\na.Secrets.Get: a.Get returns stream a.Got\n");
    assert_eq!(broken(&released, &changed).len(), 2);
    let grown = read("a.Put = 1: string path\na.Put = 2: bytes value\na.Put = 3: bool new\na.Secrets.Get: a.Get returns a.Got\n");
    assert!(broken(&released, &grown).is_empty());
}

/// Released lines that are gone today or mean something else.
fn broken(released: &[Line], current: &[Line]) -> Vec<String> {
    let current: HashMap<_, _> = current.iter().map(|(part, meaning)| (part, meaning)).collect();
    let describe_break = |(part, was): &Line| match current.get(part) {
        None => Some(format!("{part} is gone; it was: {was}")),
        Some(now) if *now != was => Some(format!("{part} was: {was}; now: {now}")),
        Some(_) => None,
    };
    released.iter().filter_map(describe_break).collect()
}

fn read(text: &str) -> Vec<Line> {
    let lines = text.lines().map(|line| line.split_once(": ").expect("a golden line is `part: meaning`"));
    lines.map(|(part, meaning)| (part.to_owned(), meaning.to_owned())).collect()
}

/// The contract as it is compiled, sorted, so that moving a definition to another file changes nothing.
fn current() -> Vec<Line> {
    let files = FileDescriptorSet::decode(proto::DESCRIPTORS).expect("the build script wrote descriptors").file;
    let mut lines = Vec::new();
    for file in files.iter().filter(|file| file.package().starts_with("holdfast.")) {
        file.service.iter().for_each(|service| lines.extend(methods(file.package(), service)));
        file.enum_type.iter().for_each(|descriptor| lines.extend(enum_values(file.package(), descriptor)));
        file.message_type.iter().for_each(|message| fields(file.package(), message, &mut lines));
    }
    lines.sort_by_key(|(part, _)| match part.split_once(" = ") {
        Some((name, number)) => (name.to_owned(), number.parse().unwrap_or(i32::MAX)),
        None => (part.clone(), 0),
    });
    lines
}

fn methods(package: &str, service: &ServiceDescriptorProto) -> Vec<Line> {
    let stream = |streams: bool| if streams { "stream " } else { "" };
    let line = |method: &prost_types::MethodDescriptorProto| {
        let request = format!("{}{}", stream(method.client_streaming()), method.input_type().trim_start_matches('.'));
        let response = format!("{}{}", stream(method.server_streaming()), method.output_type().trim_start_matches('.'));
        (format!("{package}.{}.{}", service.name(), method.name()), format!("{request} returns {response}"))
    };
    service.method.iter().map(line).collect()
}

fn enum_values(scope: &str, descriptor: &EnumDescriptorProto) -> Vec<Line> {
    descriptor
        .value
        .iter()
        .map(|value| (format!("{scope}.{} = {}", descriptor.name(), value.number()), value.name().to_owned()))
        .collect()
}

/// A message without fields has a line of its own, so that its removal is detected too.
fn fields(scope: &str, message: &DescriptorProto, lines: &mut Vec<Line>) {
    let name = format!("{scope}.{}", message.name());
    if message.field.is_empty() {
        lines.push((name.clone(), "empty message".to_owned()));
    }
    lines.extend(message.field.iter().map(|field| (format!("{name} = {}", field.number()), meaning(message, field))));
    message.enum_type.iter().for_each(|descriptor| lines.extend(enum_values(&name, descriptor)));
    message.nested_type.iter().for_each(|nested| fields(&name, nested, lines));
}

fn meaning(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let kind = match field.r#type() {
        Type::Message | Type::Enum => field.type_name().trim_start_matches('.').to_owned(),
        scalar => scalar.as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    };
    let choice = field.oneof_index.and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?));
    let rule = match (field.label(), choice) {
        (Label::Repeated, _) => "repeated ".to_owned(),
        (_, Some(_)) if field.proto3_optional() => "optional ".to_owned(),
        (_, Some(choice)) => format!("{} of ", choice.name()),
        _ => String::new(),
    };
    format!("{rule}{kind} {}", field.name())
}
