//! Names every public item, enum variant and non-generic method that the tool crates had at commit
//! 5a1d6b8. It was generated from rustdoc's JSON output for that commit.
#![allow(unused_imports, deprecated, reason = "the names only have to resolve")]

pub fn names_in_cluster() {
    use cluster::Act::{
        self as _, Block as _, Crash as _, CrashAt as _, Cut as _, CutClient as _, Decide as _,
        Elect as _, Heal as _, Join as _, Operate as _, Pause as _, Restart as _, Servers as _,
        Slow as _, Split as _, Stall as _, Start as _, Wait as _,
    };
    let _ = cluster::Act::late;
    let _ = cluster::Act::news;
    let _ = cluster::Act::servers;
    use cluster::AnyCluster as _;
    let _ = cluster::AnyCluster::begin;
    let _ = cluster::AnyCluster::bury;
    let _ = cluster::AnyCluster::cleanup;
    let _ = cluster::AnyCluster::clients;
    let _ = cluster::AnyCluster::connect;
    let _ = cluster::AnyCluster::crash;
    let _ = cluster::AnyCluster::crash_at_save;
    let _ = cluster::AnyCluster::decide_fates;
    let _ = cluster::AnyCluster::disarm;
    let _ = cluster::AnyCluster::disconnect;
    let _ = cluster::AnyCluster::end;
    let _ = cluster::AnyCluster::ends;
    let _ = cluster::AnyCluster::heal;
    let _ = cluster::AnyCluster::hold_thread;
    let _ = cluster::AnyCluster::is_linked;
    let _ = cluster::AnyCluster::is_up;
    let _ = cluster::AnyCluster::leader;
    let _ = cluster::AnyCluster::leaders_since;
    let _ = cluster::AnyCluster::make_client;
    let _ = cluster::AnyCluster::newest_leader;
    let _ = cluster::AnyCluster::note_leader;
    let _ = cluster::AnyCluster::observe;
    let _ = cluster::AnyCluster::partition;
    let _ = cluster::AnyCluster::perform;
    let _ = cluster::AnyCluster::requests;
    let _ = cluster::AnyCluster::sent;
    let _ = cluster::AnyCluster::sent_by_client;
    let _ = cluster::AnyCluster::sent_by_client_to;
    let _ = cluster::AnyCluster::set_long_reordering;
    let _ = cluster::AnyCluster::set_trap;
    let _ = cluster::AnyCluster::set_unreliable;
    let _ = cluster::AnyCluster::slow;
    let _ = cluster::AnyCluster::start;
    let _ = cluster::AnyCluster::state;
    let _ = cluster::AnyCluster::strike;
    let _ = cluster::AnyCluster::undecide;
    let _ = cluster::AnyCluster::wait_for_leader;
    let _ = cluster::AnyCluster::watch_messages;
    use cluster::Cluster as _;
    use cluster::FORMS as _;
    use cluster::Host as _;
    use cluster::Life as _;
    let _ = cluster::Life::goes_on;
    use cluster::Moment::{
        self as _, AfterReply as _, AfterRequest as _, AfterSave as _, BeforeSave as _,
    };
    let _ = cluster::Moment::named;
    use cluster::NotAStep as _;
    use cluster::Party::{self as _, Client as _, Server as _};
    use cluster::Step as _;
    use cluster::Steps as _;
    let _ = cluster::Steps::NONE;
    let _ = cluster::Steps::check;
    let _ = cluster::Steps::list;
    let _ = cluster::Steps::within;
    let _ = cluster::Steps::without;
    use cluster::Verb::{self as _, Append as _, Get as _, Put as _};
}

pub fn names_in_cost() {
    use cost::Client as _;
    use cost::main as _;
    use cost::measure as _;
    use cost::takes_snapshots as _;
    use cost::wastes as _;
}

