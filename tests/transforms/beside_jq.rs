//! Common programs have the outputs that `jq` has.

use strandline_tests::harness::{command_exists, skip};

use crate::stage::{Stage, broker, jq};

const INPUTS: &str = r#"{"id":1,"total":150.5,"name":"Zoë \"Z\" <Ng>","email":"Z@Example.com","tags":["b","a","b"],"at":"2026-01-31T08:00:00Z","address":{"city":"Köln","zip":"50667"},"items":[{"sku":"x","n":2,"price":3},{"sku":"y","n":1,"price":7.5},{"sku":"x","n":4,"price":3}],"note":null,"inner":"{\"a\":[1]}"}
{"id":20,"total":8,"name":" al ","email":"al@b.org","tags":[],"at":"1999-12-31T23:59:59Z","items":[],"note":"x,y","inner":"2","paid":false}
"#;

#[test]
fn common_programs_agree_with_jq() {
    if !command_exists("jq") {
        return skip("programs beside jq", "jq is not installed");
    }
    let (broker, programs) = (broker(), include_str!("programs.jq").lines());
    let all = programs
        .clone()
        .map(|it| format!("[{it}]"))
        .collect::<Vec<_>>()
        .join(",\n");
    broker.feed("produce in", INPUTS).ok();
    broker.create("t --from in --to out", &all).ok();
    assert_eq!(
        broker.drained("t")["outputs"],
        2 * programs.clone().count(),
        "{:?}",
        broker.records("t.errors")
    );
    // As text, so that the order of keys and the form of numbers count.
    let wanted = jq(&[&format!("{all} | tojson")], INPUTS);
    for (index, (found, program)) in broker
        .values("out")
        .iter()
        .zip(programs.cycle())
        .enumerate()
    {
        assert_eq!(found, &wanted[index], "{program}");
    }
}
