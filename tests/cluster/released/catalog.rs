//! Schemas, validation and transforms wait until the last broker is upgraded.

use strandline_tests::harness::{eventually, strand, words};

use super::{LAST_RELEASE, METADATA_FORMAT, await_shown, refusal, start_with_last_as};

const CHANGES: [&str; 4] = [
    "schema add s - --type json",
    "topic create checked --config schema.validation.key=id",
    "transform create t --from in --to out --start earliest --yes .+1",
    "topic alter in --config schema.validation.value=id",
];

#[test]
#[ignore = "long"]
fn the_catalog_waits_for_the_last_upgrade_and_then_reads_old_records() {
    let home = tempfile::tempdir().unwrap();
    let Some(released) = LAST_RELEASE.binary(&home, "transforms beside an older broker") else {
        return;
    };
    let mut cluster = start_with_last_as(&released, 3, &[]);
    let server = cluster.grpc(0);
    let run =
        |line: &str, stdin: &[u8]| strand(&words(&format!("{line} --server {server}")), stdin);
    cluster.create_topic("in", 3, 3, &[]).ok();
    run("produce in", b"1").ok();
    await_shown(&cluster, &[2], 6);
    for line in CHANGES {
        let ran = run(line, b"{}").exits(4);
        assert!(ran.stderr.contains(&refusal(2)), "{ran}");
    }
    await_shown(&cluster, &[2], 6);

    cluster.terminate(2);
    cluster.run_as(2, None);
    cluster.restart(2);
    await_shown(&cluster, &[], 6);
    for line in CHANGES {
        run(line, b"{}").ok();
    }
    let consume = "consume out --from-beginning --until-end";
    eventually("the output", || {
        (run(consume, b"").stdout == b"2\n").then_some(())
    });
    await_shown(&cluster, &[], METADATA_FORMAT);
}
