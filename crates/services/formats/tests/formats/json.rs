//! JSON, read whole and in part.

use bytes::Bytes;
use formats::json::{parse, parse_fields, to_text};
use rand::prelude::*;

use crate::fixture::assert_refused;

#[test]
fn damaged_json_is_read_as_serde_reads_it_whichever_fields_are_wanted() {
    let sound = r#"{"a": [1, -2.5e3, {"b": "a longer text, é\n\ud83d\ude00"}], "c":{},"\u0064":"\"", "e":[true,null,[]], "f":"0123456789abcdef"}"#;
    let mut random = StdRng::seed_from_u64(test_features::seed());
    for _ in 0..5_000 {
        let mut text = sound.as_bytes().to_vec();
        for _ in 0..random.random_range(0..3) {
            let at = random.random_range(0..text.len());
            text[at] = *b"\"\\{}[],: 1u\x1f\x20\x7f\x80\xff"
                .choose(&mut random)
                .unwrap();
        }
        let mut names = ["a", "c", "d", "e"].map(String::from).to_vec();
        names.retain(|_| random.random());
        let text = Bytes::from(text);
        let [whole, part] = [parse(&text), parse_fields(&text, &names)].map(|it| to_text(&it?));
        let by_serde = |text: &[u8]| serde_json::from_slice::<serde_json::Value>(text).ok();
        // Damage may repeat a name, which only an unread field keeps.
        for read in [&whole, &part] {
            let again = read.as_ref().ok().and_then(|it| by_serde(it.as_bytes()));
            assert_eq!(again, by_serde(&text), "{text:?} {names:?}");
        }
        assert_eq!(part.err(), whole.err(), "{text:?} {names:?}");
    }
}

#[test]
fn an_unread_field_has_the_same_limit_of_depth() {
    let nested = |depth| {
        Bytes::from(format!(
            r#"{{"a":{}{}}}"#,
            "[".repeat(depth),
            "]".repeat(depth)
        ))
    };
    for names in [vec![], vec!["a".to_owned()]] {
        assert!(parse_fields(&nested(255), &names).is_ok());
        assert_refused(parse_fields(&nested(256), &names), "256 levels");
    }
}
