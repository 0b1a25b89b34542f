#!/usr/bin/env bash
# copies.sh FOLDER: writes a class in which every upload has a correct Lab 3, but the grader's rules
# pick another copy of the lab first, at least with `--solution-folder project4`.
set -eu
lab=$PWD
mkdir -p "$1/handins" "$1/work"
cd "$1/work"
printf 'Name,Login\nAnna Bell,anna\nBen Cole,ben\nCho Chen,cho\nDan Egan,dan\nEva Falk,eva\n' >../roster.csv

solved() {
  mkdir -p "$1"
  cp -r "$lab"/course/right/model/* "$1"
}

# handout FOLDER: writes a working Raft, and the starter code of the service.
handout() {
  solved "$1"
  cp "$lab"/course/starter/{client,common,server}.rs "$1/kvraft/src"
}

# barely_started FOLDER: also silences a warning in the service.
barely_started() {
  handout "$1"
  echo '#[allow(dead_code)] struct Unused;' >>"$1/kvraft/src/server.rs"
}

barely_started anna && solved anna/lab3
barely_started ben/lab2 && solved ben/lab3/lab3
handout cho/project4 && solved cho/project4-mine
barely_started dan/lab3 && solved dan/lab2
mkdir eva
tar -cf eva/lab3-handin.tar -C "$lab/course/right/model" .
tar -cf eva/lab2-handin.tar -C "$lab/course/right/model/raft/src" raft.rs
touch -t 202601010000 eva/lab3-handin.tar
for student in *; do
  tar -cf "../handins/$student.tar" -C "$student" .
done
