//! Selects the events that led to a failure, and combines them with the diagnosis.

mod call_sites;
pub(crate) mod command_table;
pub(crate) mod event;
pub(crate) mod faults;
mod focus;
pub(crate) mod holds;
mod last_messages;
mod latest_snapshot;
mod story;
mod subject;
mod summary;
pub(crate) mod trace_table;
pub(crate) mod verification;
pub(crate) mod wording;

use crate::analysis::citation::{CitableRpc, Citation, Entry};
use crate::analysis::coverage::{Count, Source};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::inference::Analysis;
use crate::analysis::server_events::ServerEventKind;
use crate::analysis::text::{format_time, wrap_line};
use crate::explain::checkers::diagnose_failure;
use crate::explain::client_requests::return_time;
use crate::explain::progress::{Stall, find_start_of_wait};
use crate::explain::service_analysis::{EntryOperations, ServiceAnalysis};
use crate::partitions::SAME_EVENT_WINDOW;
use command_table::CommandTable;
use event::{Anchor, Event};
use latest_snapshot::cite_latest_snapshot;
use record::actions::Step;
use record::{AuditStage, Focus};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::time::Duration;
use subject::Subject;
use trace_table::TraceTable;

/// The number of events on servers in a history. The subject's story gets what the evidence and the
/// failure leave.
const MAX_EVENTS: usize = 10;

/// The number of faults, and of leaders that `get_state` reported, in a history.
const MAX_BACKGROUND_EVENTS: usize = 3;

/// The number of rows that pauses and holds leave for the story, if it had that many.
const MIN_STORY_ROWS: usize = 2;

/// How far back the history reaches if no event marks the beginning of the failure. This covers a
/// few elections.
const DEFAULT_HISTORY_WINDOW: Duration = Duration::from_secs(6);

/// The kind of bug that a checker found. It is equal for all runs and solutions with this bug.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mistake {
    /// The name of the checker, such as `terms::find_double_vote`.
    pub judge: String,
    /// The rule that was violated, as printed at the end of the diagnosis.
    pub rule: String,
}

/// The diagnosis of a failure and the last events that led to it. The default value is empty.
#[derive(Default)]
pub struct EventHistory {
    /// The diagnosis, if a checker found the cause.
    pub(crate) diagnosis: Option<Diagnosis>,
    /// The first step that did not happen, if the test waited in vain.
    pub(crate) stall: Option<Stall>,
    /// The violations that the failure is not about, each as its summary and its evidence.
    pub(crate) also_seen: Vec<(String, Vec<Event>)>,
    /// Why the run was not analyzed, or what the hunt's audit was doing when it failed.
    pub(crate) note: Option<String>,
    /// The kind of bug that a checker found, or else the step that did not happen.
    pub mistake: Option<Mistake>,
    /// The events in chronological order.
    pub(crate) events: Vec<Event>,
    /// The trace of the operation that went wrong. If it replaces `events`, they only determine
    /// which functions are listed and where the debugger stops.
    pub(crate) trace: Option<TraceTable>,
    /// The commands that a server decoded for the key of that operation.
    pub(crate) commands: Option<CommandTable>,
    /// The request in the trace that says most about the failure.
    pub(crate) main_request: Option<Event>,
    /// The operations in the log, if the trace has already needed the slow search for them.
    pub(crate) entry_operations: Option<EntryOperations>,
    /// The entries of the subject's server until the failure that are not in `events`.
    pub(crate) omitted_entries: Vec<Citation>,
    /// The number of faults, holds and other servers' elections that are not in `events`.
    pub(crate) omitted_background_count: usize,
    /// Whether the recording itself lacks some events of the subject's period.
    pub(crate) has_recording_gap: bool,
    /// The advice on renaming RPC fields, if there is no diagnosis and some could not be decoded.
    pub(crate) naming_advice: String,
    /// Whether the terminal shows that advice, because the checkers of Lab 2 need those names.
    pub(crate) shows_naming_advice: bool,
    /// The server whose story the events tell, and the period that they cover.
    pub(crate) subject: Option<Subject>,
    /// Whether the failure has no diagnosis, and happened on a thread of that server.
    pub(crate) is_on_suspect_server: bool,
    /// How long the test had waited, if it may have failed for lack of progress.
    pub(crate) failed_wait: Option<Duration>,
    /// Whether only the failure report shows the events.
    pub(crate) are_events_hidden: bool,
}

