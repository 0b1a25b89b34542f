#!/bin/sh
# The RUSTC_WRAPPER for building the lab's own crates. Its arguments are rustc's command line.
#
# An artifact's path contains a hash of its settings, either in its name or in that of its folder.
# So if $GRADE_REUSABLE_BUILD has an artifact at the same relative path, this script copies it
# instead of running rustc. The hash does not cover the sources, so cargo must also have reported
# the artifact as current in the file $GRADE_CURRENT_ARTIFACTS. Both variables may be unset.
crate='' hash='' out_dir='' previous_arg=''
for arg; do
  case "$previous_arg $arg" in
  "--crate-name "*) crate=$arg ;;
  "-C extra-filename="*) hash=${arg#*=} ;;
  "--out-dir "*) out_dir=$arg ;;
  esac
  previous_arg=$arg
done

[ -n "$out_dir" ] || exec "$@"
artifact=$crate$hash
subdir=${out_dir#"$CARGO_TARGET_DIR"/}
source_dir=$GRADE_REUSABLE_BUILD/$subdir

# The dep-info (.d) file lists paths in the other build, so rewrite them to point into this one.
# That build may have been moved since. The file starts with its own path, which says where it was.
dep_info=$source_dir/$artifact.d
copy_artifacts() {
  grep -qsF -e "${hash:-/$subdir/}" "$GRADE_CURRENT_ARTIFACTS" &&
    cp "$source_dir"/*"$artifact"* "$out_dir" 2>/dev/null &&
    old_dir=$(sed -n "1s|/$subdir/$artifact\.d: .*||p" "$dep_info") &&
    sed "s|${old_dir:-$GRADE_REUSABLE_BUILD}/|$CARGO_TARGET_DIR/|g" "$dep_info" >"$out_dir/$artifact.d"
}
copy_artifacts || "$@" || exit

# `optimized-checkers` includes source files from another package. Cargo would record their absolute
# paths, which differ for each submission, and would then rebuild the crate every time. Remove those
# files from the dep-info. This is safe because the cache's key covers every file in the workspace.
outside_package=' [^ ]*/src/\.\./\.\./[^ ]*'
if grep -qs "$outside_package" "$out_dir/$artifact.d"; then
  filtered=$(sed "s|$outside_package||g" "$out_dir/$artifact.d") &&
    printf '%s\n' "$filtered" >"$out_dir/$artifact.d"
fi
