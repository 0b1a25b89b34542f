//! Reads all that the record holds of a test. The crate `judge` needs less, and leaves this file out.

use super::clients;
use super::exchange::exchanges;
use super::names::Names;
use super::trace::Trace;
use record::Focus;
use std::time::Duration;

impl Trace {
    /// The trace of a test that has ended at a time, or has failed. `focus`: what the failure is about.
    pub fn read(end: Duration, focus: Option<Focus>) -> Trace {
        let servers = record::with_servers(|servers| servers.clone());
        let operations = record::operations(|operations| operations.seen());
        let ((exchanges, is_all), names, requests) = record::messages(|messages, _| {
            let (exchanges, is_all) = exchanges(messages, true);
            let names = Names::of(messages, &exchanges);
            (
                (exchanges, is_all),
                names,
                clients::requests(messages, &operations),
            )
        });
        let (acts, test, silent) = (record::acts(), record::test(), record::silent());
        let trace = Trace::of(servers, exchanges, is_all);
        Trace {
            names,
            operations,
            requests,
            acts,
            test,
            focus,
            end,
            silent,
            ..trace
        }
    }
}
