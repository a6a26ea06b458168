//! `/user/rule`: adds one rule for a user, or with `remove` removes it.

use maud::{Markup, html};
use model::access::WILDCARD;
use rpc::v1;

use super::words::{TypedAccess, access_fields, rule_sentence, rule_words};
use super::{is_visitor, may_manage, named_user, principal};
use crate::address::{FormFields, PageAddress, hidden};
use crate::links;
use crate::parts::action::{ActionButton, unless_allowed};
use crate::parts::draft::{DraftValues, is_editing};
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::section;
use crate::parts::preview::{command_with, word_field};
use crate::parts::text::name;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

/// The preview of removing a rule. `pattern` keeps a `*` in its name from being read as a prefix.
pub(super) fn removal(user: &str, rule: &v1::Rule) -> PageAddress {
    let (operation, kind) = rule_words(rule);
    links::page("user/rule")
        .with("name", user)
        .with("remove", "yes")
        .with("effect", if rule.deny { "deny" } else { "allow" })
        .with("operation", operation)
        .with("type", kind)
        .with("resource", &rule.name)
        .with(
            "pattern",
            if rule.prefixed { "prefixed" } else { "literal" },
        )
        .with("host", &rule.host)
        .with_optional("topics-only", rule.topics_only.then_some("yes"))
}

fn requested(query: &FormFields) -> Result<v1::Rule, PageError> {
    let access = TypedAccess::read(query)?;
    let typed = access.name.as_str();
    let (resource, prefixed) = match (query.get("pattern"), typed.strip_suffix('*')) {
        (Some(pattern), _) => (typed, pattern == "prefixed"),
        (None, Some("")) => (WILDCARD, false),
        (None, prefix) if prefix.unwrap_or(typed).contains('*') => {
            let message =
                "a `*` may only end a name; rules match whole names, or prefixes as in `orders-*`";
            return Err(PageError::invalid(message));
        }
        (None, prefix) => (prefix.unwrap_or(typed), prefix.is_some()),
    };
    let deny = match query.text("effect") {
        "" | "allow" => false,
        "deny" => true,
        _ => return Err(PageError::invalid("`effect` must be allow or deny")),
    };
    let topics_only = match query.get("remove") {
        Some(_) => query.get("topics-only").is_some(),
        // The broker narrows a new allow rule anyway, and the preview must show that.
        None => !deny && !prefixed && resource == WILDCARD && query.text("type") == "topic",
    };
    Ok(v1::Rule {
        principal: principal(query.required("name")?),
        resource_type: access.kind.code().into(),
        name: resource.to_owned(),
        prefixed,
        host: access.host.clone(),
        operation: access.operation.code().into(),
        deny,
        topics_only,
    })
}

fn is_removal(visit: &Visit) -> bool {
    visit.query().get("remove").is_some()
}

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let user = named_user(visit).await?;
    let (rule, mut request) = (requested(visit.query())?, v1::UpdateRulesRequest::default());
    match is_removal(visit) {
        true => request.remove.push(rule),
        // The broker narrows a new rule by itself. Asking for that would also narrow a stored one.
        false => request.add.push(v1::Rule {
            topics_only: false,
            ..rule
        }),
    }
    let mut client = visit.api.security();
    let changed = client.update_rules(request).await?.into_inner();
    let notice = match (is_removal(visit), changed.added + changed.removed) {
        (true, 0) => "The rule did not exist.",
        (true, _) => "The rule is removed.",
        (false, 0) => "The rule existed already.",
        (false, _) => "The rule is added.",
    };
    Ok(PageReply::done(links::user(&user.name), notice))
}

