//! Generates two macros that list the services and methods of the client API, so that other crates need no copy of the list.
//!
//! Each passes its list to a macro of the caller: `service!` in the Rust client, and `unary_methods!` in the server.

use prost_types::{FileDescriptorProto, FileDescriptorSet, MethodDescriptorProto};

const PACKAGE: &str = "holdfast.v1";

/// Field numbers in `descriptor.proto`, by which a source location names a service and its methods.
const SERVICE_FIELD: i32 = 6;
const METHOD_FIELD: i32 = 2;

/// A service, with the comments from its `.proto` file.
struct Service<'a> {
    name: &'a str,
    comment: &'a str,
    methods: Vec<Method<'a>>,
}

struct Method<'a> {
    descriptor: &'a MethodDescriptorProto,
    comment: &'a str,
}

/// Returns the source code of both macros. Fails if a service or a method has no comment.
pub(crate) fn generate(descriptors: &FileDescriptorSet) -> Result<String, String> {
    let mut services = Vec::new();
    for file in descriptors.file.iter().filter(|file| file.package() == PACKAGE) {
        services.extend(services_in(file)?);
    }
    let calls: String = services.iter().map(client_call).collect();
    let rules: String = services.iter().map(server_rule).collect();
    Ok(format!(
        "#[doc(hidden)]\n#[macro_export]\nmacro_rules! for_each_service {{ ($callback:path) => {{\n{calls}}} }}\n\n\
         #[doc(hidden)]\n#[macro_export]\nmacro_rules! with_unary_methods {{\n{rules}}}\n"
    ))
}

fn services_in(file: &FileDescriptorProto) -> Result<Vec<Service<'_>>, String> {
    let comment = |path: &[i32], name: &str| {
        let location = file.source_code_info.iter().flat_map(|info| &info.location).find(|location| location.path == path);
        let missing = || format!("{name} in {} has no comment. Add one above it: it documents the Rust client", file.name());
        location.and_then(|location| location.leading_comments.as_deref()).ok_or_else(missing)
    };
    let mut services = Vec::new();
    for (service_index, service) in (0..).zip(&file.service) {
        let mut methods = Vec::new();
        for (method_index, descriptor) in (0..).zip(&service.method) {
            let path = [SERVICE_FIELD, service_index, METHOD_FIELD, method_index];
            methods.push(Method { descriptor, comment: comment(&path, descriptor.name())? });
        }
        let name = service.name();
        services.push(Service { name, comment: comment(&[SERVICE_FIELD, service_index], name)?, methods });
    }
    Ok(services)
}

/// One call of the client's macro. Methods that take a stream are left out, because the client writes them by hand.
fn client_call(service: &Service) -> String {
    let mut calls = String::new();
    let mut streams = String::new();
    for method in service.methods.iter().filter(|method| !method.descriptor.client_streaming()) {
        let list = if method.descriptor.server_streaming() { &mut streams } else { &mut calls };
        list.push_str(&doc_comment(method.comment));
        list.push_str(&signature(method.descriptor));
    }
    let doc = doc_comment(service.comment);
    let name = service.name;
    let accessor = snake_case(name);
    // The client already has a type `Credentials`.
    let type_name = if name == "Credentials" { "LeasedCredentials" } else { name };
    format!(
        "$callback! {{\n{doc}{type_name} as {accessor}_client::{name}Client, raw {accessor};\n\
         calls {{\n{calls}}}\nstreams {{\n{streams}}}\n}}\n"
    )
}

/// The rule that passes the handlers' type and the unary methods of one service to the server's macro.
fn server_rule(service: &Service) -> String {
    let methods = service.methods.iter().map(|method| method.descriptor);
    let unary: String =
        methods.filter(|method| !method.client_streaming() && !method.server_streaming()).map(signature).collect();
    format!("({}, $callback:path, $handlers:ident) => {{ $callback! {{ $handlers;\n{unary}}} }};\n", service.name)
}

/// A line such as `get_many(GetManyRequest) -> GetManyResponse;`.
fn signature(method: &MethodDescriptorProto) -> String {
    let prefix = format!(".{PACKAGE}.");
    let request = method.input_type().trim_start_matches(&prefix);
    let response = method.output_type().trim_start_matches(&prefix);
    // `move` is a keyword.
    let name = if method.name() == "Move" { "r#move".to_owned() } else { snake_case(method.name()) };
    format!("{name}({request}) -> {response};\n")
}

fn doc_comment(comment: &str) -> String {
    comment.lines().map(|line| format!("///{line}\n")).collect()
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}
