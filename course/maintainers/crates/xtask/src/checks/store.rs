//! Types commands at the prompt of `make serve`, as a user would.

use crate::context::Context;
use crate::workspace::enter_copy_of;
use anyhow::{Result, ensure};
use xshell::cmd;

const SERVER_SOURCE: &str = "kvraft/src/server.rs";

/// The user changes the code while it runs. The first change does not compile, the second works,
/// and the third cannot read the data.
pub fn check_build_command(context: &Context<'_>) -> Result<()> {
    enter_copy_of(context, "right/frozen")?;
    let shell = &context.shell;
    let original = shell.read_file(SERVER_SOURCE)?;
    let add_to_startup = |statement: &str| -> Result<()> {
        let anchor = "    let rf = Raft::make(";
        let source = replace(&original, anchor, &format!("    {statement}\n{anchor}"))?;
        Ok(shell.write_file(SERVER_SOURCE, source)?)
    };
    let data = context.scratch.join("data");
    let mut store = context.start_interactive(cmd!(shell, "make serve DATA={data} PORT=7370"))?;
    store.wait_for_line(r"The store answers\.")?;
    store.type_line("put x kept")?;

    add_to_startup("a syntax error")?;
    store.type_line("build")?;
    store.wait_for_line("The build failed")?;

    add_to_startup(r#"println!("new code on server {me}");"#)?;
    let clerk = replace(
        &shell.read_file("kvraft/src/client.rs")?,
        "Err::OK => reply.value,",
        r#"Err::OK => reply.value + " by the new clerk","#,
    )?;
    shell.write_file("kvraft/src/client.rs", clerk)?;
    store.type_line("build")?;
    store.wait_for_line("type: build same-format$")?;
    store.type_line("build same-format")?;
    store.type_line("get x")?;
    store.wait_for_line("\"kept")?;

    add_to_startup("assert_eq!(persister.raft_state_size(), 0);")?;
    store.type_line("build same-format")?;
    store.type_line("quit")?;

    let output = store.finish()?;
    output.assert_contains("the servers keep running your previous code")?;
    for server in 0..3 {
        output.assert_contains(&format!("new code on server {server}"))?;
    }
    output.assert_contains("\"kept by the new clerk\"")?;
    output.assert_contains("build stopped, because server 0 exited with your new code")?;
    output.assert_contains("undo that, or run make serve with a new DATA")?;
    output.ensure(
        output.count_lines_with("exited unexpectedly") == 1,
        "expected exactly one server to exit",
    )
}

fn replace(source: &str, old: &str, new: &str) -> Result<String> {
    ensure!(source.contains(old), "right/frozen does not contain: {old}");
    Ok(source.replace(old, new))
}