pub(crate) async fn show(visit: &Visit, error: Option<PageError>) -> PageResult {
    let (user, query) = (named_user(visit).await?.name, visit.query());
    let is_filled = query.get("operation").is_some() && !is_editing(query);
    let preview = match is_removal(visit) || is_filled {
        true => preview(visit, &user).await,
        false => Ok(html! {}),
    };
    let error = error.or(preview.as_ref().err().cloned());
    let title = if is_removal(visit) {
        "Remove a rule"
    } else {
        "Add a rule"
    };
    super::preview(Some(user.as_str()), title, error).around(html! {
        @if !is_removal(visit) {
            (DraftValues::InAddress.form(visit, preview.as_ref().ok(), html! {
                (hidden("name", &user))
                div.filters { (word_field(query, "effect", "Effect", &["allow", "deny"])) (access_fields(query, true)) }
                p.confirm { button { "Preview" } }
            }))
        }
        (preview.unwrap_or_default())
    })
}

async fn preview(visit: &Visit, user: &str) -> Result<Markup, PageError> {
    let (rule, is_removal) = (requested(visit.query())?, is_removal(visit));
    let (is_visitor, may_manage) = tokio::join!(is_visitor(visit, user), may_manage(visit));
    let restricts_visitor = is_visitor? && rule.deny != is_removal;
    let words = rule_words(&rule);
    let grants_everything =
        !is_removal && !rule.deny && matches!(words, ("alter" | "all", "cluster"));
    let button = ActionButton {
        label: if is_removal {
            "Remove this rule"
        } else {
            "Add this rule"
        },
        obstacle: unless_allowed(may_manage),
        command: rule_command(&rule, is_removal).unwrap_or_default(),
        ..ActionButton::default()
    };
    let content = html! {
        div.panel.fields {
            p { code { (name(user)) } ": " (rule_sentence(&rule)) }
            @if restricts_visitor {
                (remark(Tone::Warning, "This is your own user.", "You may lose the right to undo this."))
            }
            @if grants_everything {
                (remark(Tone::Warning, "This makes an administrator.", "It allows changing users and rules, and so everything."))
            }
            p.quiet { "The change also applies to clients that are connected." }
            (button.render(visit))
        }
    };
    Ok(section("preview", "Preview", html! {}, content))
}

/// `None` for a name with a `*`, which the command line would read as a prefix.
fn rule_command(rule: &v1::Rule, is_removal: bool) -> Option<String> {
    if rule.name.contains('*') && (rule.prefixed || rule.name != WILDCARD) {
        return None;
    }
    let verb = match (is_removal, rule.deny) {
        (true, _) => "revoke",
        (false, true) => "deny",
        (false, false) => "allow",
    };
    let (operation, kind) = rule_words(rule);
    let resource = format!("{}{}", rule.name, if rule.prefixed { "*" } else { "" });
    let mut operands = vec![rule.principal.as_str(), operation, kind];
    operands.extend((kind != "cluster").then_some(resource.as_str()));
    let mut options = Vec::<String>::new();
    options.extend((!rule.host.is_empty()).then(|| format!("--host={}", rule.host)));
    options.extend((is_removal && rule.deny).then(|| "--deny".to_owned()));
    Some(command_with(&["security", verb], &options, &operands))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(resource: &str) -> Result<v1::Rule, PageError> {
        requested(&FormFields::parse(
            format!("name=app&operation=read&{resource}").as_bytes(),
        ))
    }

    #[test]
    fn only_a_final_star_makes_a_prefix() {
        for (resource, meant, prefixed) in [
            ("type=topic&resource=*", "*", false),
            ("type=group&resource=a-*", "a-", true),
            (
                "type=queue&resource=*&vhost=a/b",
                "/vhosts/a%2Fb/queues/",
                true,
            ),
        ] {
            let rule = typed(resource).unwrap();
            assert_eq!((rule.name.as_str(), rule.prefixed), (meant, prefixed));
        }
        assert!(typed("type=topic&resource=*-a").is_err());
    }

    #[test]
    fn a_removal_names_exactly_its_rule() {
        let mut rule = typed("type=group&resource=a&effect=deny&host=10.0.0.7").unwrap();
        rule.name.push('*');
        assert_eq!(requested(&removal("app", &rule).query).unwrap(), rule);
        assert_eq!(rule_command(&rule, true), None);
        let rule = typed("type=topic&resource=*").unwrap();
        assert!(rule.topics_only);
        assert_eq!(requested(&removal("app", &rule).query).unwrap(), rule);
    }
}