impl EventHistory {
    /// Makes the terminal show no events other than a trace. The failure report still has them.
    pub fn hide_events(&mut self) {
        self.are_events_hidden = true;
        self.shows_naming_advice = false;
    }

    /// Whether a checker found the cause of the failure.
    pub fn has_diagnosis(&self) -> bool {
        self.diagnosis.is_some()
    }

    /// Returns how long the test had waited for the servers, or `None` if the failure has another
    /// reason, such as a wrong result or a panic.
    pub fn failed_wait(&self) -> Option<Duration> {
        self.failed_wait
    }

    /// Returns the server whose story the events tell.
    pub(crate) fn suspect_server(&self) -> Option<usize> {
        self.subject.map(|subject| subject.server)
    }

    /// Returns the events that are listed after the trace, if there is one.
    pub(crate) fn listed_events(&self) -> &[Event] {
        match &self.trace {
            Some(trace) if trace.replaces_events => &[],
            _ => &self.events,
        }
    }

    /// Returns those of the listed events that the terminal shows.
    pub(crate) fn printed_events(&self) -> Vec<&Event> {
        let events = self.listed_events().iter();
        Vec::from_iter(events.filter(|event| !event.is_cut && !self.are_events_hidden))
    }

    /// Returns the commands, unless the diagnosis or the missing step points elsewhere.
    pub(crate) fn printed_commands(&self) -> Option<&CommandTable> {
        let layer = self.diagnosis.as_ref().and_then(|one| one.layer);
        let is_relevant = !matches!(layer, Some(Layer::Raft))
            && self
                .stall
                .as_ref()
                .is_none_or(|one| one.step.is_in_service());
        self.commands.as_ref().filter(|_| is_relevant)
    }

    /// Counts the events that are left out if the lines in `shown` are printed.
    pub(crate) fn count_omitted(&self, shown: &[&Event]) -> Count {
        let listed: usize = self.events.iter().map(Event::recorded_count).sum();
        let shown: usize = shown.iter().map(|event| event.recorded_count()).sum();
        let count = self.omitted_entries.len() + self.omitted_background_count + listed - shown;
        // Without a subject, what happened on the servers is neither listed nor counted.
        if self.has_recording_gap || self.subject.is_none() {
            Count::AtLeast(count)
        } else {
            Count::Exactly(count)
        }
    }

    /// Iterates over the events on which the diagnosis rests.
    pub(crate) fn evidence(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().filter(|event| event.is_evidence)
    }
}

/// Diagnoses a failure and builds its event history.
///
/// `server_thread_failed` is whether the failure happened on one of a server's own threads, rather
/// than on a thread of the test.
pub fn event_history(analysis: &Analysis<'_>, server_thread_failed: bool) -> EventHistory {
    build_history(analysis, server_thread_failed, false)
}

/// Like [`event_history`], for a failure that already has a diagnosis. No checker's finding becomes
/// its cause, so no event is marked as evidence for another diagnosis.
pub fn event_history_of_diagnosed(
    analysis: &Analysis<'_>,
    server_thread_failed: bool,
) -> EventHistory {
    build_history(analysis, server_thread_failed, true)
}

