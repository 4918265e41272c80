//! The outline of a file: its functions, types with their derives, modules, and the line ranges of its tests.

use std::ops::RangeInclusive;

use syn::{Attribute, spanned::Spanned, visit::Visit};

/// The declarations of one file.
#[derive(Default)]
pub(crate) struct Outline {
    pub(crate) functions: Vec<Function>,
    pub(crate) types: Vec<Type>,
    pub(crate) modules: Vec<Module>,
    /// Line numbers start at 1.
    pub(crate) test_lines: Vec<RangeInclusive<usize>>,
}

/// A function or a method with a body.
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) line: usize,
    pub(crate) lines: usize,
}

/// A struct or an enum.
pub(crate) struct Type {
    pub(crate) name: String,
    pub(crate) line: usize,
    pub(crate) derives: Vec<String>,
}

/// A module declaration.
pub(crate) struct Module {
    pub(crate) name: String,
    /// `#[cfg(test)] mod name;` whose body is another file.
    pub(crate) is_test_file: bool,
}

impl Outline {
    pub(crate) fn of(file: &syn::File) -> Outline {
        let mut outline = Outline::default();
        outline.visit_file(file);
        outline
    }

    fn record_test(&mut self, attributes: &[Attribute], item: &impl Spanned) {
        if attributes.iter().any(is_test_attribute) {
            let span = item.span();
            self.test_lines.push(span.start().line..=span.end().line);
        }
    }

    fn record_function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let line = signature.span().start().line;
        self.functions.push(Function { name: signature.ident.to_string(), line, lines: body.span().end().line + 1 - line });
    }

    fn record_type(&mut self, name: &syn::Ident, attributes: &[Attribute]) {
        let derives = attributes.iter().filter(|attribute| attribute.path().is_ident("derive"));
        let mut names = Vec::new();
        for derive in derives {
            // The compiler reports a `derive` attribute that is not a list of paths.
            let _ = derive.parse_nested_meta(|meta| {
                names.extend(meta.path.segments.last().map(|segment| segment.ident.to_string()));
                Ok(())
            });
        }
        self.types.push(Type { name: name.to_string(), line: name.span().start().line, derives: names });
    }
}

impl<'ast> Visit<'ast> for Outline {
    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        self.record_test(&item.attrs, item);
        self.record_function(&item.sig, &item.block);
        syn::visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.record_test(&item.attrs, item);
        self.record_function(&item.sig, &item.block);
        syn::visit::visit_impl_item_fn(self, item);
    }

    fn visit_item_impl(&mut self, item: &'ast syn::ItemImpl) {
        self.record_test(&item.attrs, item);
        syn::visit::visit_item_impl(self, item);
    }

    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        self.record_test(&item.attrs, item);
        let is_test_file = item.content.is_none() && item.attrs.iter().any(is_test_attribute);
        self.modules.push(Module { name: item.ident.to_string(), is_test_file });
        syn::visit::visit_item_mod(self, item);
    }

    fn visit_item_struct(&mut self, item: &'ast syn::ItemStruct) {
        self.record_test(&item.attrs, item);
        self.record_type(&item.ident, &item.attrs);
    }

    fn visit_item_enum(&mut self, item: &'ast syn::ItemEnum) {
        self.record_test(&item.attrs, item);
        self.record_type(&item.ident, &item.attrs);
    }
}

/// `#[test]`, `#[tokio::test]`, `#[cfg(test)]`, `#[cfg(any(test, …))]`; not `#[cfg(not(test))]`.
fn is_test_attribute(attribute: &Attribute) -> bool {
    if attribute.path().segments.last().is_some_and(|segment| segment.ident == "test") {
        return true;
    }
    let syn::Meta::List(list) = &attribute.meta else { return false };
    let words = list.tokens.to_string();
    let mentions_test =
        words.split(|character: char| !character.is_alphanumeric() && character != '_').any(|word| word == "test");
    list.path.is_ident("cfg") && mentions_test && !words.contains("not")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outline_lists_functions_types_and_test_lines() {
        let text = "#[derive(Clone, Debug)]\nstruct A;\nimpl A {\n    fn one(&self) {\n    }\n}\nimpl Tr for A {\n    fn get_x() {}\n}\n#[cfg(test)]\nmod tests {\n    fn two() {}\n}\n#[cfg(test)]\nmod more;\n";
        let outline = Outline::of(&syn::parse_file(text).unwrap());
        assert_eq!(outline.types[0].derives, ["Clone", "Debug"]);
        let functions_found: Vec<_> = outline.functions.iter().map(|f| (f.name.as_str(), f.line, f.lines)).collect();
        assert_eq!(functions_found, [("one", 4, 2), ("get_x", 8, 1), ("two", 12, 1)]);
        assert_eq!(outline.test_lines, [10..=13, 14..=15]);
        assert!(outline.modules[1].is_test_file);
    }
}
