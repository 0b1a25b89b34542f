//! Hears of every RPC from labrpc, and writes it into the record.

use labrpc::{Contents, Fields, Observer, Request, Step, TaskName};

struct Recorder;

/// From now on, records every RPC.
pub fn record_messages() {
    labrpc::set_observer(&Recorder);
}

impl Observer for Recorder {
    fn offers(&self, svc_meth: &str, contents: Contents) {
        crate::messages(|messages, _| messages.method(svc_meth).contents = Some(contents));
    }

    fn offers_fields(&self, svc_meth: &str, fields: Fields) {
        crate::messages(|messages, _| messages.method(svc_meth).fields = Some(fields));
    }

    fn sends(
        &self,
        Request {
            end,
            server,
            svc_meth,
            args,
        }: Request<'_>,
    ) -> u64 {
        let (server, client) = (
            server.and_then(|name| name.parse().ok()),
            sim::outside(client),
        );
        crate::messages(|messages, at| messages.send(at, end, server, svc_meth, args, client))
    }

    fn happens(&self, rpc: u64, step: Step<'_>) {
        crate::messages(|messages, at| messages.happens(at, rpc, step));
    }
}

/// The client whose thread this is.
fn client() -> Option<String> {
    labrpc::current_task()
        .filter(|task| matches!(task, TaskName::Other(_)))
        .map(String::from)
}
