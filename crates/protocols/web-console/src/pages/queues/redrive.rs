//! `/dead-letters/redrive` and `/dead-letters/delete`, of the letter `id` or of all.
//!
//! A preview pins each letter by its id and time of death, so a letter that dies later, or again, is never deleted.
//! Only redriving all, which loses nothing, takes the letters that are there at that moment.

use std::collections::BTreeSet;

use maud::{Markup, html};
use readable::counted;
use rpc::{Reason, v1};

use super::letters::{letter_id, letter_list, read_letters};
use super::{ShownQueue, length_limit, letters_address, queue_command, vhost};
use crate::address::{PageAddress, hidden};
use crate::links;
use crate::parts::action::{ActionButton, check_typed};
use crate::parts::text::name_link;
use crate::reply::{PageError, PageReply, PageResult};
use crate::visit::Visit;

/// The most letters that one preview pins.
const PINNED_MAX: usize = 1_000;

/// The most letters that a preview shows.
const SHOWN_MAX: usize = 5;

pub(crate) async fn redrive(visit: &Visit) -> PageResult {
    let all = visit.query().get("id").is_none();
    let ids = if all {
        Vec::new()
    } else {
        pinned_ids(visit).await?
    };
    let request = v1::RedriveRequest {
        vhost: vhost(visit).to_owned(),
        queue: visit.query().required("queue")?.to_owned(),
        ids,
        all,
    };
    match visit
        .api
        .queue()
        .redrive(request)
        .await
        .map_err(PageError::from)
    {
        Ok(redriven) => Ok(done(visit, "Redrove", redriven.get_ref().messages)),
        // The preview has said so, and the message counts the letters that did fit.
        Err(error) if error.reason == Some(Reason::QueueFull) => Ok(PageReply::done(
            letter_page(visit),
            format!("The queue is full: {}.", error.message),
        )),
        Err(error) => Err(error),
    }
}

pub(crate) async fn delete(visit: &Visit) -> PageResult {
    let queue = visit.query().required("queue")?;
    if visit.query().get("id").is_none() {
        check_typed(visit, queue)?;
    }
    let ids = pinned_ids(visit).await?;
    let request = v1::DeleteDeadLettersRequest {
        vhost: vhost(visit).to_owned(),
        queue: queue.to_owned(),
        ids,
        all: false,
    };
    let mut client = visit.api.queue();
    let deleted = client.delete_dead_letters(request).await?.into_inner();
    Ok(done(visit, "Deleted", deleted.messages))
}

fn done(visit: &Visit, verb: &str, letters: i64) -> PageReply {
    let notice = format!("{verb} {}.", counted(letters, "dead letter"));
    PageReply::done(letter_page(visit), notice)
}

fn letter_page(visit: &Visit) -> PageAddress {
    links::in_vhost("dead-letters", vhost(visit)).with("queue", visit.query().text("queue"))
}

/// The letter that the address names, or else the first ones.
async fn selected(visit: &Visit, count_max: usize) -> Result<Vec<v1::DeadLetterInfo>, PageError> {
    let Some(id) = visit.query().get("id") else {
        return Ok(read_letters(visit, count_max).await?.dead_letters);
    };
    let mut letters = read_letters(visit, PINNED_MAX).await?.dead_letters;
    letters.retain(|letter| letter_id(letter) == id);
    if letters.is_empty() {
        return Err(PageError::not_found(format!(
            "the dead letter `{id}` is no longer where this link expects it; look in the queue's list of dead letters"
        )));
    }
    Ok(letters)
}

fn pin(letter: &v1::DeadLetterInfo) -> String {
    format!("{}.{}", letter_id(letter), letter.died_at_ms)
}

fn pins(letters: &[v1::DeadLetterInfo]) -> Markup {
    hidden(
        "letters",
        letters.iter().map(pin).collect::<Vec<_>>().join(" "),
    )
}

async fn pinned_ids(visit: &Visit) -> Result<Vec<String>, PageError> {
    let letters = selected(visit, PINNED_MAX).await?;
    still_dead(&letters, visit.form.text("letters"))
}

/// The ids of those letters that the preview pinned.
fn still_dead(letters: &[v1::DeadLetterInfo], pins: &str) -> Result<Vec<String>, PageError> {
    let pins: BTreeSet<_> = pins.split(' ').collect();
    let pinned = letters
        .iter()
        .filter(|letter| pins.contains(pin(letter).as_str()));
    let ids: Vec<_> = pinned.map(|letter| letter_id(letter).to_owned()).collect();
    match ids.is_empty() {
        true => Err(PageError::outdated(
            "the dead letters have changed since the preview; check it again",
        )),
        false => Ok(ids),
    }
}

