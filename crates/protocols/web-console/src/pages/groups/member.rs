//! What a member of a group is called on a page.

use readable::visible;
use rpc::v1;

/// Its instance or client id and its host. The member id is added only if these do not tell it from the others.
pub(super) fn member_label(members: &[v1::GroupMember], id: &str) -> String {
    let short = visible(short_id(id));
    let Some(member) = members.iter().find(|one| one.member == id) else {
        return format!("member {short}");
    };
    let (client, host) = origin(member);
    let mut label = match client {
        "" => format!("member {short}"),
        _ => visible(client).into_owned(),
    };
    if !host.is_empty() {
        label.push_str(&format!(" on {}", visible(host)));
    }
    let has_twin = members
        .iter()
        .any(|one| one.member != id && origin(one) == (client, host));
    if has_twin && !client.is_empty() {
        label.push_str(&format!(" ({short})"));
    }
    label
}

fn origin(member: &v1::GroupMember) -> (&str, &str) {
    let client = match member.instance.as_str() {
        "" => member.client_id.as_str(),
        instance => instance,
    };
    (client, member.client_host.as_str())
}

/// The first part of the UUID that an id ends with, or else the whole id.
fn short_id(id: &str) -> &str {
    let is_uuid = id.rsplit('-').take(5).map(str::len).eq([12, 4, 4, 4, 8]);
    id.rsplit('-').nth(4).filter(|_| is_uuid).unwrap_or(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_shown_only_to_tell_members_apart() {
        let member = |id: &str, instance: &str, client: &str| v1::GroupMember {
            member: id.to_owned(),
            instance: instance.to_owned(),
            client_id: client.to_owned(),
            client_host: "box".to_owned(),
            ..v1::GroupMember::default()
        };
        let members = [
            member("app-45418683-bf08-4472-a923-5ebbd7748c70", "", "app"),
            member("b", "", "app"),
            member("c", "first", "app"),
            member("d", "", ""),
        ];
        let labels = members
            .each_ref()
            .map(|one| member_label(&members, &one.member));
        assert_eq!(
            labels,
            [
                "app on box (45418683)",
                "app on box (b)",
                "first on box",
                "member d on box"
            ]
        );
        assert_eq!(member_label(&members, "gone"), "member gone");
    }
}
