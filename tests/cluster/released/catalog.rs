//! Schemas, validation and transforms wait until the last broker is upgraded.

use strandline_tests::harness::{eventually, strand, words};

use super::{FIRST_RELEASE, LAST_RELEASE, start_with_last_as};

const CHANGES: [&str; 4] = [
    "schema add s - --type json",
    "topic create checked --config schema.validation.key=id",
    "transform create t --from in --to out --start earliest --yes .+1",
    "topic alter in --config schema.validation.value=id",
];

#[test]
fn the_catalog_waits_for_the_last_upgrade_and_then_reads_old_records() {
    for release in [FIRST_RELEASE, LAST_RELEASE] {
        let home = tempfile::tempdir().unwrap();
        let Some(released) = release.binary(&home, "transforms beside an older broker") else {
            continue;
        };
        let mut cluster = start_with_last_as(&released, 3, &[]);
        let server = cluster.grpc(0);
        let run =
            |line: &str, stdin: &[u8]| strand(&words(&format!("{line} --server {server}")), stdin);
        cluster.create_topic("in", 3, 3, &[]).ok();
        run("produce in", b"1").ok();
        release.await_shown(&cluster, &[2], 6);
        for line in CHANGES {
            let ran = run(line, b"{}").exits(4);
            assert!(ran.stderr.contains(&release.refusal(2)), "{ran}");
        }
        release.await_shown(&cluster, &[2], 6);
        // It looks framed, and the old broker cannot be asked to decode it.
        run("produce binary", b"\0\0\0\0\x01x").ok();
        let read = cluster.strand_at(2, &["consume", "binary", "--from-beginning", "--until-end"]);
        assert_eq!(read.ok().stdout, b"\0\0\0\0\x01x\n");

        cluster.terminate(2);
        cluster.run_as(2, None);
        cluster.restart(2);
        release.await_shown(&cluster, &[], 6);
        for line in CHANGES {
            run(line, b"{}").ok();
        }
        let consume = "consume out --from-beginning --until-end --read-committed";
        eventually("the output", || {
            (run(consume, b"").stdout == b"2\n").then_some(())
        });
        release.await_shown(&cluster, &[], 14);
    }
}