pub(crate) async fn show_redrive(visit: &Visit, error: Option<PageError>) -> PageResult {
    let (queue, letters) =
        tokio::join!(ShownQueue::load(visit, "queue"), selected(visit, SHOWN_MAX));
    let (queue, letters) = (queue?, letters?);
    let (name, id) = (queue.info.name.as_str(), visit.query().get("id"));
    let (label, number, command) = match id {
        Some(id) => (
            "Redrive 1 dead letter",
            1,
            queue_command(visit, "redrive", Vec::new(), &[name, id]),
        ),
        None => (
            "Redrive all dead letters",
            queue.counts.dead,
            queue_command(visit, "redrive", vec!["--all".to_owned()], &[name]),
        ),
    };
    let button = ActionButton {
        label,
        fields: pins(&letters),
        obstacle: letters
            .is_empty()
            .then_some("The queue has no dead letters."),
        command,
        ..ActionButton::default()
    };
    let shown = sample(visit, &queue, &letters, number).await;
    let options = queue.info.options.clone().unwrap_or_default();
    let limit = length_limit::after_redrive(&options, &queue.counts, number);
    let is_limited = !limit.0.is_empty();
    queue.preview("Redrive dead letters", error).around(html! {
        div.panel.fields {
            p {
                "This makes " @if is_limited { "up to " } (counted(number, "dead letter")) " ready again in " (name_link(queue.address(), name))
                @if id.is_none() { ", and any that die before you confirm" } "."
            }
            ul.bullets {
                li { "Each starts at attempt 1, without a time to live." }
                li { "None passes through an exchange again, so no other queue gets a copy." }
                li { "The queue has " (counted(queue.counts.consumers, "consumer")) " now." }
            }
            (limit)
            (button.render(visit))
        }
        (shown)
    })
}

pub(crate) async fn show_delete(visit: &Visit, error: Option<PageError>) -> PageResult {
    let (queue, letters) = tokio::join!(
        ShownQueue::load(visit, "queue"),
        selected(visit, PINNED_MAX)
    );
    let (queue, letters) = (queue?, letters?);
    let (name, id) = (queue.info.name.as_str(), visit.query().get("id"));
    let number = letters.len() as i64;
    let mut options = vec!["--delete".to_owned()];
    options.extend(id.is_none().then(|| "--all".to_owned()));
    let operands: Vec<_> = [name].into_iter().chain(id).collect();
    let button = ActionButton {
        label: &format!("Delete {}", counted(number, "dead letter")),
        fields: pins(&letters),
        typed_name: id.is_none().then_some(name),
        obstacle: letters
            .is_empty()
            .then_some("The queue has no dead letters."),
        command: queue_command(visit, "dead-letters", options, &operands),
    };
    let shown = sample(visit, &queue, &letters, number).await;
    queue.preview("Delete dead letters", error).around(html! {
        div.panel.fields {
            p {
                "This deletes " (counted(number, "dead letter")) " of " (name_link(queue.address(), name))
                " for good. Messages that die from now on are kept."
            }
            @if id.is_none() && queue.counts.dead > number {
                p.warn {
                    "These are only the first of " (counted(queue.counts.dead, "dead letter"))
                    ". Repeat this for the others, or use the command, which deletes all at once."
                }
            }
            (button.render(visit))
        }
        (shown)
    })
}

/// The first of `total` letters.
async fn sample(
    visit: &Visit,
    queue: &ShownQueue,
    letters: &[v1::DeadLetterInfo],
    total: i64,
) -> Markup {
    let shown = letters.get(..SHOWN_MAX).unwrap_or(letters);
    let (others, list) = (
        total - shown.len() as i64,
        letters_address("dead-letters", &queue.info),
    );
    if shown.is_empty() {
        return html! {};
    }
    let rows = letter_list(visit, &queue.info, shown, &|_| html! {}).await;
    html! { div { (rows) @if others > 0 { p.foot { a href=(list) { "and " (counted(others, "other")) } } } } }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn letter(id: &str, died_at_ms: i64) -> v1::DeadLetterInfo {
        let message = v1::QueueMessage {
            id: id.to_owned(),
            ..Default::default()
        };
        v1::DeadLetterInfo {
            message: Some(message),
            died_at_ms,
            ..Default::default()
        }
    }

    #[test]
    fn a_letter_that_died_after_the_preview_is_spared() {
        let previewed = [letter("0-2", 10), letter("0-3", 11)]
            .map(|one| pin(&one))
            .join(" ");
        let (older, same, again) = (letter("0-1", 20), letter("0-2", 10), letter("0-3", 21));
        let ids = still_dead(&[older.clone(), same, again], &previewed);
        assert_eq!(ids.unwrap(), ["0-2"]);
        assert!(still_dead(&[older], &previewed).is_err());
    }
}
