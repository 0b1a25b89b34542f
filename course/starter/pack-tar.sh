#!/usr/bin/env bash
# Writes a plain (ustar) tar archive that does not record its author's user name or ID. Works with
# both GNU tar and BSD tar.
#
#   course/starter/pack-tar.sh ARCHIVE FOLDER NAME...
#
# Each NAME is a path relative to FOLDER. The files are archived in the order given.
set -euo pipefail
archive=$1
folder=$2
shift 2

case $(tar --version 2>/dev/null) in
  *bsdtar*) owner_options=(--uid 0 --gid 0 --numeric-owner) ;;
  *) owner_options=(--owner=0 --group=0 --numeric-owner) ;;
esac
unset TAR_OPTIONS
# Without COPYFILE_DISABLE, macOS adds a file ._NAME for each file that has extended attributes.
COPYFILE_DISABLE=1 tar --format=ustar "${owner_options[@]}" -cf "$archive" -C "$folder" "$@"