pub fn names_in_grade() {
    use grade::Clock::{self as _, Real as _, Simulated as _};
    use grade::Extra::{self as _, Gate as _, Points as _};
    use grade::Handin as _;
    use grade::LATE as _;
    use grade::LOOK as _;
    use grade::Options as _;
    let _ = grade::Options::check;
    let _ = grade::Options::check_machine;
    let _ = grade::Options::deadline;
    let _ = grade::Options::full_marks;
    let _ = grade::Options::given_deadline;
    let _ = grade::Options::hunt;
    let _ = grade::Options::long_seeds;
    let _ = grade::Options::must_pass;
    let _ = grade::Options::seeds;
    let _ = grade::Options::tests;
    let _ = grade::Options::within;
    use grade::PART_OF_CLASS as _;
    use grade::Reason as _;
    let _ = grade::Reason::in_short;
    use grade::Tested as _;
    use grade::Verdict as _;
    let _ = grade::Verdict::points;
    let _ = grade::Verdict::read;
    use grade::as_given as _;
    use grade::escaped as _;
    use grade::is_archive as _;
    use grade::lab as _;
    use grade::lab::FILES as _;
    use grade::lab::LIMIT as _;
    use grade::lab::Lab::{self as _, Three as _, Two as _};
    let _ = grade::lab::Lab::files;
    let _ = grade::lab::Lab::files_in_words;
    let _ = grade::lab::Lab::number;
    let _ = grade::lab::Lab::other;
    let _ = grade::lab::Lab::pack_command;
    let _ = grade::lab::Lab::package;
    use grade::lab::Part::{
        self as _, Lab2 as _, Lab2A as _, Lab2B as _, Lab2C as _, Lab3 as _, Lab3A as _, Lab3B as _,
    };
    let _ = grade::lab::Part::chosen;
    let _ = grade::lab::Part::extra_tests;
    let _ = grade::lab::Part::handin;
    let _ = grade::lab::Part::lab;
    let _ = grade::lab::Part::tests;
    let _ = grade::lab::Part::word;
    use grade::lab::StudentFile as _;
    use grade::lab::Test as _;
    let _ = grade::lab::Test::is_extra;
    use grade::lab::Threads as _;
    let _ = grade::lab::Threads::read;
    use grade::lab::WrongLab as _;
    use grade::lab::limit as _;
    use grade::main as _;
    use grade::one_line as _;
    use grade::positive as _;
    use grade::read as _;
    use grade::remove as _;
    use grade::workspace as _;
    use grade::workspace::copy as _;
    use grade::workspace::fingerprint as _;
    use grade::workspace::use_vendored_sources as _;
}

pub fn names_in_handin() {
    use handin::LARGEST_FILE as _;
    use handin::Solution as _;
    let _ = handin::Solution::lay;
    let _ = handin::Solution::sources;
    let _ = handin::Solution::violations;
    use handin::given as _;
    use handin::given::changed as _;
    use handin::given::unpack as _;
    use handin::modules as _;
    use handin::modules::Find as _;
    use handin::modules::fold as _;
    use handin::modules::fold_found as _;
    use handin::modules::unfold as _;
    use handin::ustar as _;
    use handin::ustar::Archive as _;
    let _ = handin::ustar::Archive::begin;
    let _ = handin::ustar::Archive::file;
    let _ = handin::ustar::Archive::files_below;
    let _ = handin::ustar::Archive::finish;
    let _ = handin::ustar::Archive::folder;
    use handin::ustar::TIME as _;
    use handin::write as _;
}

