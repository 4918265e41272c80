//! Guards for Jinja's built-in filters, which would turn a missing field into `null` or into nothing.

use std::{
    fmt,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use minijinja::{
    Environment, Error, ErrorKind, UndefinedBehavior, Value,
    value::{Kwargs, Object, ObjectRepr, Rest, ValueKind, ValueOrKwargs},
};

use super::engine::{FUEL, unprintable};

/// Filters that convert their input to text or to a number.
const CONVERSION_FILTERS: &str =
    "capitalize e escape float format indent int join lower pprint replace safe string sum title trim upper";
const DEPTH_MAX: usize = 200;

static BUILT_IN: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_fuel(Some(FUEL));
    environment
});

/// Replaces null fields, and records when one is converted to text. Operators such as `~` cannot be guarded in another way.
#[derive(Debug)]
pub(super) struct NullProbe(pub(super) Arc<AtomicBool>);

impl Object for NullProbe {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn is_true(self: &Arc<Self>) -> bool {
        false
    }

    fn render(self: &Arc<Self>, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.store(true, Ordering::Relaxed);
        write!(formatter, "{}", Value::from(()))
    }
}

fn is_null(value: &Value) -> bool {
    value.is_none() || value.downcast_object_ref::<NullProbe>().is_some()
}

/// Represents a number as a string, to preserve its digits. MiniJinja's "safe" flag, which is unused because auto-escaping is
/// off, marks it as a number for `tojson`.
pub(super) fn decimal(digits: &str) -> Value {
    Value::from_safe_string(digits.to_owned())
}

fn is_decimal(value: &Value) -> bool {
    value.is_safe() && value.as_str().is_some_and(|text| text.parse::<serde_json::Number>().is_ok())
}

/// The result of a filter is ordinary text, even if it looks like a number.
fn unmark_decimal(value: Value) -> Value {
    if is_decimal(&value) { Value::from(value.to_string()) } else { value }
}

pub(super) fn guard(environment: &mut Environment<'_>) {
    for name in CONVERSION_FILTERS.split(' ') {
        environment.add_filter(name, move |arguments: Rest<ValueOrKwargs>| convert(name, arguments.into_values()));
    }
    environment.add_test("none", |value: Value| is_null(&value));
    environment.add_filter("tojson", |arguments: Rest<ValueOrKwargs>| to_json(arguments.into_values()));
}

fn convert(name: &str, arguments: Vec<Value>) -> Result<Value, Error> {
    let named = arguments.last().filter(|last| last.is_kwargs()).and_then(|last| last.get_attr("attribute").ok());
    let positional = arguments.get(2).filter(|_| name == "join").cloned();
    let used = match named.filter(|attribute| !attribute.is_undefined()).or(positional) {
        Some(attribute) => built_in("map", &[arguments[0].clone(), Kwargs::from_iter([("attribute", attribute)]).into()])?,
        // `format` takes single fields from a map, and refuses a missing one by itself.
        None => arguments
            .iter()
            .filter(|value| name != "format" || value.kind() != ValueKind::Map || value.is_kwargs())
            .cloned()
            .collect(),
    };
    let not_null = |leaf: &Value| {
        if leaf.is_none() { Err(unprintable("a field that is null")) } else { Ok(leaf.clone()) }
    };
    map_leaves(&used, 0, &not_null)?;
    built_in(name, &arguments).map(unmark_decimal)
}

/// The built-in filter cannot write raw digits. So a [`decimal`] passes through it as a marked string, whose quotes are then removed.
fn to_json(mut arguments: Vec<Value>) -> Result<Value, Error> {
    let mark = uuid::Uuid::new_v4();
    let marked = |leaf: &Value| match leaf {
        _ if is_decimal(leaf) => Ok(Value::from(format!("{mark}{leaf}{mark}"))),
        _ if is_null(leaf) => Ok(Value::from(())),
        _ => Ok(leaf.clone()),
    };
    if let Some(input) = arguments.first_mut() {
        *input = map_leaves(input, 0, &marked)?;
    }
    let json = built_in("tojson", &arguments)?.to_string();
    Ok(unmark_decimal(Value::from_safe_string(json.replace(&format!("\"{mark}"), "").replace(&format!("{mark}\""), ""))))
}

/// Applies `change` to each scalar in `value`, and refuses a missing field at any depth.
pub(super) fn map_leaves(value: &Value, depth: usize, change: &dyn Fn(&Value) -> Result<Value, Error>) -> Result<Value, Error> {
    if depth > DEPTH_MAX {
        return Err(unprintable("a value that is nested so deeply"));
    }
    let inner = |item: Value| map_leaves(&item, depth + 1, change);
    match value.kind() {
        // `string` refuses every undefined value but that of `x if false`.
        ValueKind::Undefined => built_in("string", std::slice::from_ref(value)).map(|_| value.clone()),
        ValueKind::Invalid => Err(ErrorKind::InvalidOperation.into()),
        ValueKind::Seq | ValueKind::Iterable => value.try_iter()?.map(inner).collect::<Result<Vec<_>, _>>().map(Value::from),
        ValueKind::Map => {
            let pairs = value.try_iter()?.map(|key| value.get_item(&key).and_then(inner).map(|item| (key, item)));
            pairs.collect::<Result<Vec<_>, _>>().map(Value::from_pairs)
        }
        _ => change(value),
    }
}

fn built_in(name: &str, arguments: &[Value]) -> Result<Value, Error> {
    BUILT_IN.empty_state().apply_filter(name, arguments)
}
