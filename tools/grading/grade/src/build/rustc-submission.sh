#!/bin/sh
# The RUSTC_WRAPPER for building a submission. Its arguments are rustc's command line.
#
# It forbids unsafe code in every crate that it compiles. It also saves the macro expansion of each
# student crate in $GRADE_EXPANSIONS_DIR. If rustc cannot print an expansion, no file is left there.
#
# The two *_FLAGS variables hold extra flags separated by spaces, so they must stay unquoted.
set -- "$@" -Funsafe_code
case " $* " in
*" --crate-name raft "*" raft/src/lib.rs "* | *" --crate-name kvraft "*" kvraft/src/lib.rs "*)
  expansion=$GRADE_EXPANSIONS_DIR/$CARGO_CRATE_NAME.rs
  RUSTC_BOOTSTRAP=1 "$@" -Zunpretty=expanded -o "$expansion" >/dev/null 2>&1 || rm -f "$expansion"
  exec "$@" $GRADE_SUBMISSION_FLAGS
  ;;
*" --crate-name test_test "*) exec "$@" $GRADE_TEST_FLAGS ;;
esac
exec "$@"