pub fn names_in_harness() {
    use harness::CAN_SIMULATE as _;
    use harness::Drawing::{self as _, Drawn as _, NotDrawn as _};
    use harness::Held as _;
    let _ = harness::Held::of_server;
    use harness::LIMIT as _;
    use harness::Launch::{self as _, Copy as _, Program as _};
    use harness::LeftThreads::{self as _, Fail as _, Ignore as _, Warn as _};
    let _ = harness::LeftThreads::usual;
    use harness::LockWatch as _;
    let _ = harness::LockWatch::begin;
    let _ = harness::LockWatch::end;
    use harness::OTHERS_HAVE_THREADS_CODE as _;
    use harness::Operation as _;
    let _ = harness::Operation::id;
    let _ = harness::Operation::returned;
    use harness::PassedLine as _;
    use harness::SimulatedRun as _;
    let _ = harness::SimulatedRun::by_make;
    let _ = harness::SimulatedRun::debug;
    let _ = harness::SimulatedRun::play;
    let _ = harness::SimulatedRun::replay;
    use harness::StatusLine as _;
    let _ = harness::StatusLine::clear;
    let _ = harness::StatusLine::new;
    use harness::Stop as _;
    use harness::Strategy::{
        self as _, Pauses as _, Priorities as _, SlowPlaces as _, Uniform as _,
    };
    let _ = harness::Strategy::ALL;
    use harness::Task as _;
    use harness::Test as _;
    use harness::TestFailure::{self as _, Ended as _, Failed as _, Hung as _, NotStarted as _};
    use harness::TestPass as _;
    use harness::TestRun as _;
    use harness::Trust::{self as _, Foreign as _, OneOfMany as _, Own as _};
    use harness::VARIABLES as _;
    use harness::Variable as _;
    use harness::WHY as _;
    use harness::appended as _;
    use harness::begin as _;
    use harness::busy_threads as _;
    use harness::calm as _;
    use harness::cgroup_limit as _;
    use harness::check_rules as _;
    use harness::elapsed as _;
    use harness::end_pause as _;
    use harness::excerpt as _;
    use harness::fail as _;
    use harness::fitted as _;
    use harness::fresh_seed as _;
    use harness::in_solution as _;
    use harness::is_child as _;
    use harness::is_graded as _;
    use harness::latency as _;
    use harness::measured as _;
    use harness::observe as _;
    use harness::operation as _;
    use harness::passed as _;
    use harness::pause_server as _;
    use harness::perform as _;
    use harness::prepare_copies as _;
    use harness::record as _;
    use harness::record::Call as _;
    use harness::record::Deed::{self as _, Append as _, Get as _, Other as _, Put as _};
    let _ = harness::record::Deed::key;
    let _ = harness::record::Deed::written;
    use harness::record::Finding as _;
    use harness::record::Focus::{self as _, Mark as _, Operation as _, Server as _};
    use harness::record::Groups as _;
    use harness::record::Life as _;
    use harness::record::Log as _;
    use harness::record::Mark as _;
    let _ = harness::record::Mark::is_applied;
    use harness::record::Messages as _;
    let _ = harness::record::Messages::are_all_described;
    let _ = harness::record::Messages::args;
    let _ = harness::record::Messages::args_fields;
    let _ = harness::record::Messages::crash;
    let _ = harness::record::Messages::dropped;
    let _ = harness::record::Messages::end;
    let _ = harness::record::Messages::first_in_a_row;
    let _ = harness::record::Messages::happens;
    let _ = harness::record::Messages::iter;
    let _ = harness::record::Messages::method;
    let _ = harness::record::Messages::reply;
    let _ = harness::record::Messages::reply_fields;
    let _ = harness::record::Messages::send;
    use harness::record::Method as _;
    use harness::record::Network as _;
    use harness::record::Operation as _;
    let _ = harness::record::Operation::id;
    let _ = harness::record::Operation::returned;
    use harness::record::Operations as _;
    let _ = harness::record::Operations::dropped;
    let _ = harness::record::Operations::ended;
    let _ = harness::record::Operations::ended_at;
    let _ = harness::record::Operations::last_ended;
    let _ = harness::record::Operations::oldest_pending;
    let _ = harness::record::Operations::pending;
    let _ = harness::record::Operations::seen;
    use harness::record::Pause as _;
    use harness::record::Ring as _;
    use harness::record::Rpc as _;
    let _ = harness::record::Rpc::answered;
    let _ = harness::record::Rpc::arrived;
    let _ = harness::record::Rpc::ended;
    let _ = harness::record::Rpc::has_all_args;
    let _ = harness::record::Rpc::raw_args;
    let _ = harness::record::Rpc::raw_reply;
    let _ = harness::record::Rpc::sent;
    use harness::record::Seen as _;
    let _ = harness::record::Seen::ends_before;
    use harness::record::SeenState as _;
    use harness::record::Sender::{self as _, Client as _, Crashed as _, Server as _};
    let _ = harness::record::Sender::client;
    let _ = harness::record::Sender::client_name;
    use harness::record::Servers as _;
    let _ = harness::record::Servers::end_pause;
    let _ = harness::record::Servers::link;
    let _ = harness::record::Servers::live;
    let _ = harness::record::Servers::mark;
    let _ = harness::record::Servers::pause;
    let _ = harness::record::Servers::see;
    use harness::record::Step::{self as _, Applied as _, Started as _};
    use harness::record::Test as _;
    use harness::record::about as _;
    use harness::record::about_client as _;
    use harness::record::about_index as _;
    use harness::record::about_property as _;
    use harness::record::about_repeated as _;
    use harness::record::about_server as _;
    use harness::record::about_text as _;
    use harness::record::acts as _;
    use harness::record::acts as _;
    use harness::record::acts::Act::{
        self as _, Block as _, Crash as _, CrashAt as _, Cut as _, CutClient as _, Decide as _,
        Elect as _, Heal as _, Join as _, Operate as _, Pause as _, Restart as _, Servers as _,
        Slow as _, Split as _, Stall as _, Start as _, Wait as _,
    };
    let _ = harness::record::acts::Act::late;
    let _ = harness::record::acts::Act::news;
    let _ = harness::record::acts::Act::servers;
    use harness::record::acts::FORMS as _;
    use harness::record::acts::Moment::{
        self as _, AfterReply as _, AfterRequest as _, AfterSave as _, BeforeSave as _,
    };
    let _ = harness::record::acts::Moment::named;
    use harness::record::acts::NotAStep as _;
    use harness::record::acts::Party::{self as _, Client as _, Server as _};
    use harness::record::acts::Step as _;
    use harness::record::acts::Steps as _;
    let _ = harness::record::acts::Steps::NONE;
    let _ = harness::record::acts::Steps::check;
    let _ = harness::record::acts::Steps::list;
    let _ = harness::record::acts::Steps::within;
    let _ = harness::record::acts::Steps::without;
    use harness::record::acts::Verb::{self as _, Append as _, Get as _, Put as _};
    use harness::record::applied as _;
    use harness::record::ask as _;
    use harness::record::did as _;
    use harness::record::down as _;
    use harness::record::elapsed as _;
    use harness::record::end_of_client as _;
    use harness::record::end_of_server as _;
    use harness::record::end_pause as _;
    use harness::record::entered as _;
    use harness::record::excerpt as _;
    use harness::record::focus as _;
    use harness::record::found as _;
    use harness::record::is_on as _;
    use harness::record::keep as _;
    use harness::record::keep_within_budget as _;
    use harness::record::kept as _;
    use harness::record::lasted as _;
    use harness::record::latest as _;
    use harness::record::leads as _;
    use harness::record::link as _;
    use harness::record::long_reordering as _;
    use harness::record::messages as _;
    use harness::record::note as _;
    use harness::record::observe as _;
    use harness::record::on_server as _;
    use harness::record::operation as _;
    use harness::record::operations as _;
    use harness::record::pause as _;
    use harness::record::record_messages as _;
    use harness::record::servers as _;
    use harness::record::set_title as _;
    use harness::record::silent as _;
    use harness::record::start as _;
    use harness::record::start_clock as _;
    use harness::record::started as _;
    use harness::record::suspect as _;
    use harness::record::test as _;
    use harness::record::unreliable as _;
    use harness::record::up as _;
    use harness::record::votes_asked_since as _;
    use harness::record::with_servers as _;
    use harness::record::without_snapshots as _;
    use harness::remark as _;
    use harness::replay as _;
    use harness::run as _;
    use harness::run_test as _;
    use harness::run_with_simulated as _;
    use harness::run_within as _;
    use harness::scenario as _;
    use harness::spawn as _;
    use harness::spawn_client as _;
    use harness::steps as _;
    use harness::strategy as _;
    use harness::tests as _;
    use harness::threads_of_user as _;
    use harness::throttled_time as _;
    use harness::time_left as _;
}

