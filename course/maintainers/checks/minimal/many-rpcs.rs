// debugging.check appends this test to the minimal handout's kvraft/tests/test_test.rs. Five
// servers answer five methods each, with long messages that differ from server to server. The last
// request has the wrong type, and its server is unreachable. Afterward, decoding is as slow as on
// a busy machine.

static HAS_FAILED: std::sync::Once = std::sync::Once::new();

fn decode_slowly<'de, D: serde::Deserializer<'de>>(decoder: D) -> Result<i64, D::Error> {
    if HAS_FAILED.is_completed() {
        std::thread::sleep(std::time::Duration::from_millis(80));
    }
    serde::Deserialize::deserialize(decoder)
}

#[derive(Default, serde::Serialize, serde::Deserialize)]
enum Verdict {
    #[default]
    Unknown,
    Stale(Option<i64>, labgob::Bytes),
}

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct LongMessage {
    entries: Vec<(u64, String)>,
    value: String,
    #[serde(deserialize_with = "decode_slowly")]
    last_field: i64,
}

#[test]
fn fails_after_many_rpcs() {
    let net = labrpc::Network::new();
    let methods = ["A", "B", "C", "D", "E"];
    for me in 0..5 {
        let mut service = labrpc::Service::new("Echo");
        for method in methods {
            let echo = |_: &(), args: &LongMessage, reply: &mut Verdict| {
                *reply = Verdict::Stale(Some(args.last_field), vec![0; 50].into());
            };
            service = service.method(method, &Arc::new(()), echo);
        }
        let mut server = labrpc::Server::new();
        server.add_service(service);
        net.add_server(me, server);
        let end = net.make_end(me);
        net.connect(me, me);
        net.enable(me, true);
        let args = LongMessage {
            entries: vec![(1, "x".to_string()); 2000],
            value: "é".repeat(5000),
            last_field: -1 - me,
        };
        for method in methods {
            assert!(end.call(&format!("Echo.{method}"), &args, &mut Verdict::Unknown));
        }
    }
    let end = net.make_end("disabled");
    net.connect("disabled", 0);
    end.call("Echo.A", &7_u8, &mut Verdict::Unknown);
    HAS_FAILED.call_once(|| {});
    panic!("on purpose");
}
