#!/bin/sh
# The RUSTC_WRAPPER for building a submission. Its arguments are rustc's command line.
#
# It forbids unsafe code in every crate that it compiles. For each student crate, it also leaves the
# macro expansion and a link to the dep-info file in $GRADE_EVIDENCE_DIR. If rustc cannot print an
# expansion, a log is left instead, which names the signal that ended rustc, if any.
#
# The two *_FLAGS variables hold extra flags separated by spaces, so they must stay unquoted.
# shellcheck disable=SC2086
set -- "$@" -Funsafe_code
case " $* " in
*" --crate-name raft "*" raft/src/lib.rs "* | *" --crate-name kvraft "*" kvraft/src/lib.rs "*)
  base=$GRADE_EVIDENCE_DIR/$CARGO_CRATE_NAME
  hash='' out_dir='' previous_arg=''
  for arg; do
    case "$previous_arg $arg" in
    "-C extra-filename="*) hash=${arg#*=} ;;
    "--out-dir "*) out_dir=$arg ;;
    esac
    previous_arg=$arg
  done
  RUSTC_BOOTSTRAP=1 "$@" -Zunpretty=expanded -o "$base.part" >"$base.log" 2>&1
  status=$?
  if [ $status -eq 0 ]; then
    mv "$base.part" "$base.rs"
  else
    rm -f "$base.part"
    [ $status -le 128 ] || echo "(signal: SIG$(kill -l $status))" >>"$base.log"
  fi
  ln -sf "$out_dir/$CARGO_CRATE_NAME$hash.d" "$base.d"
  exec "$@" $GRADE_SUBMISSION_FLAGS
  ;;
*" --crate-name test_test "*) exec "$@" $GRADE_TEST_FLAGS ;;
# A build script gets its package's optimization level, but runs only for a moment.
*" --crate-name build_script_build "*) exec "$@" -Copt-level=0 ;;
esac
exec "$@"
