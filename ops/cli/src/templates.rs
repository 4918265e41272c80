//! Templates: the contents of a rendered file, and the command to run when it changes.

mod engine;
mod filters;
mod hook;
mod prefetch;
mod project;
mod rendered;
mod writer;

use std::path::Path;

pub(crate) use self::{
    hook::Hook,
    rendered::Rendered,
    writer::{Writer, groups},
};
use crate::{
    delivery::{Destination, FolderContents, Leases, Reader},
    exit::{Exit, Failure},
    input,
    output::time,
    settings::{TemplateConfig, resolve_path},
};

/// A file to keep up to date.
pub(crate) struct Template {
    pub(crate) body: Body,
    pub(crate) destination: Destination,
    pub(crate) hook: Option<Hook>,
}

/// Where the contents of a file come from.
pub(crate) enum Body {
    /// A Jinja template, and its name for errors.
    Jinja { name: String, text: String },
    /// The exact bytes of one secret or field.
    Value(String),
}

impl Body {
    /// Checks the syntax.
    pub(crate) fn jinja(name: String, text: &str) -> Result<Body, Failure> {
        // An empty template, as left by a failed download or pipe, must not erase a working file.
        if text.trim().is_empty() {
            return Err(Failure::usage(format!("cannot render {name}"), "the template is empty", "check where it came from"));
        }
        engine::check(&name, text)?;
        Ok(Body::Jinja { name, text: text.to_owned() })
    }

    fn unconditional_lookups(&self) -> Vec<&str> {
        match self {
            Body::Jinja { text, .. } => prefetch::unconditional_lookups(text, "secret"),
            Body::Value(text) => vec![text.as_str()],
        }
    }

    pub(crate) async fn render(&self, reader: &mut Reader, leases: &mut Leases) -> Result<Rendered, Failure> {
        engine::load(reader, &self.unconditional_lookups()).await?;
        match self {
            Body::Jinja { name, text } => engine::render(name, text, reader, leases).await,
            Body::Value(text) => {
                let reference = engine::parse_reference(reader, text).await?;
                let null = || Failure::new(Exit::NotFound, format!("cannot use {text}"), "the field is null");
                Ok(Rendered { contents: reader.resolve(&reference).await?.ok_or_else(null)?, folders: FolderContents::new() })
            }
        }
    }
}

impl Template {
    /// The templates of the configuration file `config`. Paths are relative to its folder.
    pub(crate) fn load_all(tables: Vec<TemplateConfig>, config: &Path) -> Result<Vec<Template>, Failure> {
        let mut templates: Vec<Template> = Vec::new();
        for table in tables {
            let template = Template::load(table, config)?;
            let path = &template.destination.path;
            if is_same_file(path, config) || templates.iter().any(|other| other.destination.path == *path) {
                return Err(invalid(config, path, "it is this file, or the destination of another template"));
            }
            templates.push(template);
        }
        Ok(templates)
    }

    /// Renders files that change together.
    pub(crate) async fn render_all(
        group: &[&Template],
        reader: &mut Reader,
        leases: &mut Leases,
    ) -> Result<Vec<Rendered>, Failure> {
        let lookups: Vec<&str> = group.iter().flat_map(|template| template.body.unconditional_lookups()).collect();
        engine::load(reader, &lookups).await?;
        let mut rendered = Vec::new();
        for template in group {
            rendered.push(template.body.render(reader, leases).await?);
        }
        Ok(rendered)
    }

    fn load(table: TemplateConfig, config: &Path) -> Result<Template, Failure> {
        let path = resolve_path(config, &table.destination);
        let invalid = |why: &str| invalid(config, &path, why);
        let body = match (table.source.map(|source| resolve_path(config, &source)), table.contents, table.secret) {
            (Some(source), None, None) if is_same_file(&source, &path) => return Err(invalid("it would overwrite its source")),
            (Some(source), None, None) => Body::jinja(source.display().to_string(), &input::read_text_file(&source)?)?,
            (None, Some(contents), None) => Body::jinja(format!("the contents of {}", path.display()), &contents)?,
            (None, None, Some(secret)) => Body::Value(secret),
            _ => return Err(invalid("give exactly one of source, contents and secret")),
        };
        let timeout = table.command_timeout.map(|text| time::parse_duration(&text)).transpose().map_err(|why| invalid(&why))?;
        if timeout.is_some() && table.command.is_none() {
            return Err(invalid("command_timeout needs a command"));
        }
        let hook = table.command.map(|line| Hook::new(line, timeout));
        let destination = Destination::new(path, table.mode.as_deref(), table.owner.as_deref(), table.group.as_deref())?;
        Ok(Template { body, destination, hook })
    }
}

pub(crate) fn is_same_file(left: &Path, right: &Path) -> bool {
    left.canonicalize().is_ok_and(|left| right.canonicalize().is_ok_and(|right| left == right))
}

fn invalid(config: &Path, destination: &Path, why: &str) -> Failure {
    let why = format!("the template for {}: {why}", destination.display());
    Failure::usage(format!("cannot use {}", config.display()), why, "correct that [[template]] table")
}