pub fn names_in_history() {
    use history::History as _;
    let _ = history::History::check;
    let _ = history::History::explain;
    let _ = history::History::judge;
    let _ = history::History::new;
    let _ = history::History::now;
    use history::Reason::{self as _, Repeated as _, Unseen as _};
    use history::reason as _;
}

pub fn names_in_hunt() {
    use hunt::Cluster as _;
    let _ = hunt::Cluster::demand;
    let _ = hunt::Cluster::note_leader;
    let _ = hunt::Cluster::perform;
    let _ = hunt::Cluster::state;
    use hunt::Demand::{self as _, Quiet as _, Rush as _, Usual as _};
    use hunt::Failure as _;
    use hunt::Fault::{
        self as _, BareMajority as _, ClientAway as _, ClientCut as _, Crash as _,
        CrashAfterReply as _, CrashAfterRequest as _, CrashAfterSave as _, CrashAll as _,
        CrashAtRestart as _, CrashBeforeSave as _, CrashElected as _, Delays as _,
        LateMessage as _, LateRequests as _, LateVotes as _, LeaderAgain as _, LeaderCut as _,
        LeaderTwice as _, Loss as _, OneWayCut as _, Partition as _, Reordering as _,
        ServerAlone as _, ServerPause as _, SlowLink as _, SlowRestarts as _, Stalls as _,
        Standstill as _, ThreadPause as _, ThreeLeaders as _, Timeouts as _, TwoCamps as _,
        VoteAskedTwice as _,
    };
    let _ = hunt::Fault::ALL;
    let _ = hunt::Fault::meaning;
    let _ = hunt::Fault::name;
    use hunt::Found as _;
    use hunt::Host as _;
    use hunt::Life as _;
    let _ = hunt::Life::goes_on;
    use hunt::NotAScenario as _;
    use hunt::Outcome as _;
    let _ = hunt::Outcome::of;
    use hunt::Prey as _;
    use hunt::Progress as _;
    use hunt::Run as _;
    let _ = hunt::Run::disturb;
    let _ = hunt::Run::end;
    let _ = hunt::Run::is_played;
    use hunt::Scenario as _;
    let _ = hunt::Scenario::draw;
    let _ = hunt::Scenario::duration;
    let _ = hunt::Scenario::has;
    let _ = hunt::Scenario::hunt_command;
    let _ = hunt::Scenario::smaller;
    use hunt::Search as _;
    let _ = hunt::Search::search;
    use hunt::Trial as _;
    let _ = hunt::Trial::simulated;
    use hunt::main as _;
    use hunt::nap as _;
    use hunt::scenario as _;
}

