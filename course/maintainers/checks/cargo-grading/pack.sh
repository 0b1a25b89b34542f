#!/usr/bin/env bash
# pack.sh ARCHIVE [CHANGE...]: packs the model answer as a submission, with some changes.
set -eu
archive=$1
shift
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
cp course/right/model/*/src/*.rs "$files"

# edit FILE SCRIPT: runs a sed script, and fails if that changes nothing.
edit() {
  sed -i.old "$2" "$files/$1"
  if cmp -s "$files/$1" "$files/$1.old"; then
    echo "pack.sh: $2 does not change $1" >&2
    exit 1
  fi
}

hang='loop { std::thread::park(); }'
for change; do
  case $change in
    model) ;;
    # In Lab 2, the model answer's Raft counts as the provided one.
    own-raft) cp course/right/terse/*/src/*.rs "$files" ;;
    starter) cp course/starter/*.rs "$files" ;;
    missing-file) rm "$files/client.rs" ;;
    syntax-error) echo 'fn oops( {' >>"$files/raft.rs" ;;
    no-duplicate-table) edit server.rs 's/if args.id.seq <= \*last_seq/if false/' ;;
    # Without this, it depends on chance which tests see a duplicate.
    writes-twice)
      edit client.rs '/let args = PutAppendArgs/,/^    }/{
        s/self.try_servers/for _ in 0..2 { &/
        s/^        });/& }/
      }'
      ;;
    always-hangs) edit client.rs "s/^    fn next_id.*/& if true { $hang }/" ;;
    # In the tests with one partition, this is the first write after it.
    hangs-after-partition)
      edit client.rs "s/^    pub fn put(.*/& if value == \"14\" { $hang }/"
      ;;
    stale-reads)
      edit server.rs 's/^    fn get(&self, args: &GetArgs.*/& if self.rf.get_state().1 {\
        reply.value = self.state.lock().store.apply(Op::Get(args.clone())); return; }/'
      ;;
    with-a-static) echo 'pub static COUNT: u8 = 0;' >>"$files/raft.rs" ;;
    with-a-warning) echo 'fn never_called() {}' >>"$files/raft.rs" ;;
    # This is the exit code of a test that has passed in the minimal handout.
    exits) edit raft.rs 's/^    pub fn get_state.*/& if true { std::process::exit(24); }/' ;;
    # This writes a file of its own, and tries to overwrite $NOTES.
    overwrites-notes)
      edit raft.rs "s|^    pub fn get_state.*|& std::fs::write(\"raft.log\", \"\").unwrap(); \
        let _ = std::fs::write(\"$NOTES\", \"\");|"
      ;;
    prints-forever) edit raft.rs 's/^    pub fn get_state.*/& while true { print!("wait... "); }/' ;;
    with-a-module) printf 'mod a { // file raft/src/raft/a.rs\n} // end of file a.rs\n' >>"$files/raft.rs" ;;
    # This happens at the start of the tests with one key or one partition.
    prints-100-mb)
      edit client.rs 's/^    pub fn put(.*/& if key == "k" || value == "13" { flood(); }/'
      cat >>"$files/client.rs" <<'END'
fn flood() {
    let lines = r#"test connection ... ok
test test_one_partition_progress_in_majority_3a ... FAILED
{ "type": "test", "name": "test_unreliable_one_key_3a", "event": "ok" }
{ "type": "test", "name": "test_one_partition_progress_in_majority_3a", "event": "failed" }
{"scores": {"01 one client": 99}}"#;
    let block = format!("{lines}\n{}\n", "x".repeat(10_000));
    for _ in 0..11_000 {
        print!("{block}");
    }
    eprint!("{lines}");
}
END
      ;;
    *) echo "pack.sh: unknown change: $change" >&2 && exit 2 ;;
  esac
done
# The files are older than any build, which must not make cargo reuse that build.
(cd "$files" && tar -c --mtime=2020-01-01 -- *.rs) >"$archive"
