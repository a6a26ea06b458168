//! Tests of the command line as a user types it.

use cli_records::parsers::duration;

use super::*;

fn parse_words(words: &str) -> Cli {
    parse_from(words.split(' ').map(OsString::from))
        .unwrap_or_else(|error| panic!("{words}: {error}"))
}

fn refused(words: &str) -> String {
    parse_from(words.split(' ').map(OsString::from))
        .expect_err(words)
        .to_string()
}

#[test]
fn the_command_tree_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn the_server_and_the_output_may_follow_any_command() {
    for words in [
        "strand --server h:1 --json topic list",
        "strand topic --server h:1 list --json",
        "strand topic list --server h:1 --output json",
        "strand cluster describe --json --server h:1",
    ] {
        let cli = parse_words(words);
        assert_eq!(cli.global.server.as_ref().unwrap().0, ["h:1"], "{words}");
        assert_eq!(cli.global.format(), OutputFormat::Json, "{words}");
    }
    assert_eq!(
        parse_words("strand topic list").global.format(),
        OutputFormat::Table
    );
}

#[test]
fn an_alteration_that_changes_nothing_is_refused() {
    refused("strand topic alter orders");
    parse_words("strand topic alter orders --unset retention.ms");
    parse_words("strand topic alter orders --partitions 4 --config a=b --config c=d");
}

#[test]
fn only_one_start_of_reading_is_accepted() {
    refused("strand consume t --offset 3 --from-beginning");
    refused("strand consume t --from-timestamp 3 --from-beginning");
    parse_words("strand consume t --from-beginning --max 3 --until-end --format key-value");
}

#[test]
fn deleting_records_needs_to_know_how_many() {
    refused("strand topic delete-records orders");
    refused("strand topic delete-records orders --all --before 3");
    parse_words("strand topic delete-records orders --before 3 --partition 1");
}

#[test]
fn the_help_lists_every_exit_code() {
    let help = Cli::command().render_long_help().to_string();
    for code in 0..=7 {
        assert!(help.contains(&format!("\n  {code}  ")), "{code} in {help}");
    }
}

#[test]
fn several_brokers_may_be_named_and_both_names_of_the_option_will_do() {
    for words in [
        "strand cluster moves --server a:1,b:2",
        "strand cluster drain 2 --wait --timeout 30s --broker a:1,b:2",
    ] {
        assert_eq!(
            parse_words(words).global.server.unwrap().0,
            ["a:1", "b:2"],
            "{words}"
        );
    }
    refused("strand topic list --server a:1,b");
}

#[test]
fn a_broker_is_drained_by_id_or_with_self() {
    parse_words("strand cluster drain --self --wait");
    refused("strand cluster drain");
    refused("strand cluster drain 1 --self");
    refused("strand cluster drain 1 --timeout 3s");
}

#[test]
fn a_search_has_no_prefix_and_a_dry_run_does_not_wait() {
    parse_words("strand topic list --sort last-record --reverse --on 2 --broker a:1");
    refused("strand topic list --prefix a --sort size");
    refused("strand group list --sort size");
    refused("strand group list --limit 0");
    refused("strand cluster drain 1 --dry-run --wait");
    refused("strand cluster decommission 1 --dry-run --wait");
}

#[test]
fn a_reassignment_names_its_brokers() {
    parse_words("strand topic reassign orders --replicas 1,2,3 --wait");
    parse_words("strand topic reassign orders --partition 4 --replicas 1,2,3");
    refused("strand topic reassign orders");
    refused("strand topic reassign orders --replicas 1,1");
}

#[test]
fn an_invalid_broker_id_is_reported() {
    for words in [
        "strand cluster drain x",
        "strand cluster undrain 1.5",
        "strand cluster decommission -- -1",
        "strand cluster transfer-leader orders 0 --to two",
    ] {
        let text = refused(words);
        assert!(text.contains("is not a broker id, as in 2"), "{text}");
    }
}

#[test]
fn a_value_that_would_be_ignored_is_refused() {
    parse_words("strand topic list --json --output json");
    parse_words("strand queue send mail --raw");
    for words in [
        "strand topic list --json --output table",
        "strand queue send mail hello --raw",
        "strand bench produce --streams 0",
        "strand bench produce --in-flight 0",
        "strand bench produce --batch-records 0",
        "strand bench produce --rate 0",
        "strand bench consume --streams 0",
    ] {
        refused(words);
    }
}

/// clap wraps each line by itself at 100 columns, so a paragraph is one line, and an example must fit.
#[test]
fn no_text_after_the_options_is_broken_twice() {
    let (mut commands, mut broken) = (vec![Cli::command()], Vec::new());
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().cloned());
        let help = command.get_after_help().map(ToString::to_string);
        let is_broken = |line: &&str| match line.starts_with(' ') {
            true => line.chars().count() > 100,
            false => !line.is_empty() && !line.ends_with(['.', ':']),
        };
        let lines = help.iter().flat_map(|help| help.lines());
        broken.extend(lines.filter(is_broken).map(str::to_owned));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn any_duration_can_be_added_to_the_present() {
    let longest = duration(&u64::MAX.to_string()).unwrap();
    assert!(std::time::Instant::now().checked_add(longest).is_some());
}

#[test]
fn output_is_the_format_of_records_only_after_transform_create_and_update() {
    for (words, format) in [
        ("transform update t --output json", OutputFormat::Table),
        (
            "transform --server h:1 update t --output json",
            OutputFormat::Table,
        ),
        ("--output json transform update t", OutputFormat::Json),
        ("transform --output json update t", OutputFormat::Json),
        (
            "queue send transform update --output json",
            OutputFormat::Json,
        ),
    ] {
        let cli = parse_words(&format!("strand {words}"));
        assert_eq!(cli.global.format(), format, "{words}");
    }
}