pub fn names_in_judge() {
    use judge::breaks_rule as _;
}

pub fn names_in_lab() {
    use lab::FILES as _;
    use lab::LIMIT as _;
    use lab::Lab::{self as _, Three as _, Two as _};
    let _ = lab::Lab::files;
    let _ = lab::Lab::files_in_words;
    let _ = lab::Lab::number;
    let _ = lab::Lab::other;
    let _ = lab::Lab::pack_command;
    let _ = lab::Lab::package;
    use lab::Part::{
        self as _, Lab2 as _, Lab2A as _, Lab2B as _, Lab2C as _, Lab3 as _, Lab3A as _, Lab3B as _,
    };
    let _ = lab::Part::chosen;
    let _ = lab::Part::extra_tests;
    let _ = lab::Part::handin;
    let _ = lab::Part::lab;
    let _ = lab::Part::tests;
    let _ = lab::Part::word;
    use lab::StudentFile as _;
    use lab::Test as _;
    let _ = lab::Test::is_extra;
    use lab::Threads as _;
    let _ = lab::Threads::read;
    use lab::WrongLab as _;
    use lab::limit as _;
}

pub fn names_in_lines() {
    use lines::Level::{self as _, Error as _, Warn as _};
    use lines::LogLine as _;
    let _ = lines::LogLine::parse;
    use lines::PassedLine as _;
    use lines::State as _;
    use lines::Who::{self as _, Client as _, Other as _, Server as _};
    use lines::continuation as _;
}

