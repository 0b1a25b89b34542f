#!/bin/sh
# Writes a plain (ustar) tar archive that does not record its author's user name or ID. Works with
# both GNU tar and BSD tar.
#
#   course/starter/pack-tar.sh ARCHIVE FOLDER NAME...
#
# Each NAME is a path relative to FOLDER. The files are archived in the order given.
set -eu
archive=$1
folder=$2
shift 2
set -- -cf "$archive" -C "$folder" "$@"

case $(tar --version 2>/dev/null) in
  *bsdtar*) set -- --uid 0 --gid 0 "$@" ;;
  *) set -- --owner=0 --group=0 "$@" ;;
esac
unset TAR_OPTIONS
# Without COPYFILE_DISABLE, macOS adds a file ._NAME for each file that has extended attributes.
COPYFILE_DISABLE=1 tar --format=ustar --numeric-owner "$@"
