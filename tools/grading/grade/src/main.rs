//! The `grade` binary. The library's `cli` module does the work.
#![forbid(unsafe_code)]

fn main() -> std::process::ExitCode {
    grade::main()
}