pub fn names_in_record() {
    use record::Call as _;
    use record::Deed::{self as _, Append as _, Get as _, Other as _, Put as _};
    let _ = record::Deed::key;
    let _ = record::Deed::written;
    use record::Finding as _;
    use record::Focus::{self as _, Mark as _, Operation as _, Server as _};
    use record::Groups as _;
    use record::Life as _;
    use record::Log as _;
    use record::Mark as _;
    let _ = record::Mark::is_applied;
    use record::Messages as _;
    let _ = record::Messages::are_all_described;
    let _ = record::Messages::args;
    let _ = record::Messages::args_fields;
    let _ = record::Messages::crash;
    let _ = record::Messages::dropped;
    let _ = record::Messages::end;
    let _ = record::Messages::first_in_a_row;
    let _ = record::Messages::happens;
    let _ = record::Messages::iter;
    let _ = record::Messages::method;
    let _ = record::Messages::reply;
    let _ = record::Messages::reply_fields;
    let _ = record::Messages::send;
    use record::Method as _;
    use record::Network as _;
    use record::Operation as _;
    let _ = record::Operation::id;
    let _ = record::Operation::returned;
    use record::Operations as _;
    let _ = record::Operations::dropped;
    let _ = record::Operations::ended;
    let _ = record::Operations::ended_at;
    let _ = record::Operations::last_ended;
    let _ = record::Operations::oldest_pending;
    let _ = record::Operations::pending;
    let _ = record::Operations::seen;
    use record::Pause as _;
    use record::Ring as _;
    use record::Rpc as _;
    let _ = record::Rpc::answered;
    let _ = record::Rpc::arrived;
    let _ = record::Rpc::ended;
    let _ = record::Rpc::has_all_args;
    let _ = record::Rpc::raw_args;
    let _ = record::Rpc::raw_reply;
    let _ = record::Rpc::sent;
    use record::Seen as _;
    let _ = record::Seen::ends_before;
    use record::SeenState as _;
    use record::Sender::{self as _, Client as _, Crashed as _, Server as _};
    let _ = record::Sender::client;
    let _ = record::Sender::client_name;
    use record::Servers as _;
    let _ = record::Servers::end_pause;
    let _ = record::Servers::link;
    let _ = record::Servers::live;
    let _ = record::Servers::mark;
    let _ = record::Servers::pause;
    let _ = record::Servers::see;
    use record::Step::{self as _, Applied as _, Started as _};
    use record::Test as _;
    use record::about as _;
    use record::about_client as _;
    use record::about_index as _;
    use record::about_property as _;
    use record::about_repeated as _;
    use record::about_server as _;
    use record::about_text as _;
    use record::acts as _;
    use record::acts as _;
    use record::acts::Act::{
        self as _, Block as _, Crash as _, CrashAt as _, Cut as _, CutClient as _, Decide as _,
        Elect as _, Heal as _, Join as _, Operate as _, Pause as _, Restart as _, Servers as _,
        Slow as _, Split as _, Stall as _, Start as _, Wait as _,
    };
    let _ = record::acts::Act::late;
    let _ = record::acts::Act::news;
    let _ = record::acts::Act::servers;
    use record::acts::FORMS as _;
    use record::acts::Moment::{
        self as _, AfterReply as _, AfterRequest as _, AfterSave as _, BeforeSave as _,
    };
    let _ = record::acts::Moment::named;
    use record::acts::NotAStep as _;
    use record::acts::Party::{self as _, Client as _, Server as _};
    use record::acts::Step as _;
    use record::acts::Steps as _;
    let _ = record::acts::Steps::NONE;
    let _ = record::acts::Steps::check;
    let _ = record::acts::Steps::list;
    let _ = record::acts::Steps::within;
    let _ = record::acts::Steps::without;
    use record::acts::Verb::{self as _, Append as _, Get as _, Put as _};
    use record::applied as _;
    use record::ask as _;
    use record::did as _;
    use record::down as _;
    use record::elapsed as _;
    use record::end_of_client as _;
    use record::end_of_server as _;
    use record::end_pause as _;
    use record::entered as _;
    use record::excerpt as _;
    use record::focus as _;
    use record::found as _;
    use record::is_on as _;
    use record::keep as _;
    use record::keep_within_budget as _;
    use record::kept as _;
    use record::lasted as _;
    use record::latest as _;
    use record::leads as _;
    use record::link as _;
    use record::long_reordering as _;
    use record::messages as _;
    use record::note as _;
    use record::observe as _;
    use record::on_server as _;
    use record::operation as _;
    use record::operations as _;
    use record::pause as _;
    use record::record_messages as _;
    use record::servers as _;
    use record::set_title as _;
    use record::silent as _;
    use record::start as _;
    use record::start_clock as _;
    use record::started as _;
    use record::suspect as _;
    use record::test as _;
    use record::unreliable as _;
    use record::up as _;
    use record::votes_asked_since as _;
    use record::with_servers as _;
    use record::without_snapshots as _;
}