fn build_history(
    analysis: &Analysis<'_>,
    server_thread_failed: bool,
    is_diagnosed: bool,
) -> EventHistory {
    if let Some(reason) = analysis.out_of_scope {
        return EventHistory {
            note: Some(format!(
                "the lab did not analyze this run, because {reason}"
            )),
            ..EventHistory::default()
        };
    }
    if !analysis.servers.evidence.is_empty() {
        return history_from_test_evidence(analysis);
    }
    let service = ServiceAnalysis::new(analysis);
    let mut findings = diagnose_failure(&service, server_thread_failed);
    if is_diagnosed {
        findings.cause = None;
    }
    let mut builder = HistoryBuilder::new(analysis);
    let diagnosis = findings.cause.as_ref();
    builder.history.trace = TraceTable::of_failure(&service, diagnosis);
    builder.history.commands = CommandTable::of_failure(&service, diagnosis);
    let stall = findings.stall;
    let is_stalled_in_raft = stall.as_ref().is_some_and(|one| one.step.is_in_raft());
    builder.history.are_events_hidden =
        builder.history.trace.is_some() && diagnosis.is_none() && !is_stalled_in_raft;
    let may_be_wait = diagnosis.is_none() || findings.is_cause_about_progress;
    if may_be_wait && !is_diagnosed && !server_thread_failed {
        let since = find_start_of_wait(&service);
        builder.history.failed_wait = since.map(|since| analysis.end.saturating_sub(since));
    }
    let mut failure = focus::cite_failure(analysis);
    let mut subject = Subject::of_failure(analysis);
    builder.history.note = analysis.servers.audit.map(describe_audit);
    if let Some(AuditStage::Starting {
        server,
        persisted_at,
    }) = analysis.servers.audit
    {
        // Whatever the real server did after it persisted that state is irrelevant.
        failure = Vec::from_iter(cite_entry_at(analysis, server, persisted_at));
        let end = failure.first().map_or(persisted_at, |save| save.time());
        subject = Subject::of_evidence(analysis, server, &[end]);
    }
    for finding in findings.unrelated {
        let proof = finding.proof.iter();
        let mut events = Vec::from_iter(proof.filter_map(|c| wording::describe(analysis, *c)));
        events.sort_by_key(|event| event.at);
        builder.history.also_seen.push((finding.summary, events));
    }
    if let Some(diagnosis) = findings.cause {
        for (position, citation) in diagnosis.citations().enumerate() {
            if let Some(event) = builder.add(citation) {
                event.is_evidence = true;
                event.is_cause = position == 0;
            }
        }
        // The evidence replaces what the failure contradicts, and says more than a pending call.
        failure = Vec::from_iter(
            failure
                .pop()
                .filter(|last| !matches!(last.entry(), Entry::Call(_))),
        );
        subject = Subject::of_diagnosis(analysis, &diagnosis).or(subject);
        builder.history.mistake = Some(Mistake {
            judge: diagnosis.checker_name.to_string(),
            rule: diagnosis.rule.to_string(),
        });
        builder.history.diagnosis = Some(diagnosis);
    } else {
        if let Some(stall) = &stall {
            for citation in &stall.evidence {
                if let Some(event) = builder.add(*citation) {
                    event.is_evidence = true;
                }
            }
            subject = Subject::of_stall(analysis, stall).or(subject);
            builder.history.mistake = Some(Mistake {
                judge: format!("progress::{:?}", stall.step),
                rule: stall.help.unwrap_or_default().to_string(),
            });
        }
        let history = &mut builder.history;
        history.naming_advice = advise_on_names(analysis);
        history.shows_naming_advice = !service.has_service();
        history.is_on_suspect_server =
            server_thread_failed && matches!(analysis.focus, Some(Focus::Server(_)));
    }
    builder.history.stall = stall;
    if let Some(trace) = &builder.history.trace {
        builder.history.entry_operations = Some(service.entry_operations());
        builder.history.main_request = wording::describe(analysis, trace.main_citation);
        if trace.replaces_events {
            return builder.history;
        }
        // The trace starts with the call.
        failure.clear();
    }
    for citation in failure {
        builder.add(citation);
    }
    if let (true, Some(Focus::Server(server))) = (server_thread_failed, analysis.focus)
        && analysis.servers.stopped_at.is_none()
    {
        for (citation, remark) in last_messages::cite_last_messages(analysis, server) {
            if let Some(event) = builder.add(citation) {
                event.description += remark;
                event.is_pinned = true;
            }
        }
    }
    for mut event in focus::hang_events(analysis) {
        event.is_cause &= builder.history.diagnosis.is_none();
        builder.history.events.push(event);
    }

    // A test may notice a wrong result long after it was returned. Later events did not cause it.
    let returned_at = analysis.focused_operation().and_then(return_time);
    let end = returned_at.unwrap_or(analysis.end);
    builder.finish(subject, end)
}

/// Lists what could not be read in the RPCs, if another name would help. Otherwise returns "".
fn advise_on_names(analysis: &Analysis<'_>) -> String {
    if analysis.gaps.iter().all(|gap| gap.fix.is_none()) {
        return String::new();
    }
    let heading = "Some RPCs are partly unclear, so fewer bugs can be diagnosed.";
    let mut lines = vec![heading.to_string()];
    for gap in &analysis.gaps {
        lines.push(wrap_line("  ", &format!("{gap}.")));
    }
    lines.join("\n")
}

