//! What is true of each bug in `course/right/switches/raft/src/raft/bugs.rs`.

pub struct Bug {
    pub name: &'static str,
    /// The package that has the bug.
    pub package: &'static str,
    /// The package and the name of tests that often catch the bug. The seed selects one.
    pub tests: &'static [(&'static str, &'static str)],
    /// A regular expression for the start of each true diagnosis. Before you extend it, verify the
    /// diagnosis against the run, and make sure that it does not blame correct code.
    pub diagnoses: &'static str,
}

pub const BUGS: &[Bug] = &[
    Bug {
        name: "LockAcrossRpc",
        package: "raft",
        tests: &[
            ("raft", "test_re_election_2a"),
            ("raft", "test_fail_agree_2b"),
            ("raft", "test_backup_2b"),
        ],
        // The adapters of the wire formats wait for the reply on a channel.
        diagnoses: "lock held across (an RPC|a wait)|sequential RPCs|(blocked|missing) heartbeats",
    },
    Bug {
        name: "TimerNotReset",
        package: "raft",
        tests: &[("raft", "test_stable_leader_extra")],
        diagnoses: "needless election",
    },
    Bug {
        name: "VoteByLength",
        package: "raft",
        tests: &[
            ("raft", "test_rejoin_2b"),
            ("raft", "test_backup_2b"),
            ("raft", "test_figure8_2c"),
        ],
        diagnoses: "vote for an outdated log",
    },
    Bug {
        name: "VoteNotPersisted",
        package: "raft",
        tests: &[
            ("raft", "test_one_vote_per_term_extra"),
            ("raft", "test_vote_in_a_known_term_extra"),
        ],
        diagnoses: "double vote|lost vote",
    },
    Bug {
        name: "OldTermAccepted",
        package: "raft",
        tests: &[
            ("raft", "test_rejoin_2b"),
            ("raft", "test_backup_2b"),
            ("raft", "test_timer_after_stale_append_extra"),
        ],
        diagnoses: "stale term",
    },
    Bug {
        name: "PrevTermIgnored",
        package: "raft",
        tests: &[
            ("raft", "test_rejoin_2b"),
            ("raft", "test_backup_2b"),
            ("raft", "test_figure8_unreliable_2c"),
        ],
        diagnoses: "conflicting entry|wrong acceptance|diverging logs",
    },
    Bug {
        name: "AppendTruncates",
        package: "raft",
        tests: &[
            ("raft", "test_late_appends_extra"),
            ("kvraft", "test_unreliable_3a"),
        ],
        diagnoses: "lost entry|wrong rejection|vote for an outdated log.* as if it lacked",
    },
    Bug {
        name: "AppendNotPersisted",
        package: "raft",
        tests: &[
            ("raft", "test_persist1_2c"),
            ("raft", "test_reliable_churn_2c"),
            ("kvraft", "test_persist_one_client_3a"),
        ],
        // A new leader that lost its log may serve a read before it has applied anything, or commit
        // other commands at the indexes that it lost.
        diagnoses: "lost entry|wrong rejection|vote for an outdated log.* in a restart|\
                    stale read.* before it had caught up|diverging logs|\
                    Progress: .* has not accepted it, and has rejected",
    },
    Bug {
        name: "NoBackup",
        package: "raft",
        tests: &[
            ("raft", "test_rejoin_2b"),
            ("raft", "test_backup_2b"),
            ("raft", "test_persist2_2c"),
        ],
        diagnoses: "nextIndex not decremented|no progress|\
                    Progress: .* has not accepted it, and has rejected",
    },
    Bug {
        name: "CommitWithMinority",
        package: "raft",
        tests: &[
            ("raft", "test_fail_no_agree_2b"),
            ("raft", "test_rejoin_2b"),
            ("kvraft", "test_one_partition_no_progress_in_minority_3a"),
        ],
        diagnoses: "early commit|diverging logs",
    },
    Bug {
        name: "SnapshotNotDelivered",
        package: "raft",
        tests: &[
            ("raft", "test_snapshot_install_2d"),
            (
                "kvraft",
                "test_snapshot_unreliable_recover_concurrent_partition_3b",
            ),
        ],
        diagnoses: "snapshot not restored|skipped entries|snapshot gap|\
                    out-of-order apply|incomplete snapshot",
    },
    Bug {
        name: "NoDuplicateTable",
        package: "kvraft",
        tests: &[
            ("kvraft", "test_unreliable_one_key_3a"),
            ("kvraft", "test_unreliable_3a"),
        ],
        diagnoses: "duplicate write",
    },
    Bug {
        name: "DuplicateTableNotRestored",
        package: "kvraft",
        tests: &[
            ("kvraft", "test_retry_after_snapshot_extra"),
            ("kvraft", "test_snapshot_unreliable_recover_3b"),
        ],
        diagnoses: "duplicate write",
    },
    Bug {
        name: "LocalReads",
        package: "kvraft",
        tests: &[
            ("kvraft", "test_one_partition_no_progress_in_minority_3a"),
            ("kvraft", "test_persist_one_client_3a"),
        ],
        diagnoses: "stale read",
    },
    Bug {
        name: "ReplyAfterStart",
        package: "kvraft",
        tests: &[
            ("kvraft", "test_one_partition_no_progress_in_minority_3a"),
            ("kvraft", "test_many_partitions_one_client_3a"),
        ],
        diagnoses: "early acknowledgment|early reply",
    },
];