pub fn names_in_report() {
    use report::Case as _;
    let _ = report::Case::of;
    use report::Drawing::{self as _, Drawn as _, NotDrawn as _};
    use report::Mistake as _;
    use report::Outcome as _;
    let _ = report::Outcome::failed;
    use report::SimulatedRun as _;
    let _ = report::SimulatedRun::by_make;
    let _ = report::SimulatedRun::debug;
    let _ = report::SimulatedRun::play;
    let _ = report::SimulatedRun::replay;
    use report::Stop as _;
    use report::Story as _;
    use report::TOO_LONG as _;
    use report::Trace as _;
    let _ = report::Trace::read;
    use report::WHY as _;
    use report::appended as _;
    use report::breaks_rule as _;
    use report::draw as _;
    use report::head as _;
    use report::list as _;
    use report::operations as _;
    use report::package as _;
    use report::replay as _;
    use report::story as _;
    use report::with_reason as _;
}

pub fn names_in_rules() {
    use rules::NotSearched as _;
    use rules::NotText::{self as _, Line as _, OneLine as _, Utf16 as _};
    use rules::Violation as _;
    let _ = rules::Violation::line;
    let _ = rules::Violation::rule;
    use rules::check as _;
    use rules::check_expanded as _;
    use rules::check_read as _;
    use rules::decode as _;
    use rules::is_same_code as _;
}

pub fn names_in_sim() {
    use sim::Begin as _;
    use sim::Hooks as _;
    use sim::LockWait as _;
    use sim::MOST_LOCK_WAITS as _;
    use sim::Meter as _;
    use sim::Options as _;
    use sim::Outcome as _;
    use sim::Place as _;
    use sim::SUPPORTED as _;
    use sim::Strategy::{self as _, Pauses as _, Priorities as _, SlowPlaces as _, Uniform as _};
    let _ = sim::Strategy::ALL;
    use sim::Switcher::{self as _, Kernel as _, Registers as _};
    use sim::UnknownStrategy as _;
    use sim::aside as _;
    use sim::at_each_start as _;
    use sim::calm as _;
    use sim::catch as _;
    use sim::catch_overflows as _;
    use sim::copy as _;
    use sim::elapsed as _;
    use sim::flush_trace as _;
    use sim::is_instrumented as _;
    use sim::is_simulated as _;
    use sim::is_tracing as _;
    use sim::let_go as _;
    use sim::lock_holder as _;
    use sim::lock_waits as _;
    use sim::outside as _;
    use sim::overflow as _;
    use sim::pause as _;
    use sim::peak as _;
    use sim::places as _;
    use sim::prepare_copies as _;
    use sim::run as _;
    use sim::set_meter as _;
    use sim::stand_by as _;
    use sim::stop_at_failure as _;
    use sim::stop_if as _;
    use sim::threads as _;
    use sim::trace as _;
    use sim::watch_locks as _;
    use sim::whereabouts as _;
}

pub fn names_in_store_server() {
    use store_server::disk as _;
    use store_server::disk::compare_code as _;
    use store_server::disk::lock as _;
    use store_server::disk::open as _;
    use store_server::disk::secret as _;
    use store_server::end as _;
    use store_server::net as _;
    use store_server::net::CUT as _;
    use store_server::net::Link as _;
    use store_server::net::Peers as _;
    let _ = store_server::net::Peers::find_itself;
    let _ = store_server::net::Peers::links;
    let _ = store_server::net::Peers::log;
    let _ = store_server::net::Peers::serve;
    let _ = store_server::net::Peers::title;
    use store_server::net::read as _;
    use store_server::redis as _;
    use store_server::redis::listen as _;
}
