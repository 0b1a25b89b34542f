//! The HTML template and the script of the failure report.
//!
//! The `history` example of the `linearizability` crate includes this file by path, so it must not
//! depend on the rest of the crate.
//!
//! The script is concatenated from the files in `js/`. `rpc_table.js` is self-contained. All other
//! files share one closure, so each can use the others' declarations. They follow two rules:
//!
//! - Only `main.js`, the last file, changes the page when it is loaded. The others declare
//!   functions, constants and variables.
//! - A variable is assigned only in the file that declares it. Other files call a function there.

/// The report's HTML. Replace `@TITLE@`, `@SCRIPT@`, `@MESSAGES@` and `@DATA@` in this order,
/// because the data may contain text that looks like a placeholder.
pub(super) const HTML_TEMPLATE: &str = concat!(
    include_str!("page.html"),
    include_str!("cluster.html"),
    include_str!("end.html"),
);

/// The replacement for `@SCRIPT@` in the template.
pub(super) const PAGE_SCRIPT: &str = concat!(
    include_str!("js/rpc_table.js"),
    "(() => {\n",
    include_str!("js/utilities.js"),
    include_str!("js/focus.js"),
    include_str!("js/data.js"),
    include_str!("js/message_items.js"),
    include_str!("js/view.js"),
    include_str!("js/drawing.js"),
    include_str!("js/drawing_lanes.js"),
    include_str!("js/drawing_messages.js"),
    include_str!("js/details_pane.js"),
    include_str!("js/causality.js"),
    include_str!("js/client_ids.js"),
    include_str!("js/selection.js"),
    include_str!("js/event_history.js"),
    include_str!("js/log_table.js"),
    include_str!("js/search.js"),
    include_str!("js/hit_testing.js"),
    include_str!("js/cluster_state.js"),
    include_str!("js/cluster_values.js"),
    include_str!("js/cluster_playback.js"),
    include_str!("js/cluster_narration.js"),
    include_str!("js/cluster_layout.js"),
    include_str!("js/cluster_drawing.js"),
    include_str!("js/cluster_messages.js"),
    include_str!("js/cluster_logs.js"),
    include_str!("js/cluster_view.js"),
    include_str!("js/input.js"),
    include_str!("js/main.js"),
    "})();\n",
);
