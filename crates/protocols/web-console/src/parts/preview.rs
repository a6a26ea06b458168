//! The page of an action, and the fields of its form.

use maud::{Markup, html};

use super::action::{action_failure, command};
use super::frame::preview_heading;
use crate::address::{FormFields, PageAddress};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};

/// The frame of a preview.
pub(crate) struct PreviewFrame<'a> {
    pub(crate) area: ConsoleArea,
    pub(crate) trail: Vec<(PageAddress, &'a str)>,
    pub(crate) title: &'a str,
    /// Why the form or its button was refused.
    pub(crate) error: Option<PageError>,
}

impl PreviewFrame<'_> {
    pub(crate) fn around(self, content: Markup) -> PageResult {
        let content = html! {
            (preview_heading(self.trail, self.title))
            (action_failure("That did not succeed.", self.error.as_ref()))
            (content)
        };
        let page = ConsolePage::new(self.area, self.title, content);
        Ok(page.refused(self.error.as_ref()).into())
    }
}

/// A labelled input that keeps its value. `hint` shows while it is empty.
pub(crate) fn text_field(values: &FormFields, field: &str, label: &str, hint: &str) -> Markup {
    html! {
        label {
            (label)
            input name=(field) value=(values.text(field)) placeholder=(hint)
                autocomplete="off" autocapitalize="off" spellcheck="false";
        }
    }
}

/// A labelled textarea that keeps its value.
pub(crate) fn lines_field(values: &FormFields, field: &str, label: &str, rows: u8) -> Markup {
    html! {
        label {
            (label)
            // Browsers drop the first line break of a textarea.
            textarea.mono name=(field) rows=(rows) spellcheck="false" { "\n" (values.text(field)) }
        }
    }
}

/// A labelled choice of words that keeps its value. The first word is the default.
pub(crate) fn word_field(values: &FormFields, field: &str, label: &str, words: &[&str]) -> Markup {
    html! {
        label {
            (label)
            select name=(field) {
                @for word in words { option selected[values.text(field) == *word] { (word) } }
            }
        }
    }
}

/// A `strand` command whose operands may look like options.
pub(crate) fn command_with(words: &[&str], options: &[String], operands: &[&str]) -> String {
    let mut all = words.to_vec();
    let options = options.iter().map(String::as_str);
    if operands.iter().any(|operand| operand.starts_with('-')) {
        all.extend(options);
        all.push("--");
        all.extend(operands);
    } else {
        all.extend(operands);
        all.extend(options);
    }
    command(&all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_pose_as_an_option() {
        let purge = |name| command_with(&["queue", "purge"], &["--yes".to_owned()], &[name]);
        assert_eq!(purge("mail"), "strand queue purge mail --yes");
        assert_eq!(purge("--help"), "strand queue purge --yes -- --help");
    }

    #[test]
    fn a_timeout_is_not_reported_as_a_failure() {
        let frame = PreviewFrame {
            area: ConsoleArea::Queues,
            trail: Vec::new(),
            title: "Send",
            error: Some(PageError::new(tonic::Code::DeadlineExceeded, "too late")),
        };
        let Ok(crate::reply::PageReply::Page(page)) = frame.around(html! {}) else {
            panic!("not a page");
        };
        assert!(page.content.0.contains("may still take effect"));
    }
}
