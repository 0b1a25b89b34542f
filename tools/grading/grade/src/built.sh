#!/bin/sh
# Cargo calls this (RUSTC_WRAPPER) with the compiler and its arguments when it builds what no student wrote. A crate that the workspace's cargo has
# built in the same way has the same name in $GRADE_BUILT, and is copied instead.
crate='' name='' folder='' option=''
for word; do
  case "$option $word" in
  "--crate-name "*) crate=$word ;;
  "-C extra-filename="*) name=$crate${word#*=} ;;
  "--out-dir "*) folder=$word ;;
  esac
  option=$word
done
# A build script has a folder of its own. The .d file names what it has written, which lies in this build too.
built=$GRADE_BUILT/${folder#*/debug/}
[ -n "$name" ] && cp "$built"/*"$name"* "$folder" 2>/dev/null &&
  sed "s|$GRADE_BUILT/|${folder%%/debug/*}/debug/|g" "$built/$name.d" >"$folder/$name.d" && exit
exec "$@"
