//! Rules, and which of them decides a request.

use std::collections::BTreeSet;

use broker::AccessChange;
use grpc_api::access::GrpcCaller;
use grpc_api::numbers::count;
use model::access::{AccessRule, Operation, Permission, Principal, ResourceType, RuleFilter};
use rpc::{InvalidField, access, v1};

use super::{SecurityService, each};

const PAGE_SIZE: usize = 10_000;

impl SecurityService {
    pub(super) async fn change_rules(
        &self,
        caller: &GrpcCaller,
        request: v1::UpdateRulesRequest,
    ) -> Result<v1::UpdateRulesResponse, v1::Error> {
        let add = each("add", &request.add, v1::Rule::to_model_with_mark)?.concat();
        // Whether a rule is new decides its reach.
        self.broker.refresh_metadata().await;
        let change = AccessChange::UpdateRules {
            add: self.with_marks(add),
            remove: each("remove", &request.remove, v1::Rule::to_model)?,
        };
        let (changed, pending_brokers) = self.change(caller, change).await?;
        Ok(v1::UpdateRulesResponse {
            added: count(changed.added),
            removed: count(changed.removed),
            pending_brokers,
        })
    }

    /// A new allow rule on the topics `*` covers only topics, unless it comes with every right on the cluster, as the
    /// rules of an administrator do.
    fn with_marks(&self, rules: Vec<AccessRule>) -> Vec<AccessRule> {
        let allowing = || rules.iter().filter(|it| it.permission == Permission::Allow);
        let administrators: BTreeSet<_> = allowing()
            .filter(|it| {
                (it.resource_type, it.operation) == (ResourceType::Cluster, Operation::All)
            })
            .map(|it| &it.grantee)
            .collect();
        let marks: BTreeSet<_> = allowing()
            .filter(|it| !administrators.contains(&it.grantee))
            .filter_map(|it| self.broker.mark_to_add(it))
            .collect();
        let unmarked = rules.iter().filter(|it| !marks.contains(*it));
        unmarked.chain(&marks).cloned().collect()
    }

    pub(super) async fn rules(
        &self,
        _: &GrpcCaller,
        request: v1::ListRulesRequest,
    ) -> Result<v1::ListRulesResponse, v1::Error> {
        let grantee = Some(request.principal.as_str()).filter(|text| !text.is_empty());
        let filter = RuleFilter {
            grantee: grantee.map(access::principal).transpose()?,
            ..RuleFilter::default()
        };
        let after = request.after.as_ref().map(v1::Rule::to_model).transpose();
        let after = after.map_err(|error| error.within("after"))?;
        let rules = self.broker.rules(&filter, after.as_ref(), PAGE_SIZE + 1);
        Ok(v1::ListRulesResponse {
            more: rules.len() > PAGE_SIZE,
            rules: rules
                .iter()
                .take(PAGE_SIZE)
                .map(|rule| self.shown(rule))
                .collect(),
        })
    }

    pub(super) async fn decide(
        &self,
        _: &GrpcCaller,
        request: v1::CheckAccessRequest,
    ) -> Result<v1::CheckAccessResponse, v1::Error> {
        let user = match access::principal(&request.principal)? {
            Principal::User(user) => Some(user),
            Principal::Anonymous => None,
            other => {
                let expected = "User:NAME or User:ANONYMOUS; no rule restricts the others";
                return Err(InvalidField::new("principal", other, expected).into());
            }
        };
        let (user, host) = (user.as_ref(), access::host(&request.host)?);
        let operation = access::operation(request.operation)?;
        let resource = access::resource(request.resource_type, &request.name)?;
        let rule = self.broker.deciding_rule(user, host, operation, resource);
        Ok(v1::CheckAccessResponse {
            allowed: match &rule {
                Some(rule) => rule.permission == Permission::Allow,
                None => self.broker.is_permitted(user, host, operation, resource),
            },
            rule: rule.as_ref().map(|rule| self.shown(rule)),
            closed: self.broker.is_closed(),
        })
    }

    fn shown(&self, rule: &AccessRule) -> v1::Rule {
        v1::Rule {
            topics_only: self.broker.is_topics_only(rule),
            ..rule.into()
        }
    }
}