/// Whether events from the time `since` on may have been dropped from the recording.
fn has_recording_gap(analysis: &Analysis<'_>, since: Duration) -> bool {
    // An RPC that could not be decoded is a gap for the checkers, but it is shown and counted.
    let has_all_rpcs = analysis.covers(Source::Rpcs, since)
        || analysis.rpcs.first().is_some_and(|rpc| rpc.sent < since)
        || record::with_rpcs(|rpcs, _| {
            let between_servers = rpcs.iter().filter(|rpc| rpc.sender.client_name().is_none());
            rpcs.dropped() == 0 && between_servers.count() == analysis.rpcs.len()
        });
    let sources = [Source::Commands, Source::Snapshots, Source::Conversions];
    analysis.coverage.omits_repeats
        || analysis.omits_requests()
        || !has_all_rpcs
        || !sources.iter().all(|source| analysis.covers(*source, since))
}

fn describe_audit(stage: AuditStage) -> String {
    let activity = match stage {
        AuditStage::Starting {
            server,
            persisted_at,
        } => format!(
            "started a copy of server {server} from the state that it had persisted at {}",
            format_time(persisted_at)
        ),
        _ => "ran copies of the servers, which it had started from their persisted states"
            .to_string(),
    };
    format!("this happened after the run, when the hunt's audit {activity}")
}

/// Builds the history of a failure for which the test supplied the evidence, as the hunt's audits
/// do. It ends with the last piece of evidence.
fn history_from_test_evidence(analysis: &Analysis<'_>) -> EventHistory {
    let evidence = &analysis.servers.evidence;
    let mut builder = HistoryBuilder::new(analysis);
    for (at, server, remark) in evidence {
        let citation = cite_entry_at(analysis, *server, *at);
        if citation
            .and_then(|citation| builder.add(citation))
            .is_none()
        {
            let event = Event::on_server(*at, *server, remark);
            builder.history.events.push(event);
        }
    }
    for event in &mut builder.history.events {
        event.is_evidence = true;
    }
    let (_, server, _) = evidence[0];
    let times: Vec<Duration> = builder.history.events.iter().map(|e| e.at).collect();
    let subject = Subject::of_evidence(analysis, server, &times);
    let end = subject.map_or(analysis.end, |subject| subject.end);
    builder.finish(subject, end)
}

/// Cites the message that `server` sent, the entry that it applied or the save that it began at
/// time `at`.
fn cite_entry_at(analysis: &Analysis<'_>, server: usize, at: Duration) -> Option<Citation> {
    let mut events = analysis.server_events().iter();
    match events
        .find(|e| e.server == server && e.at == at)
        .map(|e| e.kind)
    {
        Some(ServerEventKind::SentRequest(rpc)) => Some(rpc.cite_request()),
        Some(ServerEventKind::SentReply(rpc)) => Some(rpc.cite_reply()),
        Some(ServerEventKind::Command(command)) => Some(Citation::of_command(command)),
        _ => {
            record::persist_call_site(server, at)?;
            let mut persists = record::persists_of(server).into_iter();
            let persist = persists.find(|persist| persist.at >= at)?;
            Some(Citation::of_persist(server, persist))
        }
    }
}

/// Collects the events of a history, and shows each entry of the recording only once.
struct HistoryBuilder<'r, 'a> {
    analysis: &'r Analysis<'a>,
    history: EventHistory,
    cited: Vec<Citation>,
}

impl<'r, 'a> HistoryBuilder<'r, 'a> {
    fn new(analysis: &'r Analysis<'a>) -> HistoryBuilder<'r, 'a> {
        HistoryBuilder {
            analysis,
            history: EventHistory::default(),
            cited: Vec::new(),
        }
    }

    fn has_cited(&self, citation: Citation) -> bool {
        self.cited
            .iter()
            .any(|other| other.has_same_entry(citation))
    }

    /// Adds the event for `citation`, and returns it unless it was already there.
    fn add(&mut self, citation: Citation) -> Option<&mut Event> {
        if self.has_cited(citation) {
            return None;
        }
        self.cited.push(citation);
        let events = &mut self.history.events;
        events.push(wording::describe(self.analysis, citation)?);
        events.last_mut()
    }

