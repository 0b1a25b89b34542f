//! Tests of the names of tasks.

use labrpc::TaskName;
use std::borrow::Cow;

#[test]
fn only_names_of_the_form_server_n_purpose_have_a_server() {
    for (text, server) in [
        ("server 2: ticker", Some(2)),
        ("server 0: asks 1: for a vote", Some(0)),
        ("server 10: ", Some(10)),
        ("server 2", None),
        ("server 2:ticker", None),
        ("server x: ticker", None),
        ("server 02: ticker", None),
        ("server +2: ticker", None),
        ("server 1e3: ticker", None),
        ("server 99999999999999999999: ticker", None),
        ("a server 2: ticker", None),
        ("client 3", None),
        ("", None),
    ] {
        let name = TaskName::from(text);
        assert_eq!(name.server(), server, "{text}");
        assert_eq!(name.to_string(), text);
        assert_eq!(String::from(name), text);
    }
}

#[test]
fn all_string_types_convert_to_the_same_name() {
    let name = String::from("server 2: ticker");
    for converted in [
        TaskName::from(&name),
        Cow::from(&name).into(),
        name.clone().into_boxed_str().into(),
    ] {
        assert_eq!(converted, name.as_str().into());
    }
}

#[test]
fn a_handler_has_a_server_number_only_if_the_server_name_is_numeric() {
    for (server, number) in [("2", Some(2)), ("s", None), ("02", None)] {
        let name = TaskName::Handler {
            server: server.into(),
            svc_meth: "Raft.AppendEntries".into(),
        };
        assert_eq!(name.server(), number);
        assert_eq!(
            name.to_string(),
            format!("server {server}: Raft.AppendEntries handler")
        );
    }
}
