//! Deprecated aliases for the names that earlier releases exported.

use crate::cluster::AnyCluster;
use crate::node_driver::{Incarnation, NodeDriver};
use harness::StallGuard;
use lines::PassedLine;
use record::actions::{Action, CrashPoint};
use std::sync::Arc;
use std::time::Duration;

#[doc(hidden)]
pub use crate::node_driver::NodeDriver as Host;

#[doc(hidden)]
#[allow(deprecated, reason = "this crate has always re-exported these names")]
pub use record::acts::{Act, FORMS, Moment, NotAStep, Party};

#[doc(hidden)]
#[deprecated(note = "renamed to `Incarnation`")]
pub type Life = Incarnation;

impl Incarnation {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `is_alive`")]
    pub fn goes_on(&self) -> bool {
        self.is_alive()
    }
}

impl AnyCluster {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `begin_measurement`")]
    pub fn begin(&self, operations: usize) {
        self.begin_measurement(operations);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `passed_line`")]
    pub fn end(&self, rpc_width: usize, operations: usize) -> PassedLine {
        self.passed_line(rpc_width, operations)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `running_server`")]
    pub fn living<H: NodeDriver>(&self, i: usize) -> Option<(Arc<H::Server>, Incarnation)> {
        self.running_server::<H>(i)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `start_state_polling`")]
    pub fn observe(&self) {
        self.start_state_polling();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `record_leader`")]
    pub fn note_leader(&self, i: usize, term: u64) -> Option<usize> {
        self.record_leader(i, term)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `enable_scripted_steps`")]
    pub fn follow_steps(&self, clients: impl Fn(&'static Action) -> bool + Send + Sync + 'static) {
        self.enable_scripted_steps(clients);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `stall_thread`")]
    pub fn hold_thread(&self, i: usize, longest: Duration) -> Option<StallGuard> {
        self.stall_thread(i, longest)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `slow_link`")]
    pub fn slow(&self, from: usize, to: usize, longest: Duration) {
        self.slow_link(from, to, longest);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `clear_faults`")]
    pub fn undecide(&self) {
        self.clear_faults();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `enable_interception`")]
    pub fn decide_fates(&self) {
        self.enable_interception();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `arm_crash_point`")]
    pub fn set_trap(&self, i: usize, moment: CrashPoint, passes: u32) {
        self.arm_crash_point(i, moment, passes);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `disarm_crash_point`")]
    pub fn disarm(&self, i: usize) {
        self.disarm_crash_point(i);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `crash_deferring_kill`")]
    pub fn strike(&self, i: usize) {
        self.crash_deferring_kill(i);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `kill_crashed`")]
    pub fn bury(&self) {
        self.kill_crashed();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `watch_departures`")]
    pub fn watch_messages(&self) {
        self.watch_departures();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `departed_request_count`")]
    pub fn requests(&self, i: usize) -> usize {
        self.departed_request_count(i)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `set_links`")]
    pub fn link(&self, reaches: impl Fn(usize, usize, bool) -> bool) {
        self.set_links(reaches);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `endpoint_names`")]
    pub fn ends(&self, i: usize) -> Vec<String> {
        self.endpoint_names(i)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `server_request_count`")]
    pub fn sent(&self, from: usize, to: usize) -> usize {
        self.server_request_count(from, to)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `set_client_links`")]
    pub fn link_client(&self, client: usize, servers: impl IntoIterator<Item = usize>, yes: bool) {
        self.set_client_links(client, servers, yes);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `client_count`")]
    pub fn clients(&self) -> usize {
        self.client_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `client_request_count`")]
    pub fn sent_by_client(&self, client: usize) -> usize {
        self.client_request_count(client)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `client_request_count_to`")]
    pub fn sent_by_client_to(&self, client: usize, j: usize) -> usize {
        self.client_request_count_to(client, j)
    }
}
