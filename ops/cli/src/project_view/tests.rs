//! Runs the vectors that the Python SDK runs too.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::*;
use crate::{
    delivery::{Entry, Folder, Listing, SecretId, Snapshot},
    exit::Exit,
    expression::Expression,
    settings::Globals,
    value::Plain,
};

#[derive(Deserialize)]
struct Vectors {
    variables: BTreeMap<String, String>,
    composition: Vec<Composition>,
    projects: Vec<Project>,
}

#[derive(Deserialize)]
struct Composition {
    text: String,
    value: Option<String>,
    error: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Project {
    name: String,
    project: String,
    #[serde(default)]
    files: BTreeMap<String, String>,
    environment: Option<String>,
    secrets: BTreeMap<String, serde_json::Value>,
    variables: Option<BTreeMap<String, String>>,
    reads: Option<BTreeSet<String>>,
    error: Option<String>,
    #[serde(default)]
    names: Vec<String>,
}

fn vectors() -> Vectors {
    serde_json::from_str(include_str!("../../../../proto/tests/vectors/project.json")).unwrap()
}

impl Project {
    fn environment(&self) -> &str {
        self.environment.as_deref().unwrap_or("development")
    }

    fn view(&self) -> Result<ProjectView, Failure> {
        let folder = tempfile::tempdir().unwrap();
        self.files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        let file = ProjectFile::parse(folder.path(), &self.project)?;
        let selection = project_selection(folder.path(), &file, self.environment())?;
        Ok(ProjectView {
            file,
            environment: self.environment().to_owned(),
            root: folder.path().to_owned(),
            selection,
            ignored: Vec::new(),
        })
    }

    /// A reader that has a cache instead of a cluster.
    fn reader(&self, view: &ProjectView) -> Reader {
        let environment = self.environment().to_owned();
        let mut cache = Snapshot::default();
        for entry in view.file.folders() {
            let prefix = crate::secret_path::folder(entry.trim_prefix(&format!("{environment}:")));
            let paths = self.secrets.keys().filter(|path| path.starts_with(&prefix)).cloned().collect();
            cache.folders.insert(Folder { environment: environment.clone(), prefix }, Listing { paths, read_at_ms: 0 });
        }
        for (path, value) in &self.secrets {
            let plain = value.as_str().map_or_else(|| crate::value::plain(value), Plain::bytes);
            let id = SecretId { environment: environment.clone(), path: path.clone(), version: 0 };
            cache.secrets.insert(id, Entry { plain, version: 1, read_at_ms: 0, expires_at_ms: 0 });
        }
        Reader::offline(&Session::offline(&Globals::default()).with_environment(&environment), cache)
    }

    /// The variables, and the paths that were read.
    async fn read(&self) -> Result<(BTreeMap<String, String>, BTreeSet<String>), Failure> {
        let view = self.view()?;
        let mut reader = self.reader(&view);
        let selected = view.read(&mut reader, &[]).await?;
        let text = selected.variables.iter().map(|(name, value)| (name.to_owned(), String::from_utf8(value.to_vec()).unwrap()));
        Ok((text.collect(), reader.read_set.secrets.into_iter().map(|id| id.path).collect()))
    }
}

#[test]
fn composed_values_match_the_shared_vectors() {
    let Vectors { variables, composition, .. } = vectors();
    for Composition { text, value, error } in composition {
        let result = match Expression::parse(&text) {
            Err(error) => Err(format!("{error:?}").to_lowercase().replace("default", "name")),
            Ok(expression) if expression.names().any(|name| !variables.contains_key(name)) => Err("missing".to_owned()),
            Ok(expression) => Ok(expression.expand(|name| variables[name].as_bytes()).unwrap().to_vec()),
        };
        assert_eq!(result, value.map(String::into_bytes).ok_or_else(|| error.unwrap()), "{text}");
    }
}

#[tokio::test]
async fn projects_match_the_shared_vectors() {
    for project in vectors().projects {
        let name = &project.name;
        match (project.read().await, project.error.as_deref()) {
            (Ok((variables, reads)), _) => {
                assert_eq!(Some(variables), project.variables, "{name}");
                assert_eq!(&reads, project.reads.as_ref().unwrap_or(&reads), "{name}");
            }
            (Err(failure), None) => panic!("{name}: {failure}"),
            (Err(failure), Some(kind)) => {
                assert_eq!(failure.exit, if kind == "missing" { Exit::NotFound } else { Exit::Usage }, "{name}: {failure}");
                assert!(project.names.iter().all(|word| failure.to_string().contains(word)), "{name}: {failure}");
            }
        }
    }
}

#[tokio::test]
async fn the_listing_and_a_read_by_name_agree_with_a_read_of_everything() {
    for project in vectors().projects {
        let Some(expected) = &project.variables else { continue };
        let view = project.view().unwrap();
        let mut reader = project.reader(&view);
        let list = view.list(&mut reader).await.unwrap();
        assert!(reader.read_set.secrets.is_empty(), "{}", project.name);
        for (name, text) in expected {
            let found = view.read_one(&mut project.reader(&view), name).await.unwrap().unwrap();
            assert_eq!(found.value.unwrap().raw().as_slice(), text.as_bytes(), "{}: {name}", project.name);
            match (found.field, found.source.folder_path()) {
                (Some(_), Some(path)) => assert!(list.field_candidates(name).contains(&path), "{}: {name}", project.name),
                _ => assert_eq!(list.variables[name].source, found.source, "{}: {name}", project.name),
            }
        }
    }
}
