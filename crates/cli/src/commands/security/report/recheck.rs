//! Drops the findings that rules added since then allow, so that closing asks only about what it would refuse.

use strandline_client::{
    AccessReport, Admin, CLUSTER_RESOURCE, Finding, FindingKind, Operation, Resource,
};

/// A finding stays if its request is unknown or the check fails.
pub(super) async fn drop_allowed(report: &mut AccessReport, admin: &Admin) {
    let mut kept = Vec::new();
    for (broker, finding) in std::mem::take(&mut report.findings) {
        if !is_allowed(&finding, admin).await {
            kept.push((broker, finding));
        }
    }
    report.findings = kept;
}

async fn is_allowed(finding: &Finding, admin: &Admin) -> bool {
    let request = request_of(&finding.remedy).filter(|_| finding.kind == FindingKind::NotAllowed);
    let Some((operation, resource)) = request else {
        return false;
    };
    let verdict = admin.check_access(&finding.principal, finding.host, operation, resource);
    verdict.await.is_ok_and(|verdict| verdict.is_allowed)
}

/// The request that a remedy allows. `None` for a prefix, a quoted name and the removal of a deny rule.
fn request_of(remedy: &str) -> Option<(Operation, Resource<'_>)> {
    let words = remedy.strip_prefix("strand security allow ")?;
    if words.contains(['\'', '"', '\\', '*']) {
        return None;
    }
    let words: Vec<_> = words.split(' ').collect();
    let (operation, kind, name) = match words[..] {
        [_, operation, "cluster"] => (operation, "cluster", CLUSTER_RESOURCE),
        [_, operation, kind, name] => (operation, kind, name),
        _ => return None,
    };
    let kind = kind.parse().ok()?;
    Some((operation.parse().ok()?, Resource { kind, name }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_remedy_for_one_resource_names_its_request() {
        for (words, expected) in [
            (
                "allow app write topic a",
                Some((Operation::Write, Resource::topic("a"))),
            ),
            (
                "allow anonymous alter cluster",
                Some((Operation::Alter, Resource::CLUSTER)),
            ),
            ("allow app describe topic 'a-*'", None),
            ("allow app read group 'a b'", None),
            ("revoke --deny app all topic a", None),
        ] {
            let remedy = format!("strand security {words}");
            assert_eq!(request_of(&remedy), expected, "{words}");
        }
    }
}