    /// Adds the story of `subject`, and the faults and leaders until time `end`.
    fn finish(mut self, subject: Option<Subject>, end: Duration) -> EventHistory {
        let whole = subject.map(|subject| subject.until_failure(self.analysis));
        let mut events = self.background_events(whole, end);
        let mut holds = whole.map_or(Vec::new(), |whole| self.hold_events(whole));
        let is_late = |event: &mut Event| subject.is_some_and(|subject| event.at > subject.end);
        self.history.omitted_background_count = holds.extract_if(.., is_late).count();
        let mut omitted = Vec::from_iter(events.extract_if(.., is_late));
        // Restarts are the last to be left out, and otherwise the newest events.
        events.sort_by_key(|event| (matches!(event.anchor, Anchor::Start(_)), event.at));
        omitted.extend(events.drain(..events.len().saturating_sub(MAX_BACKGROUND_EVENTS)));
        for event in omitted {
            // The story shows or counts the subject's own elections.
            let is_in_story = subject.is_some_and(|subject| event.server == Some(subject.server));
            self.history.omitted_background_count += usize::from(!is_in_story);
        }
        if let Some(subject) = subject {
            let room = MAX_EVENTS.saturating_sub(self.history.events.len());
            let room = room
                .saturating_sub(holds.len())
                .max(room.min(MIN_STORY_ROWS));
            if let Some(snapshot) = cite_latest_snapshot(self.analysis, subject.server, subject.end)
                && let Some(event) = self.add(snapshot)
            {
                event.is_pinned = true;
            }
            let shown = &self.history.events;
            let mut story = story::tell_story(self.analysis, subject, shown, &events, room);
            events.append(&mut story.events);
            self.history.omitted_entries = story.omitted;
            self.history.has_recording_gap = has_recording_gap(self.analysis, subject.begin);
            self.history.subject = Some(subject);
        }
        self.history.events.append(&mut holds);
        self.history.events.append(&mut events);
        self.history.events.sort_by_key(|event| event.at);
        self.history
    }

    /// Returns the pauses and holds of the subject's server. They go back to the sending of each
    /// cited RPC, because a hold may have delayed that RPC or its handler.
    fn hold_events(&self, subject: Subject) -> Vec<Event> {
        let numbers = self.cited.iter().filter_map(|cited| cited.rpc_number());
        let sending_times = numbers.filter_map(|number| Some(self.analysis.rpc(number)?.sent));
        let begin = sending_times.fold(subject.begin, Duration::min);
        holds::hold_events(self.analysis, subject.server, begin..=subject.end)
    }

    /// Returns the leaders, the test's notes, and the faults that affected the servers in the
    /// history. Without a subject, it returns the faults of all servers.
    fn background_events(&self, subject: Option<Subject>, end: Duration) -> Vec<Event> {
        let analysis = self.analysis;
        let is_relevant = |server| {
            let mut evidence = self.history.evidence();
            subject.is_none_or(|subject| subject.server == server)
                || evidence.any(|event| event.server == Some(server))
        };
        let is_subjects_hold = |step: &Step| {
            let servers = step.act.referenced_servers();
            holds::hold_duration(step).is_some()
                && subject.is_some_and(|subject| servers.contains(&subject.server))
        };
        let steps = analysis.steps.filter(|step| !is_subjects_hold(step));
        let mut events = faults::fault_events(&analysis.servers, &steps, &is_relevant);
        let is_start = |event: &Event| matches!(event.anchor, Anchor::Start(_));
        for start in self.history.evidence().filter(|event| is_start(event)) {
            events.retain(|e| !is_start(e) || e.at.abs_diff(start.at) > SAME_EVENT_WINDOW);
        }
        for (at, note) in &analysis.servers.notes {
            events.push(Event::new(*at, Anchor::Cluster, *note));
        }
        let begin = subject.map_or(end.saturating_sub(DEFAULT_HISTORY_WINDOW), |s| s.begin);
        let end = subject.map_or(end, |subject| subject.end);
        events.retain(|event| event.until >= begin && event.at <= end);

        let mut seen = HashSet::new();
        let leaders = analysis.servers.states.iter().filter(|state| {
            state.is_leader
                && seen.insert((state.server, state.term))
                && (begin..=end).contains(&state.at)
        });
        let citations = leaders
            .map(Citation::of_state)
            .filter(|c| !self.has_cited(*c));
        events.extend(citations.filter_map(|citation| wording::describe(analysis, citation)));
        events
    }
}
