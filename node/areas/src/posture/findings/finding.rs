//! One finding.

pub(in crate::posture) use super::kind::Kind;
use node_domain::areas::posture::{Action, Target};
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::{EnvironmentName, Stamp};

/// The fields are those of `PostureFinding` in the API.
pub(in crate::posture) struct Finding {
    pub(in crate::posture) kind: Kind,
    pub(in crate::posture) severity: Severity,
    pub(in crate::posture) environment: Option<EnvironmentName>,
    pub(in crate::posture) subject: String,
    pub(in crate::posture) owner: String,
    pub(in crate::posture) detail: String,
    pub(in crate::posture) fix: String,
    pub(in crate::posture) needs: &'static str,
    pub(in crate::posture) due: Option<Stamp>,
    /// The health indicator that this finding turns into a warning. Ignored for severity `Note`.
    pub(in crate::posture) indicator: Option<&'static str>,
    /// The alert that the leader raises for this finding. Ignored for severity `Note`.
    pub(in crate::posture) alert: Option<AlertKind>,
    /// What a PDCA cycle can do about it.
    pub(in crate::posture) task: Option<(Action, Target)>,
}

impl Finding {
    /// A finding about something that belongs to no environment.
    pub(super) fn new(kind: Kind, severity: Severity, subject: &str, detail: String, fix: String) -> Finding {
        let subject = subject.to_owned();
        let owner = String::new();
        let alert = kind.alert();
        Finding {
            kind,
            severity,
            environment: None,
            subject,
            owner,
            detail,
            fix,
            needs: "",
            due: None,
            indicator: kind.indicator(),
            alert,
            task: None,
        }
    }

    /// Appends the fix's prerequisites to `text`. Some fixes cause an outage without them.
    pub(in crate::posture) fn with_needs(&self, text: String) -> String {
        if self.needs.is_empty() { text } else { format!("{text}; the fix needs {}", self.needs) }
    }

    pub(super) fn in_environment(self, environment: &EnvironmentName) -> Finding {
        Finding { environment: Some(environment.clone()), ..self }
    }

    pub(super) fn due(self, date: Stamp) -> Finding {
        Finding { due: Some(date), ..self }
    }

    /// Names what a person has to supply or do besides running the fix.
    pub(super) fn needs(self, needs: &'static str) -> Finding {
        Finding { needs, ..self }
    }

    /// Turns the fix into a change request.
    pub(super) fn proposed(self) -> Finding {
        Finding { fix: format!("{} --propose", self.fix), needs: "an approval, and then `holdfast change apply`", ..self }
    }

    /// The subject, with its environment if it has one.
    pub(in crate::posture) fn qualified_subject(&self) -> String {
        self.environment.as_ref().map_or_else(|| self.subject.clone(), |name| format!("{name}:{}", self.subject))
    }
}

/// The approximate time between two moments.
pub(super) fn time_between(first: Stamp, second: Stamp) -> String {
    proto_time::duration::approximate(first.0.abs_diff(second.0) / 1000)
}
