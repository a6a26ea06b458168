#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| strandline_fuzz::schema_values::protobuf(data));
