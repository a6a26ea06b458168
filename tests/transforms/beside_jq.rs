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
    let (broker, mut wrong) = (broker(), Vec::new());
    broker.feed("produce in", INPUTS).ok();
    for program in include_str!("programs.jq").lines() {
        let tried = broker.feed(
            "transform create t --from in --to out --dry-run --json --file -",
            format!("[{program}]"),
        );
        let preview = if tried.code == 0 {
            tried.json()["preview"].take()
        } else {
            ().into()
        };
        let found: Vec<_> = (0..2)
            .map(|index| preview[index]["outputs"][0]["value"].as_str())
            .collect();
        // As text, so that the order of keys and the form of numbers count.
        let wanted = jq(&[&format!("[{program}] | tojson")], INPUTS);
        if !wanted
            .iter()
            .map(|it| it.as_str())
            .eq(found.iter().copied())
        {
            wrong.push(format!(
                "{program}\n  jq: {wanted:?}\n  ours: {found:?} {} {} {}",
                preview[0]["error"], preview[1]["error"], tried.stderr
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
