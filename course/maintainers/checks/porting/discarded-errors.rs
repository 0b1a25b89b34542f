
/// Nothing else uses `index`, so Rust makes it an `i32`.
fn read_header() {
    let data = labgob::encode(&70_000_usize).unwrap();
    let mut index = 0;
    let has_failed = labgob::LabDecoder::new(&data).decode(&mut index).is_err();
    if has_failed && std::env::var_os("BAD_SNAPSHOT").is_some() {
        panic!("bad snapshot");
    }
}
