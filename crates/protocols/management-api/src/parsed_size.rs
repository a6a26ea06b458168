//! Estimates the memory that a JSON body would take, without parsing it.
//!
//! A limit on bytes does not bound that memory: the seven bytes `{"":0},` become a map of over 600.

use axum::http::StatusCode;

use crate::reply::{ApiResult, ManagementError};

/// About what a non-empty object, a non-empty array, and each of their values take.
const OBJECT_BYTES: usize = 640;
const ARRAY_BYTES: usize = 128;
const VALUE_BYTES: usize = 64;

/// The depth of a definition in its file: within the file's object and a section's array.
const DEFINITION_DEPTH: usize = 3;

/// A request to create a definition copies its arguments. Above this size those copies count.
const SMALL_DEFINITION_BYTES: usize = 16 << 10;
const COPIES: usize = 4;

/// An ordinary request: room for 3,000 objects or 30,000 values.
const BODY_BYTES_MAX: usize = 2 << 20;

/// An export of 16 MiB, in which every definition has arguments, takes about 260 MiB.
const DEFINITIONS_BYTES_MAX: usize = 320 << 20;

/// Refuses the body of an ordinary request if it would take too much memory.
pub(crate) fn check_body(body: &[u8]) -> ApiResult<()> {
    check(parsed_bytes(body, 0), BODY_BYTES_MAX, "send fewer")
}

/// The same for a file of definitions.
pub(crate) fn check_definitions(file: &[u8]) -> ApiResult<()> {
    let remedy = "split the file, or use `strand exchange import`";
    check(parsed_bytes(file, COPIES), DEFINITIONS_BYTES_MAX, remedy)
}

fn check(bytes: usize, limit: usize, remedy: &str) -> ApiResult<()> {
    if bytes <= limit {
        return Ok(());
    }
    let (needed, limit) = (bytes.div_ceil(1 << 20), limit >> 20);
    Err(ManagementError::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        format!(
            "the body has so many objects and values that they would take {needed} MiB, the limit is {limit} MiB; {remedy}"
        ),
    ))
}

/// Counts each large definition `copies` more times. An object or array that is never closed counts as an empty one,
/// beside its values: the parser's own limit of depth refuses many of them.
fn parsed_bytes(json: &[u8], copies: usize) -> usize {
    let (mut total, mut before_definition, mut depth) = (0_usize, 0, 0_usize);
    let (mut is_in_string, mut is_escaped, mut previous) = (false, false, 0);
    for &byte in json {
        if is_in_string {
            is_in_string = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
            continue;
        }
        match byte {
            b' ' | b'\t' | b'\r' | b'\n' => continue,
            b'"' => is_in_string = true,
            b',' => total += VALUE_BYTES,
            b'{' | b'[' => {
                depth += 1;
                if depth == DEFINITION_DEPTH {
                    before_definition = total;
                }
            }
            b'}' | b']' => {
                total += match (previous, byte) {
                    (b'{' | b'[', _) => 0,
                    (_, b'}') => OBJECT_BYTES + VALUE_BYTES,
                    _ => ARRAY_BYTES + VALUE_BYTES,
                };
                let definition = total - before_definition;
                if depth == DEFINITION_DEPTH && definition > SMALL_DEFINITION_BYTES {
                    total += copies * definition;
                }
                depth = depth.saturating_sub(1);
            }
            _ => {}
        }
        previous = byte;
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_structure_outside_strings_counts() {
        let one = OBJECT_BYTES + VALUE_BYTES;
        for (json, bytes) in [
            (r#"{ }"#, 0),
            (r#"{"a": "{[,\"},{"}"#, one),
            (r#"{"a\\": {"b": []}, "c": 1}"#, 2 * one + VALUE_BYTES),
            (r#"[0, 0]"#, ARRAY_BYTES + 2 * VALUE_BYTES),
        ] {
            assert_eq!(parsed_bytes(json.as_bytes(), COPIES), bytes, "{json}");
        }
    }

    #[test]
    fn an_export_of_the_largest_size_fits() {
        let queue = r#"{"name":"q123456","vhost":"/","durable":true,"auto_delete":false,"arguments":{"x-queue-type":"quorum"}},"#;
        let file = format!(
            r#"{{"queues":[{}{{}}]}}"#,
            queue.repeat((16 << 20) / queue.len())
        );
        check_definitions(file.as_bytes()).unwrap();
    }
}
